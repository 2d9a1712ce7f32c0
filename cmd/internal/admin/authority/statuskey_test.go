package authority_test

import (
	"errors"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// sendPresent is send for a cluster in which all but the current key are closed.
func (c *cluster) sendPresent(signed []byte) error {
	if batch, err := statuslog.ReadBatch(signed); err != nil || batch.KeyID != c.a.StatusKey.ID() {
		return trust.Refuse(trust.UnknownKey, "the key has ended (%v)", err)
	}

	return c.send(signed)
}

// A batch in the outbox is signed again with the new key. It waits until that key can be decrypted.
func TestNewStatusKeySignsOutbox(t *testing.T) {
	old, dir := create(t)
	c := &cluster{t: t, a: old, fault: errors.New("timeout")}
	if _, err := old.Push(revocation(1, now), now, c.send); err == nil {
		t.Fatal("Push into a timeout = nil, want its error")
	}

	a, err := authority.RotateStatusKey(dir, protector)
	if err != nil {
		t.Fatal(err)
	}

	if a.StatusKey.Equal(old.StatusKey) || !a.CredentialKey.Equal(old.CredentialKey) {
		t.Error("RotateStatusKey: want another status key and the same credential key")
	}

	c.a = a
	wrong, err := authority.Load(dir, keyfile.WithPassphrase("another"))
	if err != nil {
		t.Fatal(err)
	}

	if _, err := wrong.Push(revocation(2, now), now, c.sendPresent); !errors.Is(err, sm2sig.ErrWrongPassphrase) {
		t.Errorf("Push with a wrong passphrase = %v, want ErrWrongPassphrase", err)
	}

	done, err := a.Push(revocation(2, now), now, c.sendPresent)
	if err != nil || done.ResentBatchNumber != 1 || done.BatchNumber != 2 || len(c.taken) != 2 {
		t.Errorf("Push = %+v, %v with %d taken, want batch 1 under the new key, then 2", done, err, len(c.taken))
	}
}
