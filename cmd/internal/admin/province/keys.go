package province

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// minKeyPrefix is the minimum number of hexadecimal digits that identify a key.
const minKeyPrefix = 8

// A KeyChange changes the province's keys in the national list. Rotate with overlap: add a key,
// have the request admitted and published, sign with the new key, and then drop the old one.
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

// ChangeKeys writes a new request for the coordinator with the changed keys and the current peers.
// Every key in the request signs it. An empty change updates only the peers. Key files are never
// removed.
func (p *Province) ChangeKeys(c KeyChange, protector keyfile.Protector) (*KeyChanged, error) {
	done := &KeyChanged{Request: filepath.Join(p.dir, RequestFile)}
	r := p.Request
	if err := p.describeNodes(&r, p.dir); err != nil {
		return nil, err
	}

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

	if (len(r.HeadKeys) == 0 && !c.Add) ||
		r.ListThreshold < 1 ||
		r.ListThreshold > count ||
		count > 9 ||
		len(r.HeadKeys) > 9 {
		return nil, trust.Refuse(
			trust.Contradiction,
			"threshold %d of %d list keys and %d head keys, want a threshold that they can reach, at least one of each and at most 9",
			r.ListThreshold,
			count,
			len(r.HeadKeys),
		)
	}

	if err := p.checkListStaysValid(c, &r); err != nil {
		return nil, err
	}

	if c.Add { // the State names the key before the request does
		added, private, err := p.addKey(Kind(c.Role), "", protector)
		if err != nil {
			return nil, err
		}

		key, err := national.NewKey(private, c.Role, p.Code)
		if err != nil {
			return nil, err
		}

		*keys = append(*keys, key)
		done.File = p.path(added.File)
		done.ID = added.ID
	}

	if err := p.signRequest(r, protector); err != nil {
		return nil, err
	}

	done.Digest = p.Digest
	return done, nil
}

// checkListStaysValid rejects keys that would invalidate the published trust list. None of the
// province's credentials could be verified until the next list had reached every node.
func (p *Province) checkListStaysValid(c KeyChange, r *Request) error {
	if p.List.Last() == nil || c.Stolen || (c.Role != national.RoleList && c.ListThreshold == 0) {
		return nil
	}

	err := p.List.Last().CheckKeys(&national.Province{
		Code:          p.Code,
		ListKeys:      r.ListKeys,
		ListThreshold: r.ListThreshold,
	})
	if err != nil {
		return trust.Refuse(
			trust.WrongSuccession,
			"trust list %d would become invalid: first publish a list signed by the remaining keys (%v)",
			p.List.Last().Number, err,
		)
	}

	return nil
}

// SharesKey reports whether a and b have a key in common.
func SharesKey(a, b []national.Key) bool {
	return slices.ContainsFunc(a, func(x national.Key) bool {
		return slices.ContainsFunc(b, func(y national.Key) bool { return x.Key.Equal(y.Key) })
	})
}

// KeyAt returns the index of the only key whose id starts with prefix. of names the keys' source in
// errors.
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

		return 0, trust.Refuse(trust.UnknownKey, "no key of the %s has an id that begins with %.70s; the ids are %s",
			of, prefix, strings.Join(short, ", "))
	}

	return found, nil
}

// DroppableKind returns the kind of the key whose id starts with prefix: ListKey or HeadKey for a
// key of the request, or StatusKind.
func (p *Province) DroppableKind(prefix string) (Kind, error) {
	var ids []trust.KeyID
	var kinds []Kind
	for _, k := range p.Keys {
		if p.inRequest(k) {
			ids = append(ids, k.ID)
			kinds = append(kinds, k.Kind)
		} else if len(prefix) >= minKeyPrefix && strings.HasPrefix(k.ID.String(), strings.ToLower(prefix)) &&
			slices.Contains([]Kind{StorageKey, SecretKey, EncryptionKey}, k.Kind) {
			return "", fmt.Errorf(
				"once a newer key has replaced it and no data needs it, move %s out of the key directory and run `hutong province pack`",
				p.path(k.File),
			)
		}
	}

	for _, k := range p.List.Draft.StatusKeys() {
		ids = append(ids, k.Key.ID())
		kinds = append(kinds, StatusKind)
	}

	at, err := keyWith(ids, prefix, "province")
	if err != nil {
		return "", err
	}

	return kinds[at], nil
}
