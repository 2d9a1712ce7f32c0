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

// sendIfCurrentKey is send for a cluster in which all but the current key are closed.
func (c *fakeCluster) sendIfCurrentKey(signed []byte) error {
	if batch, err := statuslog.ReadBatch(signed); err != nil || batch.KeyID != c.sender.StatusKey.ID() {
		return trust.Refuse(trust.UnknownKey, "the key has ended (%v)", err)
	}

	return c.send(signed)
}

// A batch in the outbox is signed again with the new key. It waits until that key can be decrypted.
func TestNewStatusKeySignsOutbox(t *testing.T) {
	old, dir := newAuthority(t)
	c := &fakeCluster{t: t, sender: old, nextErr: errors.New("timeout")}
	if _, err := old.Push(revocationOfHandle(1, now), now, c.send); err == nil {
		t.Fatal("Push into a timeout = nil, want its error")
	}

	a, err := authority.RotateStatusKey(dir, protector)
	if err != nil {
		t.Fatal(err)
	}

	if a.StatusKey.Equal(old.StatusKey) {
		t.Error("RotateStatusKey(): the status key is unchanged")
	}

	if !a.CredentialKey.Equal(old.CredentialKey) {
		t.Error("RotateStatusKey(): the credential key has changed")
	}

	c.sender = a
	withWrongPassphrase, err := authority.Load(dir, keyfile.WithPassphrase("another"))
	if err != nil {
		t.Fatal(err)
	}

	_, err = withWrongPassphrase.Push(revocationOfHandle(2, now), now, c.sendIfCurrentKey)
	if !errors.Is(err, sm2sig.ErrWrongPassphrase) {
		t.Errorf("Push with a wrong passphrase = %v, want ErrWrongPassphrase", err)
	}

	result, err := a.Push(revocationOfHandle(2, now), now, c.sendIfCurrentKey)
	if err != nil {
		t.Fatalf("Push with the new key: %v", err)
	}

	if result.ResentBatchNumber != 1 {
		t.Errorf("Push with the new key: ResentBatchNumber = %v, want 1", result.ResentBatchNumber)
	}

	if result.BatchNumber != 2 {
		t.Errorf("Push with the new key: BatchNumber = %v, want 2", result.BatchNumber)
	}

	if len(c.accepted) != 2 {
		t.Errorf("Push with the new key: len(c.accepted) = %v, want 2", len(c.accepted))
	}
}
