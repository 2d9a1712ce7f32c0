package province

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/keys/keyholder"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// minKeyPrefix is the minimum number of hexadecimal digits that identify a key.
const minKeyPrefix = 8

// A KeyChange changes the province's keys in the national list. Rotate with overlap: add a key, have the request admitted and
// published, sign with the new key, and then drop the old one.
type KeyChange struct {
	Role          national.Role // RoleList or RoleHead
	Add           bool          // generate a key
	Drop          string        // id of the key to drop, or a prefix of at least 8 digits
	ListThreshold int           // zero: unchanged
	Stolen        bool          // allow the change to invalidate the published trust list
}

// KeyChanged is the result of ChangeKeys.
type KeyChanged struct {
	File    string       // of the added key, if any
	ID      trust.KeyID  // of the added or dropped key
	Digest  trust.Digest // of the new request; compare it over a separate channel
	Request string       // its file
}

// ChangeKeys writes a new request for the coordinator with the changed keys and the current peers. Every key in the request signs it.
// An empty change updates only the peers. Key files are never removed.
func (p *Province) ChangeKeys(c KeyChange, guard keyfile.Guard) (*KeyChanged, error) {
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
	if err := p.checkListStaysValid(c, &r); err != nil {
		return nil, err
	}
	if c.Add {
		file := keydir.UnusedName(p.dir, "keys/list-%d.pem", 1)
		if c.Role == national.RoleHead {
			file = keydir.UnusedName(p.dir, "keys/head-%d.pem", 2)
		}
		private, err := keydir.NewKey(filepath.Join(p.dir, file), heldAs[c.Role], guard)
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
	files, err := p.signRequest(r, guard)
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

// checkListStaysValid rejects keys that would invalidate the published trust list. None of the province's credentials could be verified
// until the next list had reached every node.
func (p *Province) checkListStaysValid(c KeyChange, r *Request) error {
	if p.List.Last() == nil || c.Stolen || c.Role != national.RoleList && c.ListThreshold == 0 {
		return nil
	}
	if err := p.List.Last().CheckKeys(&national.Province{Code: p.Code, ListKeys: r.ListKeys, ListThreshold: r.ListThreshold}); err != nil {
		return trust.Refuse(trust.WrongSuccession, "trust list %d would become invalid: first publish a list signed by the remaining keys (%v)", p.List.Last().Number, err)
	}
	return nil
}

// SharesKey reports whether a and b have a key in common.
func SharesKey(a, b []national.Key) bool {
	return slices.ContainsFunc(a, func(x national.Key) bool {
		return slices.ContainsFunc(b, func(y national.Key) bool { return x.Key.Equal(y.Key) })
	})
}

// headFiles returns the files of the head keys, relative to the key directory.
func (s *State) headFiles() []string {
	if len(s.HeadFiles) == 0 {
		return []string{headKey}
	}
	return s.HeadFiles
}

func (s *State) operatorFile() string { return cmp.Or(s.OperatorFile, operatorKey) }

// KeyAt returns the index of the only key whose id starts with prefix. of names the keys' source in errors.
func KeyAt(keys []national.Key, prefix, of string) (int, error) {
	ids := make([]trust.KeyID, len(keys))
	for i, k := range keys {
		ids[i] = k.Key.ID()
	}
	return keyWith(ids, prefix, of)
}

func keyWith(ids []trust.KeyID, prefix, of string) (int, error) {
	if len(prefix) < minKeyPrefix {
		return 0, fmt.Errorf("selecting a key: %q, want at least %d digits of its id", prefix, minKeyPrefix)
	}
	found := -1
	for i, id := range ids {
		if !strings.HasPrefix(id.String(), strings.ToLower(prefix)) {
			continue
		}
		if found >= 0 {
			return 0, fmt.Errorf("selecting a key: two keys begin with %s", prefix)
		}
		found = i
	}
	if found < 0 {
		short := make([]string, len(ids))
		for i, id := range ids {
			short[i] = id.Short()
		}
		return 0, trust.Refuse(trust.UnknownKey, "no key of the %s has an id that begins with %.70s; the ids are %s", of, prefix, strings.Join(short, ", "))
	}
	return found, nil
}

// AddOperatorKey generates an operator status key and adds it to the draft. A node signs with the key in its configuration.
func (p *Province) AddOperatorKey(guard keyfile.Guard, now trust.Time) (*StatusKey, error) {
	if err := p.List.CheckEditable(); err != nil {
		return nil, err
	}
	file := keydir.UnusedName(p.dir, "keys/operator-%d.pem", 2)
	private, err := keydir.NewKey(filepath.Join(p.dir, file), keyholder.RoleOperator, guard)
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

// AddedSubjectKey is the result of AddSubjectKey.
type AddedSubjectKey struct {
	File    string       `json:"file"`
	Digest  trust.Digest `json:"digest"`  // SM3 of the key, which the next trust list names
	Earlier int          `json:"earlier"` // number of earlier keys in that list
}

// AddSubjectKey generates a subject key and makes it current in the draft. Earlier keys are never removed, so that their events can
// still be found. Add the file to keys.subject of the nodes before publishing the list.
func (p *Province) AddSubjectKey(guard keyfile.Guard, now trust.Time) (*AddedSubjectKey, error) {
	if err := p.List.CheckEditable(); err != nil {
		return nil, err
	}
	d := p.List.Draft.clone()
	if len(d.EarlierSubjectKeys) == list.MaxEarlierSubjectKeys {
		return nil, trust.Refuse(trust.TooLarge, "the trust list already has the maximum of %d earlier subject keys", list.MaxEarlierSubjectKeys)
	}
	file := keydir.UnusedName(p.dir, "keys/subject-%d.pem", 1)
	path := filepath.Join(p.dir, file)
	key, err := keyfile.NewSubjectKey(path, guard)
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
	return &AddedSubjectKey{File: path, Digest: d.SubjectKeyDigest, Earlier: len(d.EarlierSubjectKeys)}, nil
}
