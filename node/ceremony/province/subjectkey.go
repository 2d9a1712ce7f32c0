package province

import (
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/list"
)

// A SubjectKeyMade tells what AddSubjectKey did.
type SubjectKeyMade struct {
	File    string       // of the key
	Digest  trust.Digest // its SM3, which the next trust list names
	Earlier int          // how many keys that list names as earlier ones
}

// AddSubjectKey makes the province's subject key, or the next one: the draft names it as the present one and the one
// before as an earlier one, under which what was said stays to be found. Its file must stand under keys.subject of a node
// before a list that names it is published. A key is never taken out.
func (p *Province) AddSubjectKey(passphrase []byte, now trust.Time) (*SubjectKeyMade, error) {
	if p.pending != nil {
		return nil, ErrPending
	}
	d := p.Draft.clone()
	if len(d.EarlierSubjectKeys) == list.MaxEarlierSubjectKeys {
		return nil, trust.Refuse(trust.TooLarge, "the trust list names %d earlier subject keys already, which is all it can", list.MaxEarlierSubjectKeys)
	}
	file := p.freeFile("keys/subject-%d.pem", 1)
	path := filepath.Join(p.dir, file)
	key, err := keyfile.NewSubjectKey(path, passphrase)
	if err != nil {
		return nil, err
	}
	if !d.SubjectKeyDigest.IsZero() {
		d.EarlierSubjectKeys = append(slices.Clone(d.EarlierSubjectKeys), d.SubjectKeyDigest)
	}
	d.SubjectKeyDigest = key.Digest()
	p.State.SubjectFiles = append(p.State.SubjectFiles, file)
	if err := keydir.WriteJSON(filepath.Join(p.dir, stateFile), p.State); err != nil {
		return nil, err
	}
	if err := p.saveDraft(d, now); err != nil {
		return nil, err
	}
	return &SubjectKeyMade{File: path, Digest: d.SubjectKeyDigest, Earlier: len(d.EarlierSubjectKeys)}, nil
}

func subjectKeyChanges(old, new *list.List) []string {
	short := func(l *list.List) (digests []string) {
		for _, d := range l.SubjectKeys() {
			digests = append(digests, d.Short())
		}
		return digests
	}
	lines := setChanges("subject key", short(old), short(new))
	if len(lines) > 0 && len(new.SubjectKeys()) > 1 {
		lines = append(lines, "subject key "+old.SubjectKeyDigest.Short()+" is an earlier one from now on")
	}
	return lines
}
