package dryrun

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A supposition is a registry in which one trust list is in force and fresh, the lists of other
// provinces are empty, and no status has ever changed. It is safe for concurrent use.
type supposition struct {
	view *registry.View
	list *list.Evaluated
	now  trust.Time
}

func suppose(n *national.Document, d *list.Document, now trust.Time) *supposition {
	fresh := *n
	fresh.NextUpdate = now
	s := &supposition{now: now}
	provinces := map[trust.Province]*registry.Province{}
	for i := range fresh.Provinces {
		entry := &fresh.Provinces[i]
		own := list.Document{List: list.List{Province: entry.Code}}
		if entry.Code == d.Province {
			own = *d
		}

		own.NextUpdate = now
		own.Anchors = slices.Clone(own.Anchors)
		for i := range own.Anchors { // issuer heartbeats and CRLs are supposed to arrive
			own.Anchors[i].StatusCoverage.Interval = 0
			own.Anchors[i].CRLs = nil
		}

		evaluated := list.Evaluate(&own, entry, fresh.Roots)
		if entry.Code == d.Province {
			s.list = evaluated
		}

		provinces[entry.Code] = &registry.Province{
			Code:  entry.Code,
			Entry: entry,
			List:  evaluated.ToIndexed(),
			Head:  &head.Document{Head: head.Head{Province: entry.Code, Epoch: entry.Epoch, Issued: now}},
		}
	}

	s.view = registry.NewView(registry.View{National: &fresh, Provinces: provinces})
	return s
}

// noEvents is the status log of a supposition.
type noEvents struct{}

func (noEvents) Events(trust.Province, string, statuslog.Kind, trust.Subject) ([]statuslog.Entry, error) {
	return nil, nil
}

// A finding is what may be told of a verdict under a supposition.
type finding struct {
	outcome   Outcome
	reasons   []verdict.Reason // those against the sample, worst first, without details
	anchor    string           // of the issuer, if the signature identified it
	authority string           // that of the anchor, or else the well-formed code that the sample claims
	kind      string           // the credential type, if the signature verified
	format    string
	issued    trust.Time
	helpers   []*certs.Certificate // of its seal makers, time stampers and further signers
}

// withoutList is the finding for every credential of a province that has no list in force.
var withoutList = finding{outcome: Indeterminate, reasons: []verdict.Reason{verdict.TrustListUnavailable.Reason()}}

func unread(err error) finding {
	return finding{
		outcome: Unread,
		reasons: []verdict.Reason{verdict.JudgeReadError(nil, err, verdict.Input{}).Reasons[0].Finding.Reason()},
	}
}

// judge parses the sample anew for each list, so that it spends one budget, as on a node.
func (s *supposition) judge(ctx context.Context, file, content string) (f finding) {
	in := verdict.Input{Now: s.now, Budget: budget.New(verdict.MaxWork, ctx.Done())}
	c, err := formats.ReadAs(content, strings.TrimPrefix(filepath.Ext(file), "."), in.Budget)
	if err != nil {
		return unread(err)
	}

	if c.SealedDocument != nil {
		c.SealedDocument = watchedSeals{c.SealedDocument, &f.helpers}
	}

	v := verdict.Judge(s.view, noEvents{}, c, in)
	f.format = c.Format
	f.issued = c.IssuedAt
	if v.Issuer != nil {
		f.anchor = v.Issuer.Anchor
		f.authority = v.Issuer.Authority
		f.kind = c.Type
	} else if _, err := identifier.ParseUSCC(c.Authority); err == nil {
		f.authority = c.Authority
	}

	if v.Issuer == nil && s.foreign(c) {
		f.outcome = Foreign
		return f
	}

	unknowable := false
	for _, r := range v.Reasons {
		r = r.Finding.Reason()
		switch {
		case r.Finding == verdict.LaterSignature && v.HasFinding(verdict.ChangedAfterSealing):
			f.reasons = append(f.reasons, r)
		case r.Outcome == verdict.Passed || slices.Contains(f.reasons, r):
		case s.lacksData(r.Finding):
			unknowable = true
		default:
			f.reasons = append(f.reasons, r)
		}
	}

	switch {
	case v.Result == verdict.Invalid:
		f.outcome = Fails
	case v.Result == verdict.NotRead:
		f.outcome = Unread
	case v.Result == verdict.Valid || (unknowable && len(f.reasons) == 0):
		f.outcome = Passes
	default:
		f.outcome = Indeterminate
	}

	return f
}

// lacksData reports whether a reason says only that the dry run lacks what a node has.
func (s *supposition) lacksData(f verdict.Finding) bool {
	return f == verdict.FileStatusNotStated || (f == verdict.SubjectKeyMissing && len(s.list.SubjectKeyDigests()) > 0)
}

// foreign reports whether a credential claims to be of another member of the federation.
func (s *supposition) foreign(c *credential.Credential) bool {
	home := c.Province
	if home == "" {
		home, _ = identifier.HomeProvince(c.Authority)
	}

	return home != s.list.Province && s.view.Provinces[home] != nil
}

// watchedSeals records the certificates that a list vouches for while a document's seals are
// checked. A verdict names only its issuer.
type watchedSeals struct {
	credential.SealedDocument
	seen *[]*certs.Certificate
}

func (w watchedSeals) WithLaterSignature(c *credential.Credential, i int) *credential.Credential {
	next := w.SealedDocument.WithLaterSignature(c, i)
	if next != nil {
		*w.seen = append(*w.seen, c.Signer, next.Signer)
		next.SealedDocument = watchedSeals{next.SealedDocument, w.seen}
	}

	return next
}

func (w watchedSeals) CheckSeals(t credential.SealTrust) []credential.SealFinding {
	if t.KeyStatus == nil { // no anchor covers the issuer
		return w.SealedDocument.CheckSeals(t)
	}

	standing := t.KeyStatus
	stamper := t.FindTimestamper
	t.KeyStatus = func(k credential.KeyUse) (credential.KeyStatus, string) {
		*w.seen = append(*w.seen, k.Certificate)
		return standing(k)
	}

	t.FindTimestamper = func(at trust.Time, named func(*certs.Certificate) bool) *certs.Certificate {
		c := stamper(at, named)
		if c != nil {
			*w.seen = append(*w.seen, c)
		}

		return c
	}

	return w.SealedDocument.CheckSeals(t)
}

// exercise adds the anchors that took part in the findings: issuers, helpers, and the CAs above them.
func (s *supposition) exercise(used map[string]bool, findings []finding) {
	helpers := map[trust.Digest]*certs.Certificate{}
	above := map[trust.Digest]bool{}
	for _, f := range findings {
		used[f.anchor] = true
		for _, c := range f.helpers {
			helpers[c.Digest()] = c
		}
	}

	for _, a := range s.list.Anchors {
		for _, c := range helpers {
			used[a.ID] = used[a.ID] || a.Covers(c)
		}

		if used[a.ID] {
			for _, c := range a.Path[1:] {
				above[c.Digest()] = true
			}
		}
	}

	for _, a := range s.list.Anchors {
		// a CA with subjects needs a sample of its own
		used[a.ID] = used[a.ID] || (above[a.Certificate.Digest()] && len(a.Subjects) == 0)
	}
}
