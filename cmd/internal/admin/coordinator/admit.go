package coordinator

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Terms are the conditions of an admission. For a province that is already listed, a zero field
// keeps the current value.
type Terms struct {
	Types       []string   // patterns of the credential types that it may grant; default: all
	Authorities []string   // patterns of issuers outside the province that it may list; default: none
	Since       trust.Time // start of the membership, for a new province only; default: now

	RSA *bool // whether its sealed documents and time stamps may use RS256; default: no

	// Replacing allows the request to replace all list keys or all head keys, as after a theft.
	// Normally one of each must remain, so that existing signatures stay valid until a new key has
	// signed. No head key is retired then.
	Replacing bool
	// Stolen names retired head keys, or head keys that the request lacks, by the first digits of
	// their ids. They leave the list, so their receipts can no longer be confirmed.
	Stolen []string
}

// An Admission is the result of Admit.
type Admission struct {
	Entry    national.Province
	Digest   trust.Digest // of the request; compare it with the province over a separate channel
	Replaced bool         // the province was already in the draft
	// Retired names the head keys that the draft retires. With Replacing or Stolen it also names
	// those that earlier lists have retired, because a thief may have their files too.
	Retired []trust.KeyID
}

// Admit adds the requesting province to the draft. For a listed province it replaces the keys,
// peers and names, and keeps the status, epoch and history. It retires the head keys that the
// request lacks.
// It issues the CA certificate under the coordinator's own root, unless the province already has a
// certificate for that key that is not due. It renews that root if it is due. Without such a root,
// the entry names the CA key instead.
//
// Refusals: UnknownProvince (not in GB/T 2260), Malformed (undialable peers), WrongSuccession (no
// key remains and Replacing is not set), UnknownKey (Stolen).
func (c *Coordinator) Admit(request []byte, t Terms, protector keyfile.Protector, now trust.Time) (*Admission, error) {
	if err := c.CheckEditable(); err != nil {
		return nil, err
	}

	r, digest, err := province.ReadRequest(request)
	if err != nil {
		return nil, err
	}

	if err := admissible(r, c.entry(r.Code), t); err != nil {
		return nil, err
	}

	t.Since = cmp.Or(t.Since, now)
	a := &Admission{Digest: digest}
	old := c.entry(r.Code)
	a.Replaced = old != nil
	a.Entry = entryOf(r, old, t)
	if a.Entry.RetiredHeadKeys, a.Retired, err = c.retiredKeys(old, &a.Entry, t); err != nil {
		return nil, err
	}

	held := a.Entry.CACertificate
	a.Entry.CAKey = r.CAKey
	a.Entry.CACertificate = nil
	if !c.HasOwnRoot() {
		return a, c.saveDraft(c.Draft.with(a.Entry), now)
	}

	a.Entry.CAKey = nil
	if a.Entry.CACertificate, err = c.caCertificate(r, held, protector, t.Since, now); err != nil {
		return nil, err
	}

	if err := c.saveDraft(c.Draft.with(a.Entry), now); err != nil {
		return nil, err
	}

	return a, c.renewRoot(protector, now)
}

// NeedsEpoch reports whether r comes from a new key directory of a published province, for which
// the draft starts no epoch yet. The cluster of that directory starts empty, and fetches the
// province's revocations only if an epoch names their log. The CA key identifies a directory,
// because no command replaces it.
func (c *Coordinator) NeedsEpoch(r *province.Request) bool {
	published := c.published(r.Code)
	drafted := c.entry(r.Code)
	if published == nil || drafted == nil || drafted.Epoch > published.Epoch {
		return false
	}

	if drafted.InCompromisedEpoch() {
		return false // it is readmitted only with an epoch from the pinned head
	}

	if published.CAKey != nil {
		return !published.CAKey.Equal(r.CAKey)
	}

	ca, err := certs.Parse(published.CACertificate)
	return err != nil || !bytes.Equal(ca.RawSPKI, r.CAKey.Bytes())
}

// admissible applies the checks that go beyond the rules of the list. old is the current entry, or nil.
func admissible(r *province.Request, old *national.Province, t Terms) error {
	if _, _, known := identifier.ProvinceName(r.Code); !known {
		return trust.Refuse(trust.UnknownProvince, "%s is not a province of GB/T 2260", r.Code)
	}

	if err := admission.CheckDialable("the request of "+string(r.Code), r.Peers); err != nil {
		return err
	}

	if old == nil || t.Replacing {
		return nil
	}

	for what, keys := range map[string][2][]national.Key{
		"list": {old.ListKeys, r.ListKeys},
		"head": {old.HeadKeys, r.HeadKeys},
	} {
		if !province.SharesKey(keys[0], keys[1]) {
			return trust.Refuse(
				trust.WrongSuccession,
				"the request of %s keeps none of its %s keys, so their signatures would stop counting immediately; keep one until the new key has signed, or add --replace-keys",
				r.Code,
				what,
			)
		}
	}

	return nil
}

func entryOf(r *province.Request, old *national.Province, t Terms) national.Province {
	e := national.Province{
		Status:     national.Admitted,
		Since:      t.Since,
		History:    []national.Period{},
		Epoch:      1,
		Algorithms: []string{string(certs.SM2)},
		Types:      []string{"*"},
	}
	if old != nil {
		e = *old
	}

	e.Code = r.Code
	e.NameZH = r.NameZH
	e.NameEN = r.NameEN
	e.ListKeys = r.ListKeys
	e.ListThreshold = r.ListThreshold
	e.HeadKeys = r.HeadKeys
	e.Peers = r.Peers
	e.API = r.API
	if len(t.Types) > 0 {
		e.Types = t.Types
	}

	if len(t.Authorities) > 0 {
		e.Authorities = t.Authorities
	}

	if t.RSA != nil {
		e.Algorithms = slices.DeleteFunc(slices.Clone(e.Algorithms), func(a string) bool {
			return a == string(certs.RS256)
		})

		if *t.RSA {
			e.Algorithms = append(e.Algorithms, string(certs.RS256))
		}
	}

	return e
}

// caCertificate returns the certificate of the province's CA key: held, unless the key or the root
// has changed or it is due.
func (c *Coordinator) caCertificate(
	r *province.Request,
	held []byte,
	protector keyfile.Protector,
	since, now trust.Time,
) ([]byte, error) {
	ca, err := certs.Parse(held)
	if err == nil && bytes.Equal(ca.RawSPKI, r.CAKey.Bytes()) && ca.Issuer() == c.root.Subject() && !due(ca, now) {
		return held, nil
	}

	key, err := keyfile.LoadSM2(filepath.Join(c.dir, rootKey), protector)
	if err != nil {
		return nil, err
	}

	from := start(since, now)
	return certs.Issue(rand.Reader, certs.Template{
		CommonName:   r.NameZH + "证照签发机构认证中心",
		Organization: r.NameZH,
		IsCA:         true,
		PathLen:      0,
		NotBefore:    from,
		NotAfter:     from.Add(certs.MaxValidity),
	}, r.CAKey, c.root, key)
}
