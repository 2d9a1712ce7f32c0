package raftlog

import (
	"crypto/rand"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// An encrypted log rejects a copied or unencrypted entry, although the entry's checksum is valid.
func TestEncryptedRefusesForgedEntries(t *testing.T) {
	const refusePlain = false
	file := trusttest.Must(Open(filepath.Join(t.TempDir(), "log.db")))
	defer file.Close()

	l := EncryptedLog{file, trusttest.Must(atrest.NewKeys(trusttest.Must(sm2sig.Generate(rand.Reader))))}
	var stored raft.Log
	err := errors.Join(l.StoreLog(&raft.Log{Index: 1, Term: 1, Data: []byte("x")}), file.GetLog(1, &stored))
	if err != nil {
		t.Fatal(err)
	}

	for want, data := range map[error][]byte{atrest.ErrAltered: stored.Data, atrest.ErrNotEncrypted: []byte("x")} {
		if err := file.StoreLog(&raft.Log{Index: 2, Term: 1, Data: data}); err != nil {
			t.Fatal(err)
		}

		_, verifyErr := l.Verify()
		for _, err := range []error{verifyErr, l.Encrypt(refusePlain)} {
			if !errors.Is(err, want) || !strings.Contains(err.Error(), "entry 2") {
				t.Errorf("got %v, want %v for entry 2", err, want)
			}
		}
	}
}
