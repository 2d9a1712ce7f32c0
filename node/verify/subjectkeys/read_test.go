package subjectkeys

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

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
		"absent":        {[]trust.Digest{newKey(3).Digest()}, nil, outcome{}},
		"twice":         {[]trust.Digest{stored, stored}, nil, outcome{keys: 2, prompts: 1}},
		"one misnamed":  {[]trust.Digest{misnamed, stored}, nil, outcome{keys: 1, prompts: 1, failed: true}},
		"no passphrase": {[]trust.Digest{stored}, errors.New("no terminal"), outcome{prompts: 1, failed: true}},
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
