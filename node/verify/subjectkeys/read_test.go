package subjectkeys

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

// A Reader asks for the passphrase at most once, and only if a key's file exists. It rejects a file
// whose name is the digest of a different key.
func TestReader(t *testing.T) {
	dir := t.TempDir()
	protector := keyfile.WithPassphrase("p")
	stored := newKey(1).Digest()
	misnamed := newKey(2).Digest()
	for _, name := range []trust.Digest{stored, misnamed} {
		err := keyfile.SaveSubjectKey(filepath.Join(dir, name.String()+keyFileExtension), newKey(1), protector)
		if err != nil {
			t.Fatal(err)
		}
	}

	type outcome struct {
		keys, prompts int
		failed        bool
	}
	for name, c := range map[string]struct {
		asked     []trust.Digest
		promptErr error
		want      outcome
	}{
		"absent": {asked: []trust.Digest{newKey(3).Digest()}, want: outcome{}},
		"twice":  {asked: []trust.Digest{stored, stored}, want: outcome{keys: 2, prompts: 1}},
		"one misnamed": {
			asked: []trust.Digest{misnamed, stored},
			want:  outcome{keys: 1, prompts: 1, failed: true},
		},
		"no passphrase": {
			asked:     []trust.Digest{stored},
			promptErr: errors.New("no terminal"),
			want:      outcome{prompts: 1, failed: true},
		},
	} {
		var got outcome
		r := NewReader(dir, func() (keyfile.Protector, error) {
			got.prompts++
			return protector, c.promptErr
		})

		for _, digest := range c.asked {
			found := r.SubjectKey(digest)
			if found == nil {
				continue
			}

			got.keys++
			if found.Digest() != digest {
				t.Errorf("%s: SubjectKey(%s) has the digest %s", name, digest, found.Digest())
			}
		}

		got.failed = r.Err() != nil
		if got != c.want {
			t.Errorf("%s: got %+v (%v), want %+v", name, got, r.Err(), c.want)
		}
	}
}
