package httpapi

import (
	"encoding/hex"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// SubjectKeys lists the subject keys of this province.
type SubjectKeys struct {
	Province trust.Province `json:"province"`
	Keys     []SubjectKey   `json:"keys"` // the current key first, then earlier keys from newest to oldest
}

// A SubjectKey derives subjects from identifiers.
type SubjectKey struct {
	Digest trust.Digest `json:"digest"` // its SM3, as the trust list names it
	Key    string       `json:"key"`    // 64 hexadecimal digits: a secret
}

func (h *statusHandler) subjectKeys(c *call) error {
	keys, err := h.keys.of(h.source.view(), h.province)
	if err != nil {
		return err
	}
	resp := SubjectKeys{Province: h.province, Keys: []SubjectKey{}}
	for _, k := range keys {
		resp.Keys = append(resp.Keys, SubjectKey{Digest: k.Digest(), Key: hex.EncodeToString(k.Bytes())})
	}
	return c.writePrivateJSON(resp)
}

// A keyring derives subjects from identifiers with the subject keys of this node. held may be nil.
type keyring struct{ held registry.SubjectKeys }

// of returns the subject keys that a province's trust list names, the current one first.
func (k keyring) of(v *registry.View, code trust.Province) ([]*statuslog.SubjectKey, error) {
	p := v.Provinces[code]
	if p == nil || p.List == nil || len(p.List.SubjectKeys()) == 0 {
		return nil, errNoSubjectKey
	}
	var keys []*statuslog.SubjectKey
	for _, digest := range p.List.SubjectKeys() {
		var key *statuslog.SubjectKey
		if k.held != nil {
			key = k.held.SubjectKey(digest)
		}
		if key == nil {
			return nil, errSubjectKeyMissing
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// subjects returns the possible subjects of an identifier, starting with the one for its first event.
func (k keyring) subjects(v *registry.View, code trust.Province, id string) ([]trust.Subject, error) {
	if err := identifier.Check(id); err != nil {
		return nil, err
	}
	if _, err := k.of(v, code); err != nil {
		return nil, err
	}
	subjects, missing := v.Provinces[code].Subjects(k.held, id)
	if missing > 0 {
		return nil, errSubjectKeyMissing
	}
	return subjects, nil
}

// subjectInUse returns the subject that the authority has already used for a credential, so that the subject survives a key rotation.
// Otherwise it returns the first subject.
func subjectInUse(log *registry.Log, authority string, subjects []trust.Subject) (trust.Subject, error) {
	for _, subject := range subjects {
		if len(subjects) == 1 {
			break
		}
		entries, err := log.Events(authority, statuslog.KindCredential, subject)
		if err != nil {
			return trust.Subject{}, err
		}
		if len(entries) > 0 {
			return subject, nil
		}
	}
	return subjects[0], nil
}

// errOthersIdentifier refuses an event that would get a receipt and change nothing.
var errOthersIdentifier = trust.Refuse(trust.UnknownAuthority, "the identifier names another authority, which alone can state its status")

// resolver returns a function that converts an identifier to the subject that the authority uses for it.
func (k keyring) resolver(own *ownLog, authority string) func(string) (trust.Subject, error) {
	return func(id string) (trust.Subject, error) {
		if own.Province.NamesOtherAuthority(id, authority) {
			return trust.Subject{}, errOthersIdentifier
		}
		subjects, err := k.subjects(own.View, own.Province.Code, id)
		if err != nil {
			return trust.Subject{}, err
		}
		return subjectInUse(&own.Log, authority, subjects)
	}
}
