package province

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

const (
	// certificateYears is the lifetime of an authority's certificate. Credentials outlive it,
	// because their time of issue decides.
	certificateYears = 5
	year             = 365 * 24 * time.Hour

	// backdating starts a certificate's validity early, for signers whose clock is behind.
	backdating = time.Hour
)

// An AnchorGrant lists the permissions of an authority.
type AnchorGrant struct {
	Types    []string          // credential types, at least one for an issuer or a copy maker
	Roles    []list.Role       // empty: issuer
	Formats  []string          // empty: HT1
	Signer   list.SignerKind   // empty: self
	Coverage list.CoverageKind // empty: log
	Interval uint32            // heartbeat interval in seconds; 0: none
	Since    trust.Time        // zero: now
	Force    bool              // list the anchor even if nodes will reject it
}

// rolesOrIssuer returns the sorted roles, or RoleIssuer if there are none.
func rolesOrIssuer(roles []list.Role) []list.Role {
	if len(roles) == 0 {
		return []list.Role{list.RoleIssuer}
	}

	return slices.Compact(slices.Sorted(slices.Values(roles)))
}

// OnlyBareFiles reports whether the anchor can issue nothing but sealed files without an
// identifier, which need no type.
func (g AnchorGrant) OnlyBareFiles() bool {
	other := func(format string) bool {
		return !strings.EqualFold(format, pdf.Format) && (!strings.EqualFold(format, ofd.Format) || len(g.Types) > 0)
	}

	return len(g.Formats) > 0 && !slices.ContainsFunc(g.Formats, other) && !slices.Contains(g.Roles, list.RoleCopyMaker)
}

func (g AnchorGrant) needsTypes() bool {
	return !g.OnlyBareFiles() &&
		slices.ContainsFunc(rolesOrIssuer(g.Roles), func(r list.Role) bool {
			return r == list.RoleIssuer || r == list.RoleCopyMaker
		})
}

// limitCopyMaker gives a copy maker the one format of copies, and removes its say in statuses: its
// keys lie in a store.
func limitCopyMaker(a *list.Anchor) {
	if a.HasRole(list.RoleCopyMaker) {
		a.Formats = []string{ofd.Format}
		a.StatusKeys = nil
		a.StatusSigner = list.SignerSelf
		a.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	}
}

// AddAnchor certifies the credential key in an authority's request and adds an anchor for it to the
// draft. It also adds the province's CA if that is missing. Unless Force is set, a type that the
// national list does not grant is rejected with OverClaim.
func (l *TrustList) AddAnchor(
	request []byte,
	g AnchorGrant,
	protector keyfile.Protector,
	now trust.Time,
) (*list.Anchor, error) {
	r, _, err := authority.ReadRequest(request)
	if err != nil {
		return nil, err
	}

	if err := l.mayAdd(r, g); err != nil {
		return nil, err
	}

	if g.Formats, err = formatNames(g.Formats); err != nil {
		return nil, err
	}

	if err := l.enrollment.National.CheckNotRevoked([]*certs.Certificate{l.enrollment.ca}, now); err != nil {
		return nil, err
	}

	since := cmp.Or(g.Since, now)
	der, err := l.enrollment.issueCertificate(r, g.Roles, protector, min(now, since), now)
	if err != nil {
		return nil, err
	}

	a := list.Anchor{
		ID:              r.ID,
		Name:            r.Name,
		Authority:       r.Authority,
		Roles:           rolesOrIssuer(g.Roles),
		Certificate:     der,
		CredentialTypes: slices.Clone(g.Types),
		Formats:         g.Formats,
		Status:          list.Granted,
		Since:           since,
		StatusSigner:    list.SignerSelf,
		StatusCoverage:  list.Coverage{Kind: list.CoverageLog, Since: since},
	}
	if len(a.Formats) == 0 {
		a.Formats = []string{"HT1"}
	}

	if g.Coverage == list.CoverageNone {
		a.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	}

	a.StatusCoverage.Interval = g.Interval
	if g.Signer == list.SignerOperator {
		a.StatusSigner = list.SignerOperator
	} else {
		a.StatusKeys = []list.StatusKey{{Key: r.StatusKey}}
	}

	limitCopyMaker(&a)
	draft := l.Draft.clone()
	l.addCA(&draft, since)
	draft.insert(a)
	if err := l.saveDraft(draft, now); err != nil {
		return nil, err
	}

	return &a, keydir.WriteCertificate(filepath.Join(l.dir, "certificates", r.ID+".pem"), der)
}

func (l *TrustList) mayAdd(r *authority.Request, g AnchorGrant) error {
	switch err := l.checkGrantable(); {
	case err != nil:
		return err
	case l.enrollment.ca == nil:
		return errNoCA
	case slices.Contains(g.Roles, list.RoleCA):
		return errors.New("adding an anchor: a CA has its certificate already; import that file instead of the request")
	case r.Province != l.enrollment.Request.Code:
		return trust.Refuse(
			trust.ForeignProvince,
			"the request is for province %s, but the key directory belongs to %s",
			r.Province, l.enrollment.Request.Code,
		)
	case l.Draft.find(r.ID) != nil:
		return fmt.Errorf(
			"adding an anchor: id %s is in use; a renewed certificate is a new anchor, so request another id",
			r.ID,
		)
	case len(g.Types) == 0 && g.needsTypes():
		return errors.New("adding an anchor: no credential type; name at least one with --type")
	case g.Signer != "" && g.Signer != list.SignerSelf && g.Signer != list.SignerOperator:
		return fmt.Errorf("adding an anchor: signer %.20q, want %s or %s",
			g.Signer, list.SignerSelf, list.SignerOperator)
	case g.Coverage != "" && g.Coverage != list.CoverageLog && g.Coverage != list.CoverageNone:
		return fmt.Errorf("adding an anchor: coverage %.20q, want %s or %s",
			g.Coverage, list.CoverageLog, list.CoverageNone)
	}

	return l.enrollment.checkTypes(g.Types, g.Force)
}

// addCA adds the province's CA certificate to the draft, once.
func (l *TrustList) addCA(d *Draft, since trust.Time) {
	if slices.ContainsFunc(d.Anchors, func(a list.Anchor) bool {
		return bytes.Equal(a.Certificate, l.enrollment.ca.Raw)
	}) {
		return
	}

	id := string(l.enrollment.Request.Code) + "-ca"
	for n := 2; d.find(id) != nil; n++ { // a renewed CA certificate: the old one stays
		id = fmt.Sprintf("%s-ca-%d", l.enrollment.Request.Code, n)
	}

	d.insert(list.Anchor{
		ID:             id,
		Name:           l.enrollment.Request.NameZH + "证照签发机构认证中心",
		Authority:      l.enrollment.Request.Authority,
		Roles:          []list.Role{list.RoleCA},
		Certificate:    l.enrollment.ca.Raw,
		Status:         list.Granted,
		Since:          since,
		StatusSigner:   list.SignerSelf,
		StatusCoverage: list.Coverage{Kind: list.CoverageNone},
	})
}

// An AnchorChange is a new status for an anchor.
type AnchorChange struct {
	Status           list.Status
	Reason           string
	Since            trust.Time // zero: now
	CompromisedSince trust.Time // zero: unchanged
	LastTrustedIndex uint64     // with CompromisedSince: the last trusted log position
}

// ChangeAnchor sets an anchor's status in the draft and appends the old status to its history.
// Anchors are never removed, so credentials issued earlier keep their verdicts.
func (l *TrustList) ChangeAnchor(id string, c AnchorChange, now trust.Time) (*list.Anchor, error) {
	draft := l.Draft.clone()
	a := draft.find(id)
	switch {
	case a == nil:
		return nil, fmt.Errorf("changing an anchor: unknown id %.70q; the draft has %s",
			id, strings.Join(draft.ids(), " "))
	case a.Status == c.Status && c.CompromisedSince.IsZero():
		return nil, fmt.Errorf("changing anchor %s: it is already %s, since %s", id, a.Status, a.Since)
	}

	if a.HasRole(list.RoleCA) && c.Status != list.Granted {
		if err := l.checkUnneeded(a, now); err != nil {
			return nil, err
		}
	}

	if a.Status != c.Status {
		since := cmp.Or(c.Since, max(now, a.Since+1)) // two changes within one second
		if since <= a.Since {
			return nil, fmt.Errorf("changing anchor %s: %s is not after %s, when it became %s",
				id, since, a.Since, a.Status)
		}

		a.History = append(a.History, list.Period{Status: a.Status, Since: a.Since, Reason: a.Reason})
		a.Status = c.Status
		a.Since = since
		a.Reason = c.Reason
	}

	if !c.CompromisedSince.IsZero() {
		a.CompromisedSince = c.CompromisedSince
		a.LastTrustedIndex = &c.LastTrustedIndex
	}

	return a, l.saveDraft(draft, now)
}

// SameKey returns the ids of the other anchors in the draft whose certificates have the key of a's.
// Its theft applies to them too.
func (d *Draft) SameKey(a *list.Anchor) (ids []string) {
	own, err := certs.Parse(a.Certificate)
	if err != nil {
		return nil
	}

	for i := range d.Anchors {
		other := &d.Anchors[i]
		c, err := certs.Parse(other.Certificate)
		if err == nil && other.ID != a.ID && c.CanonicalKeyID() == own.CanonicalKeyID() {
			ids = append(ids, other.ID)
		}
	}

	return ids
}

// stolenKeys maps the id of each anchor without a record of theft to the id of a compromised anchor
// that has the same key.
func (d Draft) stolenKeys() map[string]string {
	shared := map[string]string{}
	for i := range d.Anchors {
		if a := &d.Anchors[i]; !a.CompromisedSince.IsZero() {
			for _, id := range d.SameKey(a) {
				if d.find(id).CompromisedSince.IsZero() {
					shared[id] = a.ID
				}
			}
		}
	}

	return shared
}
