package coordinator

import (
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/keys/keyholder"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A Signer has one key of the national list on a machine of their own.
type Signer struct {
	Key     string      `json:"key"`     // file with the private key
	Request string      `json:"request"` // file with the public key, for the coordinator
	ID      trust.KeyID `json:"id"`
}

// CreateSigner creates dir with a new key, protected by guard, and the request to list it.
func CreateSigner(dir string, guard keyfile.Guard) (*Signer, error) {
	if err := keydir.Create(dir); err != nil {
		return nil, err
	}
	s := &Signer{Key: filepath.Join(dir, "key.pem"), Request: filepath.Join(dir, "signer.json")}
	private, err := keydir.NewKey(s.Key, keyholder.RoleNational, guard)
	if err != nil {
		return nil, err
	}
	key, err := national.NewKey(private, national.RoleNational, "")
	if err != nil {
		return nil, err
	}
	s.ID = key.Key.ID()
	return s, keydir.WriteJSON(s.Request, key)
}

// ReadSigner parses a signer's request (docs/formats/requests.md) and verifies its proof. Refusals: Malformed, BadSignature.
func ReadSigner(raw []byte) (national.Key, error) {
	var key national.Key
	if err := strictjson.Unmarshal(raw, &key); err != nil {
		return national.Key{}, trust.Refuse(trust.Malformed, "request: %v", err)
	}
	if !key.Proves(national.RoleNational, "") {
		return national.Key{}, trust.Refuse(trust.BadSignature, "the signer's proof does not match the key; ask for the file again")
	}
	return key, nil
}

func checkDistinct(keys []national.Key) error {
	public := national.PublicKeys(keys)
	for i, key := range public {
		if slices.ContainsFunc(public[:i], key.Equal) {
			return trust.Refuse(trust.Contradiction, "key %s appears twice; each signer needs their own key", key.ID().Short())
		}
	}
	return nil
}

// Prepared names the files that each signer needs.
type Prepared struct {
	List   string       `json:"list"`
	Before string       `json:"before,omitzero"` // the last published list, if there is one
	Digest trust.Digest `json:"digest"`
}

// Prepare freezes the next list and copies it and its predecessor into the new directory out. It needs no key.
func (c *Coordinator) Prepare(out string, now trust.Time, days int) (*Prepared, error) {
	if err := keydir.Create(out); err != nil {
		return nil, err
	}
	d, err := c.Freeze(now, days)
	if err != nil {
		return nil, err
	}
	p := &Prepared{List: filepath.Join(out, "list.json"), Digest: d.Digest}
	if last := c.Last(); last != nil {
		p.Before = filepath.Join(out, "before.json")
		if err := keydir.Write(p.Before, last.Raw); err != nil {
			return nil, err
		}
	}
	return p, keydir.Write(p.List, d.Raw)
}
