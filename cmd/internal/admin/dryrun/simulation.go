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
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A simulation is a registry in which one trust list is in force and fresh, the lists of other
// provinces are empty, and every licence is listed and in force. It is safe for concurrent use.
type simulation struct {
	view      *registry.View
	trustList *list.Evaluated
	now       trust.Time
}

func newSimulation(cfg Config, trustList *list.Document) *simulation {
	now := cfg.Now
	freshNationalList := *cfg.NationalList
	freshNationalList.NextUpdate = now
	s := &simulation{now: now}
	provinces := map[trust.Province]*registry.Province{}
	for i := range freshNationalList.Provinces {
		entry := &freshNationalList.Provinces[i]
		provinceList := list.Document{List: list.List{Province: entry.Code}}
		if entry.Code == trustList.Province {
			provinceList = *trustList
		}

		provinceList.NextUpdate = now
		provinceList.Anchors = slices.Clone(provinceList.Anchors)
		for i := range provinceList.Anchors { // assume that listings, issuer heartbeats and CRLs arrive
			provinceList.Anchors[i].StatusCoverage.PositiveSince = 0
			provinceList.Anchors[i].StatusCoverage.Interval = 0
			provinceList.Anchors[i].CRLs = nil
		}

		evaluatedList := cfg.Evaluator.Evaluate(&provinceList, entry, freshNationalList.Roots)
		if entry.Code == trustList.Province {
			s.trustList = evaluatedList
		}

		provinces[entry.Code] = &registry.Province{
			Code:  entry.Code,
			Entry: entry,
			List:  evaluatedList.ToIndexed(),
			Head:  &head.Document{Head: head.Head{Province: entry.Code, Epoch: entry.Epoch, Issued: now}},
		}
	}

	s.view = registry.NewView(registry.View{National: &freshNationalList, Provinces: provinces})
	return s
}

// emptyStatusLog is the status log of a simulation.
type emptyStatusLog struct{}

func (emptyStatusLog) Events(trust.Province, string, statuslog.Kind, trust.Subject) ([]statuslog.Entry, error) {
	return nil, nil
}

// A sampleResult is the part of a simulated verdict that may be reported.
type sampleResult struct {
	outcome         Outcome
	reasons         []verdict.Reason // why the sample does not pass, worst first, without details
	anchorID        string           // the issuer's anchor, if the signature identified it
	authority       string           // the anchor's authority, or else the well-formed code that the sample claims
	credentialType  string           // set only if the signature verified
	format          string
	issuedAt        trust.Time
	supportingCerts []*certs.Certificate // seal makers, timestamping services and additional signers
}

// noListResult is the result for every credential of a province that has no list in force.
var noListResult = sampleResult{
	outcome: Indeterminate,
	reasons: []verdict.Reason{verdict.TrustListUnavailable.Reason()},
}

func unreadResult(err error) sampleResult {
	return sampleResult{
		outcome: Unread,
		reasons: []verdict.Reason{verdict.JudgeReadError(nil, err, verdict.Input{}).Reasons[0].Finding.Reason()},
	}
}

// judge returns the result for one sample. The sample is parsed again for each list, so that
// parsing and judging share one budget, as they do on a node.
func (s *simulation) judge(ctx context.Context, file, content string) (result sampleResult) {
	input := verdict.Input{Now: s.now, Budget: budget.New(verdict.MaxWork, ctx.Done())}
	cred, err := formats.ReadAs(content, strings.TrimPrefix(filepath.Ext(file), "."), input.Budget)
	if err != nil {
		return unreadResult(err)
	}

	if cred.SealedDocument != nil {
		cred.SealedDocument = sealCertRecorder{cred.SealedDocument, &result.supportingCerts}
	}

	v := verdict.Judge(s.view, emptyStatusLog{}, cred, input)
	result.format = cred.Format
	result.issuedAt = cred.IssuedAt
	if v.Issuer != nil {
		result.anchorID = v.Issuer.Anchor
		result.authority = v.Issuer.Authority
		result.credentialType = cred.Type
	} else if _, err := identifier.ParseUSCC(cred.Authority); err == nil {
		result.authority = cred.Authority
	}

	if v.Issuer == nil && s.isFromOtherProvince(cred) {
		result.outcome = OtherProvince
		return result
	}

	needsNodeData := false
	for _, r := range v.Reasons {
		r = r.Finding.Reason()
		switch {
		case r.Finding == verdict.LaterSignature && v.HasFinding(verdict.ChangedAfterSealing):
			result.reasons = append(result.reasons, r)
		case r.Outcome == verdict.Passed || slices.Contains(result.reasons, r):
		case s.isMissingNodeData(r.Finding):
			needsNodeData = true
		default:
			result.reasons = append(result.reasons, r)
		}
	}

	switch {
	case v.Result == verdict.Invalid:
		result.outcome = Fails
	case v.Result == verdict.NotRead:
		result.outcome = Unread
	case v.Result == verdict.Valid || (needsNodeData && len(result.reasons) == 0):
		result.outcome = Passes
	default:
		result.outcome = Indeterminate
	}

	return result
}

// isMissingNodeData reports whether a finding arises only because the dry run is missing data that
// a node has.
func (s *simulation) isMissingNodeData(f verdict.Finding) bool {
	return f == verdict.FileStatusNotStated ||
		(f == verdict.SubjectKeyMissing && len(s.trustList.SubjectKeyDigests()) > 0)
}

// isFromOtherProvince reports whether a credential claims to come from another member of the
// federation.
func (s *simulation) isFromOtherProvince(c *credential.Credential) bool {
	home := c.Province
	if home == "" {
		home, _ = identifier.HomeProvince(c.Authority)
	}

	return home != s.trustList.Province && s.view.Provinces[home] != nil
}

// sealCertRecorder records the certificates that a list vouches for while a document's seals are
// checked. This is needed because a verdict names only the issuer.
type sealCertRecorder struct {
	credential.SealedDocument
	certificates *[]*certs.Certificate
}

func (r sealCertRecorder) WithLaterSignature(c *credential.Credential, i int) *credential.Credential {
	next := r.SealedDocument.WithLaterSignature(c, i)
	if next != nil {
		*r.certificates = append(*r.certificates, c.Signer, next.Signer)
		next.SealedDocument = sealCertRecorder{next.SealedDocument, r.certificates}
	}

	return next
}

func (r sealCertRecorder) CheckSeals(t credential.SealTrust) []credential.SealFinding {
	if t.FindTimestamper == nil { // the signer is unlisted, so no anchor is consulted
		return r.SealedDocument.CheckSeals(t)
	}

	keyStatus := t.JudgeKey
	findTimestamper := t.FindTimestamper
	t.JudgeKey = func(k credential.KeyUse) (credential.KeyStatus, string) {
		*r.certificates = append(*r.certificates, k.Certificate)
		return keyStatus(k)
	}

	t.FindTimestamper = func(stampedAt trust.Time, matches func(*certs.Certificate) bool) *certs.Certificate {
		c := findTimestamper(stampedAt, matches)
		if c != nil {
			*r.certificates = append(*r.certificates, c)
		}

		return c
	}

	return r.SealedDocument.CheckSeals(t)
}

// markUsedAnchors adds to usedAnchors the anchors that contributed to the results: those of issuers
// and supporting certificates, and the CAs above them.
func (s *simulation) markUsedAnchors(usedAnchors map[string]bool, results []sampleResult) {
	supportingCerts := map[trust.Digest]*certs.Certificate{}
	ancestorCAs := map[trust.Digest]bool{}
	for _, result := range results {
		usedAnchors[result.anchorID] = true
		for _, c := range result.supportingCerts {
			supportingCerts[c.Digest()] = c
		}
	}

	for _, a := range s.trustList.Anchors {
		for _, c := range supportingCerts {
			usedAnchors[a.ID] = usedAnchors[a.ID] || a.Covers(c)
		}

		if usedAnchors[a.ID] {
			for _, c := range a.Path[1:] {
				ancestorCAs[c.Digest()] = true
			}
		}
	}

	for _, a := range s.trustList.Anchors {
		// A CA with subjects needs a sample of its own.
		usedAnchors[a.ID] = usedAnchors[a.ID] || (ancestorCAs[a.Certificate.Digest()] && len(a.Subjects) == 0)
	}
}
