package coordinator

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/federation"
	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/ceremony/province"
	"github.com/hutong-project/hutong/node/ceremony/signing"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/identifier"
	"github.com/hutong-project/hutong/trust/national"
)

// Terms are what a province is admitted to.
type Terms struct {
	Types       []string   // patterns of the types that it may grant; empty: every type, or what it has when it is replaced
	Authorities []string   // patterns of issuers outside the province that it may list; nil: none, or what it has when it is replaced
	Since       trust.Time // from when on it belongs; zero: now. Not used when it is replaced

	// Partner says that the request may be of a partner jurisdiction, whose anchors stand for themselves, and which
	// algorithms their keys may have; empty: a province of GB/T 2260, or what a partner has when it is replaced.
	Partner []string
	Host    *trust.Province // whose cluster signs its heads and serves its list; none: its own; nil: its own, or what it has

	// Replacing: no list key or head key that the province has needs to stay. Usually one must, so that what was signed
	// with it is good until the new key has signed; after a theft that is what must not be.
	Replacing bool
}

// An Admission is what Admit did.
type Admission struct {
	Entry           national.Province
	Digest          trust.Digest // of the request: what the province reads out when it is asked by another way
	Certificate     []byte       // DER of the province's CA certificate
	CertificateFile string
	Replaced        bool // the province stood in the draft before
}

// Admit puts the province of a request into the draft, or replaces its keys, peers and names there; its status,
// session and past stay. It issues the province's CA certificate under the national root; one that is there for the
// same key stays; a partner has none. Refused are: a code that GB/T 2260 does not have, unless it is a partner's
// (UnknownProvince), peers that nobody could dial (Malformed), a partner without types (Contradiction), and keys that
// share none with the present ones (WrongSuccession) unless they are being replaced.
func (c *Coordinator) Admit(request []byte, t Terms, passphrase []byte, now trust.Time) (*Admission, error) {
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
	a := &Admission{Digest: digest, CertificateFile: c.CertificateFile(r.Code)}
	old := c.entry(r.Code)
	a.Replaced = old != nil
	a.Entry = entryOf(r, old, t)
	draft := c.Draft.with(a.Entry)
	if _, err := c.next(draft, now, signing.DefaultDays); err != nil {
		return nil, err
	}
	if r.CAKey == nil {
		a.CertificateFile = ""
		return a, c.saveDraft(draft, now)
	}
	if a.Certificate, err = c.caCertificate(r, passphrase, min(now, t.Since)); err != nil {
		return nil, err
	}
	return a, c.saveDraft(draft, now)
}

// admissible asks of a request what no rule of the list asks.
func admissible(r *province.Request, old *national.Province, t Terms) error {
	_, _, known := identifier.ProvinceName(r.Code)
	switch partner := len(t.Partner) > 0 || old != nil && old.Anchoring == national.Pinned; {
	case !known && !r.Code.Partner():
		return trust.Refuse(trust.UnknownProvince, "%s is no province of GB/T 2260", r.Code)
	case !known && !partner:
		return trust.Refuse(trust.UnknownProvince, "%s is no province of GB/T 2260; a partner jurisdiction is admitted with the algorithms of its keys", r.Code)
	case known && len(t.Partner) > 0:
		return trust.Refuse(trust.Contradiction, "%s is a province of GB/T 2260 and no partner", r.Code)
	case known && r.CAKey == nil:
		return trust.Refuse(trust.Contradiction, "the request of %s names no CA key", r.Code)
	case partner && len(t.Types) == 0 && old == nil:
		return trust.Refuse(trust.Contradiction, "%s is a partner: name the credential types that it may grant", r.Code)
	}
	if err := federation.CheckDialable("the request of "+string(r.Code), r.Peers); err != nil {
		return err
	}
	if old == nil || t.Replacing {
		return nil
	}
	for what, keys := range map[string][2][]national.Key{"list": {old.ListKeys, r.ListKeys}, "head": {old.HeadKeys, r.HeadKeys}} {
		if !province.SharesKey(keys[0], keys[1]) {
			return trust.Refuse(trust.WrongSuccession, "the request of %s keeps none of its %s keys: what they signed would count no longer at once; keep one until the new one has signed, or say that they are replaced", r.Code, what)
		}
	}
	return nil
}

func entryOf(r *province.Request, old *national.Province, t Terms) national.Province {
	e := national.Province{
		Status: national.Admitted, Since: t.Since, History: []national.Period{}, Session: 1,
		Anchoring: national.Chained, Algorithms: []string{string(certs.SM2)}, Types: []string{"*"},
	}
	if old != nil {
		e = *old
	}
	e.Code, e.NameZH, e.NameEN = r.Code, r.NameZH, r.NameEN
	e.ListKeys, e.ListThreshold, e.HeadKeys, e.Peers = r.ListKeys, r.ListThreshold, r.HeadKeys, r.Peers
	if len(t.Types) > 0 {
		e.Types = t.Types
	}
	if len(t.Authorities) > 0 {
		e.Authorities = t.Authorities
	}
	if len(t.Partner) > 0 {
		e.Anchoring, e.Algorithms = national.Pinned, t.Partner
	}
	if t.Host != nil {
		e.Host = *t.Host
	}
	return e
}

// caCertificate returns the certificate of the province's CA key, which it issues unless there is one.
func (c *Coordinator) caCertificate(r *province.Request, passphrase []byte, from trust.Time) ([]byte, error) {
	path := c.CertificateFile(r.Code)
	if keydir.Exists(path) {
		held, err := keydir.Parse(path, certs.ParsePEM)
		if err != nil {
			return nil, err
		}
		if bytes.Equal(held[0].RawSPKI, r.CAKey.Bytes()) {
			return held[0].Raw, nil
		}
		// Another key: the old certificate stays beside, lists of the past need it.
		aside := filepath.Join(c.dir, "certificates", fmt.Sprintf("%s-ca.%s.pem", r.Code, held[0].SerialText))
		if err := os.Rename(path, aside); err != nil {
			return nil, err
		}
	}
	key, err := keyfile.LoadSM2(filepath.Join(c.dir, rootKey), passphrase)
	if err != nil {
		return nil, err
	}
	der, err := certs.Issue(rand.Reader, certs.Template{
		CommonName: r.NameZH + "证照签发机构认证中心", Organization: r.NameZH, CA: true, PathLen: 0,
		NotBefore: from.Add(-backdating), NotAfter: from.Add(caYears * year),
	}, r.CAKey, c.root, key)
	if err != nil {
		return nil, err
	}
	return der, keydir.WriteCertificate(path, der)
}
