package trusttest

import (
	"crypto/rand"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An AuthorityConfig describes an issuing authority.
type AuthorityConfig struct {
	ID       string   // anchor ID
	Code     string   // 统一社会信用代码; generated if empty
	Types    []string // credential types that it may issue
	Operated bool     // the cluster's operator key signs its status batches
}

// An Authority signs credentials and status batches.
type Authority struct {
	AuthorityConfig
	Province       trust.Province
	Key, StatusKey *sm2sig.PrivateKey // Key signs credentials, and StatusKey signs batches
	Certificate    *certs.Certificate // certifies Key
	Number         uint64             // the number of the latest batch
	Token          string             // access token, set by the code that configures the nodes

	world *World
}

// AddAuthority creates an authority, certifies it with p.CA, and appends its anchor to NewAnchors.
func (p *Province) AddAuthority(cfg AuthorityConfig) *Authority {
	if cfg.Code == "" {
		cfg.Code = AuthorityCode(p.Code, len(p.Authorities)+1)
	}

	authority := &Authority{
		AuthorityConfig: cfg,
		Province:        p.Code,
		Key:             p.key(cfg.ID + " certificate"),
		StatusKey:       p.key(cfg.ID),
		world:           p.world,
	}
	authority.Certificate = p.CA.Certify(
		certs.Template{CommonName: cfg.ID, OrganizationCode: cfg.Code},
		authority.Key.Public(),
	)
	anchor := Anchor(cfg.ID, cfg.Code, authority.Certificate)
	anchor.CredentialTypes = cfg.Types
	if cfg.Operated {
		anchor.StatusSigner = list.SignerOperator
	} else {
		anchor.StatusKeys = []list.StatusKey{{Key: authority.StatusKey.Public()}}
	}

	p.Authorities = append(p.Authorities, authority)
	p.NewAnchors = append(p.NewAnchors, anchor)
	return authority
}

// AuthorityCode returns the n-th made-up 统一社会信用代码 of a province.
func AuthorityCode(province trust.Province, n int) string {
	return string(Must(identifier.MakeUSCC("11", string(province), fmt.Sprintf("%08d", n))))
}

// BareAnchor returns an issuer anchor that has been granted since 2000. It has no credential types,
// formats or status coverage.
func BareAnchor(id string, certificate []byte) list.Anchor {
	return list.Anchor{
		ID:             id,
		Name:           "示例签发机构",
		Authority:      id,
		Roles:          []list.Role{list.RoleIssuer},
		Certificate:    certificate,
		Status:         list.Granted,
		Since:          trust.TimeOf(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)),
		StatusSigner:   list.SignerSelf,
		StatusCoverage: list.Coverage{Kind: list.CoverageNone},
	}
}

// Anchor returns an issuer anchor for HT1 codes, without credential types. Its grant and its status
// log coverage start with the certificate.
func Anchor(id, authority string, c *certs.Certificate) list.Anchor {
	a := BareAnchor(id, c.Raw)
	a.Authority = authority
	a.Formats = []string{qrcode.FormatHT1}
	a.Since = c.NotBefore
	a.StatusCoverage = list.Coverage{Kind: list.CoverageLog, Since: c.NotBefore}
	return a
}

// A Handle is a credential's status handle.
type Handle = [qrcode.HandleSize]byte

// Claims returns the claims of a new credential of the authority's first type. It was issued an
// hour ago and expires in a year.
func (a *Authority) Claims() qrcode.Claims {
	now := a.world.Now()
	claims := qrcode.Claims{
		Province:  a.Province,
		Anchor:    a.ID,
		Type:      a.Types[0],
		Authority: a.Code,
		IssuedAt:  now.Add(-time.Hour),
		ExpiresAt: now + 365*Day,
		Fields: []credential.Claim{
			{Name: "姓名", Value: "张三"},
			{Name: "证照号码", Value: "310***********0011"},
			{Name: "住址", Value: "上海市黄浦区"},
		},
	}
	Must(rand.Read(claims.Handle[:]))
	return claims
}

// Encode signs c and returns the text of the HT1 code.
func (a *Authority) Encode(c qrcode.Claims) string { return Must(qrcode.Encode(c, a.Key, nil)) }

// Issue returns the text and handle of a new credential.
func (a *Authority) Issue() (string, Handle) {
	c := a.Claims()
	return a.Encode(c), c.Handle
}

// Event returns a status change of a credential, effective at the current system time.
func Event(h Handle, status statuslog.Status) statuslog.Event {
	return statuslog.Event{
		Kind:      statuslog.KindCredential,
		Subject:   statuslog.HandleSubject(h[:]),
		Status:    status,
		Effective: trust.TimeOf(time.Now()),
	}
}

// DraftBatch returns an unsigned batch.
func (a *Authority) DraftBatch(number uint64, events ...statuslog.Event) *statuslog.Batch {
	return &statuslog.Batch{
		Province:  a.Province,
		Authority: a.Code,
		Number:    number,
		Time:      a.world.Now(),
		Events:    events,
	}
}

// SignBatch signs a batch with the given number.
func (a *Authority) SignBatch(number uint64, events ...statuslog.Event) []byte {
	return Must(a.DraftBatch(number, events...).Sign(a.StatusKey))
}

// NextBatch increments Number and signs a batch with it. The caller must push the batches in order.
func (a *Authority) NextBatch(events ...statuslog.Event) []byte {
	a.Number++
	return a.SignBatch(a.Number, events...)
}
