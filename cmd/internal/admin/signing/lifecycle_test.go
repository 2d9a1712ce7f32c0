package signing_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/national"
)

var protector = keyfile.Protector{Passphrase: []byte("a passphrase of the tests"), Rounds: 1}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}

// unsignedList returns a minimal list, whose payload is its epoch and number.
func unsignedList(epoch, number int) []byte {
	return must(dsse.New("text/plain", fmt.Appendf(nil, "%d %d", epoch, number)).Marshal())
}

func parseHeader(raw []byte) (*signing.Header, error) {
	e, err := dsse.Parse(raw, keydir.MaxFileBytes)
	if err != nil {
		return nil, err
	}

	h := &signing.Header{Digest: e.Digest(), Raw: raw}
	_, err = fmt.Sscan(string(e.Payload), &h.Epoch, &h.Number)
	return h, err
}

func loadLifecycle(t *testing.T, files map[string][]byte, q signing.Quorum) *signing.Lifecycle[signing.Header] {
	dir := t.TempDir()
	err := keydir.Create(dir, "published")
	for name, data := range files {
		err = errors.Join(err, keydir.WriteFile(filepath.Join(dir, name), data))
	}

	if err != nil {
		t.Fatal(err)
	}

	return must(signing.Load(dir, signing.ListKind[signing.Header]{
		Parse:     parseHeader,
		Header:    func(h *signing.Header) signing.Header { return *h },
		BuildNext: func(trust.Time, int) (*signing.Header, error) { return parseHeader(unsignedList(1, 1)) },
		Quorum:    func(*signing.Header) (signing.Quorum, error) { return q, nil },
	}))
}

// Epochs are ordered by number, other files are ignored, and a published list is not pending. The
// files are named EPOCH-NUMBER.json.
func TestLoad(t *testing.T) {
	l := loadLifecycle(t, map[string][]byte{
		"published/9-000007.json":       unsignedList(9, 7),
		"published/10-000001.json":      unsignedList(10, 1),
		"published/10-000002.json":      unsignedList(10, 2),
		"published/11-000001.json.void": []byte("not a list"),
		"pending.json":                  unsignedList(10, 2),
	}, signing.Quorum{})
	if got := l.LastPublished(); got.Epoch != 10 || got.Number != 2 {
		t.Errorf("LastPublished() = list %d of epoch %d, want 2 of 10", got.Number, got.Epoch)
	}

	if err := l.CheckEditable(); err != nil {
		t.Errorf("CheckEditable() = %v, want nil", err)
	}
}

// Only a valid signature of a listed key under its own id counts, and a bad copy does not block a
// good one.
func TestMergeSignatures(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key.pem")
	first := must(keydir.CreateKeyFile(file, keyclient.RoleList, protector))
	second := must(sm2sig.Generate(nil))
	quorum := signing.Quorum{Keys: []national.Key{{Key: first.Public()}, {Key: second.Public()}}, Threshold: 2}
	l := loadLifecycle(t, nil, quorum)
	must(l.Sign(file, protector, 0, signing.DefaultLifetimeDays))

	signedCopy := func(signer, claimedSigner *sm2sig.PrivateKey) []byte {
		e := must(dsse.Parse(must(signing.AddSignature(unsignedList(1, 1), signer)), keydir.MaxFileBytes))
		e.Signatures[0].KeyID = claimedSigner.Public().ID().String()
		return must(e.Marshal())
	}

	outsider := must(sm2sig.Generate(nil))
	for name, raw := range map[string][]byte{
		"repeated":    signedCopy(first, first),
		"unlisted":    signedCopy(outsider, outsider),
		"forged":      signedCopy(outsider, second),
		"mislabelled": signedCopy(second, outsider),
	} {
		p, err := l.MergeSignatures(raw)
		if err != nil {
			t.Fatalf("MergeSignatures(%s): %v", name, err)
		}

		if !p.Again {
			t.Errorf("MergeSignatures(%s): Again = false, want true", name)
		}

		if p.Signatures != 1 {
			t.Errorf("MergeSignatures(%s): Signatures = %v, want 1", name, p.Signatures)
		}

		if p.Complete {
			t.Errorf("MergeSignatures(%s): Complete = true, want false", name)
		}
	}

	p, err := l.MergeSignatures(signedCopy(second, second))
	if err != nil {
		t.Fatalf("MergeSignatures(valid): %v", err)
	}

	if p.Again {
		t.Error("MergeSignatures(valid): Again = true, want false")
	}

	if !p.Complete {
		t.Error("MergeSignatures(valid): Complete = false, want true")
	}
}
