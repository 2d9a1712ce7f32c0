package province

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/national"
)

// minKeyPrefix is how much of a key's id, in hexadecimal digits, must be given to name it.
const minKeyPrefix = 8

// A KeyChange says how the keys that the coordinator lists for the province change. A key is rotated with overlap: add
// one, have the new request admitted and the list published, let the new key sign, and only then drop the old one.
type KeyChange struct {
	Role          national.Role // RoleList or RoleHead
	Add           bool          // make one more
	Drop          string        // id of one that goes, or at least 8 digits of its beginning; empty: none
	ListThreshold int           // how many list keys must sign from then on; zero: as it is
	Stolen        bool          // the published trust list is to count no longer, at once and everywhere
}

// A KeyChanged tells what ChangeKeys did.
type KeyChanged struct {
	File    string       // of the new key; empty: none was made
	ID      trust.KeyID  // of the key that came or went
	Digest  trust.Digest // of the new request, to compare by another way than the file's
	Request string       // its file
}

// ChangeKeys makes a request with other list keys or head keys, to be sent to the coordinator; every key that it names
// signs it. The province's present peers stand in it, too. No key file is ever removed. Without a change of keys it makes
// the request anew, for peers that are others.
func (p *Province) ChangeKeys(c KeyChange, passphrase []byte) (*KeyChanged, error) {
	done := &KeyChanged{Request: filepath.Join(p.dir, RequestFile)}
	r := p.Request
	r.Peers = p.State.peers()
	if c.ListThreshold != 0 {
		r.ListThreshold = c.ListThreshold
	}
	keys := &r.HeadKeys
	if c.Role == national.RoleList {
		keys = &r.ListKeys
	}
	*keys = slices.Clone(*keys)
	if c.Drop != "" {
		at, err := KeyAt(*keys, c.Drop, "request")
		if err != nil {
			return nil, err
		}
		done.ID = (*keys)[at].Key.ID()
		*keys = slices.Delete(*keys, at, at+1)
	}
	count := len(r.ListKeys)
	if c.Add && c.Role == national.RoleList {
		count++
	}
	if len(r.HeadKeys) == 0 && !c.Add || r.ListThreshold < 1 || r.ListThreshold > count || count > 9 || len(r.HeadKeys) > 9 {
		return nil, trust.Refuse(trust.Contradiction, "threshold %d of %d list keys and %d head keys, want a threshold that they can reach, at least one of each and at most 9", r.ListThreshold, count, len(r.HeadKeys))
	}
	if err := p.keepsList(c, &r); err != nil {
		return nil, err
	}
	if c.Add {
		file := keydir.UnusedName(p.dir, "keys/list-%d.pem", 1)
		if c.Role == national.RoleHead {
			file = keydir.UnusedName(p.dir, "keys/head-%d.pem", 2)
		}
		private, err := keydir.NewKey(filepath.Join(p.dir, file), passphrase)
		if err != nil {
			return nil, err
		}
		key, err := national.NewKey(private, c.Role, p.Code)
		if err != nil {
			return nil, err
		}
		*keys = append(*keys, key)
		done.File, done.ID = filepath.Join(p.dir, file), key.Key.ID()
	}
	files, err := p.signRequest(r, passphrase)
	if err != nil {
		return nil, err
	}
	p.State.HeadFiles = files
	if err := p.State.save(p.dir); err != nil {
		return nil, err
	}
	done.Digest = p.Digest
	return done, nil
}

// keepsList refuses keys under which the published trust list would count no longer once the coordinator lists them: until the
// next one had reached every node, nothing of the province could be verified.
func (p *Province) keepsList(c KeyChange, r *Request) error {
	if p.List.Last() == nil || c.Stolen || c.Role != national.RoleList && c.ListThreshold == 0 {
		return nil
	}
	if err := p.List.Last().CheckKeys(&national.Province{Code: p.Code, ListKeys: r.ListKeys, ListThreshold: r.ListThreshold}); err != nil {
		return trust.Refuse(trust.WrongSuccession, "trust list %d would count no longer: publish one that keys which stay have signed before this (%v)", p.List.Last().Number, err)
	}
	return nil
}

// SharesKey reports whether a and b have a key in common.
func SharesKey(a, b []national.Key) bool {
	return slices.ContainsFunc(a, func(x national.Key) bool {
		return slices.ContainsFunc(b, func(y national.Key) bool { return x.Key.Equal(y.Key) })
	})
}

// headFiles returns the files of the head keys, relative to the folder.
func (s *State) headFiles() []string {
	if len(s.HeadFiles) == 0 {
		return []string{headKey}
	}
	return s.HeadFiles
}

// KeyAt finds the one key whose id begins so; of says of what they are the keys, for messages.
func KeyAt(keys []national.Key, prefix, of string) (int, error) {
	ids := make([]trust.KeyID, len(keys))
	for i, k := range keys {
		ids[i] = k.Key.ID()
	}
	return keyWith(ids, prefix, of)
}

func keyWith(ids []trust.KeyID, prefix, of string) (int, error) {
	if len(prefix) < minKeyPrefix {
		return 0, fmt.Errorf("naming a key: %q, want at least %d digits of its id", prefix, minKeyPrefix)
	}
	found := -1
	for i, id := range ids {
		if !strings.HasPrefix(id.String(), strings.ToLower(prefix)) {
			continue
		}
		if found >= 0 {
			return 0, fmt.Errorf("naming a key: two keys begin with %s", prefix)
		}
		found = i
	}
	if found < 0 {
		return 0, trust.Refuse(trust.UnknownKey, "no key of the %s has an id that begins with %.70s", of, prefix)
	}
	return found, nil
}

// AddOperatorKey makes one more key with which the cluster signs for authorities that cannot, and lists it beside the others.
// Nodes sign with the one that their configuration names.
func (p *Province) AddOperatorKey(passphrase []byte, now trust.Time) (*StatusKey, error) {
	if err := p.List.CheckEditable(); err != nil {
		return nil, err
	}
	file := keydir.UnusedName(p.dir, "keys/operator-%d.pem", 2)
	private, err := keydir.NewKey(filepath.Join(p.dir, file), passphrase)
	if err != nil {
		return nil, err
	}
	key := list.StatusKey{Key: private.Public()}
	draft := p.List.Draft.clone()
	draft.OperatorStatusKeys = append(draft.OperatorStatusKeys, key)
	if err := p.List.saveDraft(draft, now); err != nil {
		return nil, err
	}
	p.Operator, p.OperatorFile = append(p.Operator, key.Key), file
	return &StatusKey{StatusKey: &key, File: filepath.Join(p.dir, file)}, p.State.save(p.dir)
}

// A SubjectKeyMade tells what AddSubjectKey did.
type SubjectKeyMade struct {
	File    string       `json:"file"`
	Digest  trust.Digest `json:"digest"`  // SM3 of the key, which the next trust list names
	Earlier int          `json:"earlier"` // number of earlier keys in that list
}

// AddSubjectKey makes the province's subject key, or the next one: the draft names it as the present one and the one
// before as an earlier one, under which what was said stays to be found. Its file must stand under keys.subject of a node
// before a list that names it is published. A key is never taken out.
func (p *Province) AddSubjectKey(passphrase []byte, now trust.Time) (*SubjectKeyMade, error) {
	if err := p.List.CheckEditable(); err != nil {
		return nil, err
	}
	d := p.List.Draft.clone()
	if len(d.EarlierSubjectKeys) == list.MaxEarlierSubjectKeys {
		return nil, trust.Refuse(trust.TooLarge, "the trust list names %d earlier subject keys already, which is all it can", list.MaxEarlierSubjectKeys)
	}
	file := keydir.UnusedName(p.dir, "keys/subject-%d.pem", 1)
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
	if err := p.State.save(p.dir); err != nil {
		return nil, err
	}
	if err := p.List.saveDraft(d, now); err != nil {
		return nil, err
	}
	return &SubjectKeyMade{File: path, Digest: d.SubjectKeyDigest, Earlier: len(d.EarlierSubjectKeys)}, nil
}
