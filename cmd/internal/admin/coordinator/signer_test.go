package coordinator_test

import (
	"os"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func FuzzReadSigner(f *testing.F) {
	signer := trusttest.Must(coordinator.CreateSigner(f.TempDir(), keyfile.WithPassphrase("a passphrase")))
	raw := trusttest.Must(os.ReadFile(signer.Request))
	f.Add(raw)
	f.Add([]byte(`{"key":null,"proof":""}`))
	f.Add([]byte(`{}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		key, err := coordinator.ReadSignerRequest(raw)
		if err != nil {
			return
		}

		key.Proof[len(key.Proof)-1] ^= 1
		if _, err := coordinator.ReadSignerRequest(trusttest.Must(strictjson.Marshal(key))); err == nil {
			t.Error("a changed proof is accepted")
		}
	})
}
