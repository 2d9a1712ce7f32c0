package province

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/sm2sig"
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
		file := p.freeFile("keys/list-%d.pem", 1)
		if c.Role == national.RoleHead {
			file = p.freeFile("keys/head-%d.pem", 2)
		}
		private, err := sm2sig.Generate(nil)
		if err != nil {
			return nil, err
		}
		if err := keyfile.SaveSM2(filepath.Join(p.dir, file), private, passphrase); err != nil {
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
	if err := keydir.WriteJSON(filepath.Join(p.dir, stateFile), p.State); err != nil {
		return nil, err
	}
	done.Digest = p.Digest
	return done, nil
}

// keepsList refuses keys under which the published trust list would count no longer once the coordinator lists them: until the
// next one had reached every node, nothing of the province could be verified.
func (p *Province) keepsList(c KeyChange, r *Request) error {
	if p.last == nil || c.Stolen || c.Role != national.RoleList && c.ListThreshold == 0 {
		return nil
	}
	if err := p.last.CheckKeys(&national.Province{Code: p.Code, ListKeys: r.ListKeys, ListThreshold: r.ListThreshold}); err != nil {
		return trust.Refuse(trust.WrongSuccession, "trust list %d would count no longer: publish one that keys which stay have signed before this (%v)", p.last.Number, err)
	}
	return nil
}

// errKeyAway is returned when a key that a request names is not in the folder.
var errKeyAway = errors.New("bring it back for this")

// signRequest signs a request with every key that it names, writes it and returns the files of its head keys. It returns
// errKeyAway, and has changed nothing, when one of them lies elsewhere.
func (p *Province) signRequest(r Request, passphrase []byte) (headFiles []string, err error) {
	held, err := p.openKeys(passphrase)
	if err != nil {
		return nil, err
	}
	var signers []*sm2sig.PrivateKey
	named := append(national.PublicKeys(r.ListKeys), national.PublicKeys(r.HeadKeys)...)
	if r.CAKey != nil {
		named = append(named, r.CAKey)
	}
	for _, public := range named {
		at := slices.IndexFunc(held, func(k heldKey) bool { return k.private.Public().Equal(public) })
		if at < 0 {
			return nil, fmt.Errorf("signing the request: the file of key %s is not in %s; %w", public.ID().Short(), filepath.Join(p.dir, "keys"), errKeyAway)
		}
		signers = append(signers, held[at].private)
		if slices.ContainsFunc(r.HeadKeys, func(k national.Key) bool { return k.Key.Equal(public) }) {
			headFiles = append(headFiles, held[at].file)
		}
	}
	raw, err := keydir.SignRequest(RequestType, r, signers...)
	if err != nil {
		return nil, err
	}
	read, digest, err := ReadRequest(raw)
	if err != nil {
		return nil, err
	}
	p.Request, p.Digest = *read, digest
	return headFiles, keydir.Write(filepath.Join(p.dir, RequestFile), raw)
}

type heldKey struct {
	file    string // relative to the folder
	private *sm2sig.PrivateKey
}

// openKeys opens the keys of the folder that a request may name.
func (p *Province) openKeys(passphrase []byte) ([]heldKey, error) {
	var files []string
	for _, pattern := range []string{"list-*.pem", "head*.pem", "ca.pem"} {
		found, err := filepath.Glob(filepath.Join(p.dir, "keys", pattern))
		if err != nil {
			return nil, err
		}
		files = append(files, found...)
	}
	var held []heldKey
	for _, path := range files {
		private, err := keyfile.LoadSM2(path, passphrase)
		if err != nil {
			return nil, err
		}
		held = append(held, heldKey{"keys/" + filepath.Base(path), private})
	}
	return held, nil
}

// openListKey opens a key that is to sign for the province. One that is no list key in the national list that the folder has
// is refused with UnknownKey.
func (p *Province) openListKey(file string, passphrase []byte) (*sm2sig.PrivateKey, error) {
	key, err := keyfile.LoadSM2(file, passphrase)
	if err != nil {
		return nil, err
	}
	if !sharesKey(p.Entry().ListKeys, []national.Key{{Key: key.Public()}}) {
		return nil, trust.Refuse(trust.UnknownKey, "%s holds key %s, which is no list key of %s in national list %d, the newest that this folder has; take in the one that names the key with `hutong province nodes`",
			file, key.Public().ID().Short(), p.Code, p.National.Sequence)
	}
	return key, nil
}

// checkKeys refuses a national list in which the province has none of its list keys or none of its head keys. Its keys are those
// of the request and those of the national list that the folder has: the request is ahead of the lists while keys change, by
// all keys after a theft.
func (p *Province) checkKeys(d *national.Document) error {
	entry, _ := d.Province(p.Code)
	listKeys, headKeys := p.Request.ListKeys, p.Request.HeadKeys
	if held := p.Entry(); held != nil {
		listKeys, headKeys = slices.Concat(listKeys, held.ListKeys), slices.Concat(headKeys, held.HeadKeys)
	}
	if !sharesKey(entry.ListKeys, listKeys) || !sharesKey(entry.HeadKeys, headKeys) {
		return trust.Refuse(trust.UnknownKey, "national list %d has other keys for %s than %s; was another request admitted?", d.Sequence, p.Code, RequestFile)
	}
	return nil
}

func sharesKey(a, b []national.Key) bool {
	return slices.ContainsFunc(a, func(x national.Key) bool {
		return slices.ContainsFunc(b, func(y national.Key) bool { return x.Key.Equal(y.Key) })
	})
}

// freeFile returns the first file name, counted from so much on, that no key has. No key is ever overwritten.
func (p *Province) freeFile(format string, from int) string {
	for i := from; ; i++ {
		if file := fmt.Sprintf(format, i); !keydir.Exists(filepath.Join(p.dir, file)) {
			return file
		}
	}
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
