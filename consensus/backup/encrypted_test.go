//go:build integration

package backup

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestEncryptedBackup(t *testing.T) {
	keys, log := trusttest.Must(atrest.NewKeys(trusttest.Must(sm2sig.Generate(rand.Reader)))), slog.New(slog.DiscardHandler)
	s := trusttest.Must(store.Open(store.Config{FS: vfs.NewMem(), Dir: "state", Logger: log, Keys: keys}))
	defer s.Close()
	var out bytes.Buffer
	label := trusttest.Must(Write(&out, s, Label{Province: "310000", Made: 1_800_000_000}, log))
	file := out.Bytes()
	restore := func(file []byte) error {
		_, archive, err := Open(bytes.NewReader(file), keys, false)
		if err != nil {
			return err
		}
		return s.Restore(archive)
	}
	if err := restore(file); err != nil {
		t.Fatal(err)
	}
	_, r, _ := Open(bytes.NewReader(file), keys, false)
	archive := trusttest.Must(io.ReadAll(r))
	redated, plain, changed := label, label, bytes.Clone(file)
	redated.Made++
	plain.StorageKey = ""
	changed[len(changed)-1] ^= 1
	for what, test := range map[string]struct {
		file []byte
		want error
	}{
		"last byte": {changed, atrest.ErrAltered},
		"no mark":   {file[:len(file)-22], atrest.ErrAltered},
		"new label": {slices.Concat(trusttest.Must(redated.bytes()), file[len(trusttest.Must(label.bytes())):]), atrest.ErrAltered},
		"plain":     {slices.Concat(trusttest.Must(plain.bytes()), archive), atrest.ErrPlain},
	} {
		if err := restore(test.file); !errors.Is(err, test.want) {
			t.Errorf("restore(%s) = %v, want %v", what, err, test.want)
		}
	}
	if _, err := Verify(bytes.NewReader(changed)); !errors.Is(err, ErrInvalid) {
		t.Errorf("Verify(changed) = %v, want ErrInvalid", err)
	}

	// A member without the key accepts the archive as a snapshot, unless it is damaged.
	trusttest.Must(Unpack(bytes.NewReader(archive), label, store.Config{FS: vfs.NewMem(), Dir: "state"})).Close()
	archive[len(archive)/2] ^= 1
	if _, err := store.Verify(bytes.NewReader(archive)); err == nil {
		t.Error("store.Verify accepts a changed archive")
	}
}
