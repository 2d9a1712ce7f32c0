package bench

import (
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/identifier"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/sm2sig"
	"github.com/hutong-project/hutong/trust/sm3"
)

// ownProvince is the one whose node is measured.
const ownProvince trust.Province = "310000"

// A country is a national list, and what the provinces that it names signed: each a trust list and a head over an empty log.
type country struct {
	national []byte
	pin      trust.Digest
	own      *sm2sig.PrivateKey // head key of ownProvince
	updates  []registry.Update

	now     trust.Time
	anchors []list.Anchor // the same certificates for all; the authorities are each province's own
}

// newCountry makes so many other provinces with so many anchors each.
func newCountry(provinces, anchors int) (*country, error) {
	c := &country{now: now()}
	root, err := c.certify(anchors)
	if err != nil {
		return nil, err
	}
	coordinator, err := sm2sig.Generate(nil)
	if err != nil {
		return nil, err
	}
	l := &national.List{
		Version: national.FormatVersion, Sequence: 1, Issued: c.now, NextUpdate: c.now.Add(24 * time.Hour), Operator: "bench", Threshold: 1,
		Roots: [][]byte{root}, Policy: national.DefaultPolicy(),
	}
	key, err := national.NewKey(coordinator, national.RoleNational, "")
	if err != nil {
		return nil, err
	}
	l.Keys = []national.Key{key}
	codes := slices.DeleteFunc(identifier.Provinces(), func(p trust.Province) bool { return p == ownProvince })[:provinces]
	codes = append(codes, ownProvince)
	slices.Sort(codes)
	keys := map[trust.Province][2]*sm2sig.PrivateKey{}
	for _, code := range codes {
		entry, signers, err := c.admit(code)
		if err != nil {
			return nil, err
		}
		l.Provinces, keys[code] = append(l.Provinces, entry), signers
	}
	if c.national, err = l.Sign(coordinator); err != nil {
		return nil, err
	}
	doc, err := national.Read(c.national)
	if err != nil {
		return nil, err
	}
	c.pin, c.own = doc.Digest, keys[ownProvince][1]
	for _, code := range codes {
		if code == ownProvince {
			continue
		}
		u, err := c.sign(doc, code, keys[code])
		if err != nil {
			return nil, err
		}
		c.updates = append(c.updates, u)
	}
	return c, nil
}

// certify makes the anchors' certificates under one CA, which is the first of them, and returns that CA's root.
func (c *country) certify(anchors int) ([]byte, error) {
	template := certs.Template{CommonName: "bench root", CA: true, PathLen: -1, NotBefore: c.now - 1, NotAfter: c.now.Add(1000 * time.Hour)}
	rootKey, err := sm2sig.Generate(nil)
	if err != nil {
		return nil, err
	}
	root, err := certs.SelfSigned(rand.Reader, template, rootKey)
	if err != nil {
		return nil, err
	}
	issuer, issuerKey := root, rootKey
	for i := range anchors {
		above, err := certs.Parse(issuer)
		if err != nil {
			return nil, err
		}
		key, err := sm2sig.Generate(nil)
		if err != nil {
			return nil, err
		}
		status, err := sm2sig.Generate(nil)
		if err != nil {
			return nil, err
		}
		template.CommonName, template.CA = fmt.Sprintf("bench %d", i), i == 0
		certificate, err := certs.Issue(rand.Reader, template, key.Public(), above, issuerKey)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			issuer, issuerKey = certificate, key
		}
		c.anchors = append(c.anchors, list.Anchor{
			ID: fmt.Sprintf("anchor-%06d", i), Name: "示例签发机构", Roles: []list.Role{list.RoleIssuer}, Certificate: certificate,
			CredentialTypes: []string{titleType}, Formats: []string{"HT1"}, Status: list.Granted, Since: c.now - 1,
			StatusKeys: []list.StatusKey{{Key: status.Public()}}, StatusSigner: list.SignerSelf, StatusCoverage: list.Coverage{Kind: list.CoverageNone},
		})
	}
	return root, nil
}

// admit returns a province's entry with the keys that sign its lists and its heads.
func (c *country) admit(code trust.Province) (entry national.Province, signers [2]*sm2sig.PrivateKey, err error) {
	entry = national.Province{
		Code: code, NameZH: "省", NameEN: "province", Status: national.Admitted, Since: c.now - 1, ListThreshold: 1, Session: 1,
		Anchoring: national.Chained, Algorithms: []string{string(certs.SM2)}, Types: []string{"*"},
	}
	for i, role := range []national.Role{national.RoleList, national.RoleHead} {
		if signers[i], err = sm2sig.Generate(nil); err != nil {
			return entry, signers, err
		}
		key, err := national.NewKey(signers[i], role, code)
		if err != nil {
			return entry, signers, err
		}
		if role == national.RoleList {
			entry.ListKeys = []national.Key{key}
		} else {
			entry.HeadKeys = []national.Key{key}
		}
	}
	return entry, signers, nil
}

// sign returns what a province published.
func (c *country) sign(n *national.Document, code trust.Province, signers [2]*sm2sig.PrivateKey) (registry.Update, error) {
	l := &list.List{
		Version: list.FormatVersion, Province: code, Session: 1, Number: 1, Issued: c.now, NextUpdate: c.now.Add(24 * time.Hour),
		Anchors: slices.Clone(c.anchors),
	}
	for i := range l.Anchors {
		authority, err := identifier.MakeUSCC("11", string(code), fmt.Sprintf("%08d", i))
		if err != nil {
			return registry.Update{}, err
		}
		l.Anchors[i].Authority = string(authority)
	}
	raw, err := l.Sign(signers[0])
	if err != nil {
		return registry.Update{}, err
	}
	doc, err := list.Read(raw)
	if err != nil {
		return registry.Update{}, err
	}
	h := head.Head{
		Version: head.FormatVersion, Province: code, Session: 1, Sequence: 1, Issued: c.now, TrustList: head.ListRef{Number: 1, Digest: doc.Digest},
		Log: national.LogState{Root: sm3.Sum()}, NationalList: head.NationalRef{Sequence: 1, Digest: n.Digest},
	}
	signed, err := h.Sign(signers[1])
	return registry.Update{Province: code, Head: signed, List: raw}, err
}
