package province

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// An AnchorStage says how far an anchor of the draft has progressed towards publication.
type AnchorStage string

// These are the stages of an anchor.
const (
	StageNew       AnchorStage = "new"       // only in the draft
	StageChanged   AnchorStage = "changed"   // the draft differs from the published list
	StageSigned    AnchorStage = "signed"    // matches a list that is fully signed but not yet published
	StagePublished AnchorStage = "published" // matches the last published list
)

// An AnchorSummary describes an anchor of the draft.
type AnchorSummary struct {
	ID           string          `json:"id"`
	Name         string          `json:"name"`
	Authority    string          `json:"authority"`
	Roles        []list.Role     `json:"roles"`
	Types        []string        `json:"types"`
	Formats      []string        `json:"formats"`
	Status       list.Status     `json:"status"`
	Since        trust.Time      `json:"since"`
	Signer       list.SignerKind `json:"statusSigner"`
	Coverage     list.Coverage   `json:"statusCoverage"`
	CRLs         []string        `json:"crls"`
	Subject      string          `json:"subject"`
	Fingerprint  trust.Digest    `json:"fingerprint"` // SM3 of the certificate
	NotBefore    trust.Time      `json:"notBefore"`
	NotAfter     trust.Time      `json:"notAfter"`
	Single       bool            `json:"single,omitzero"` // the province itself vouches for the certificate
	Stage        AnchorStage     `json:"stage"`
	NeedsRenewal bool            `json:"needsRenewal"`         // see list.Indexed.ExpiringBefore
	StolenKeyOf  string          `json:"stolenKeyOf,omitzero"` // the id of a compromised anchor with the same key
	// Why nodes reject the anchor, or why it can never pass verification.
	Problem string `json:"problem,omitzero"`
}

// AnchorSummaries describes the anchors of the draft, in the order of their ids.
func (l *TrustList) AnchorSummaries(now trust.Time) ([]AnchorSummary, error) {
	if l.membership.NationalList == nil {
		return nil, ErrNoNationalList
	}

	evaluation, err := l.evaluateDraft(l.Draft, now)
	if err != nil {
		return nil, err
	}

	doc := evaluation.Document
	problemsByID := map[string]string{}
	expiringIDs := map[string]bool{}
	revokedAnchors := evaluation.RevokedAnchors(l.membership.NationalList, now)
	for _, r := range slices.Concat(evaluation.RefusedAnchors, revokedAnchors) {
		problemsByID[r.ID] = trust.Refuse(r.Code, "%s", r.Detail).Error()
	}

	for _, a := range evaluation.Anchors {
		if err := a.CheckRoles(); err != nil {
			problemsByID[a.ID] = err.Error()
		}
	}

	for _, a := range evaluation.ToIndexed().ExpiringBefore(now.Add(list.ExpiryWarningPeriod)) {
		expiringIDs[a.ID] = true
	}

	signedList, _ := l.ListToPublish() // nil if no list is fully signed
	publishedJSON := anchorJSONByID(l.LastPublished())
	signedJSON := anchorJSONByID(signedList)
	draftJSON := anchorJSONByID(doc)
	summaries := []AnchorSummary{}
	compromisedIDsByAnchor := l.Draft.anchorsWithStolenKey()
	for _, anchor := range doc.Anchors {
		cert, _ := certs.Parse(anchor.Certificate) // a failure is reported in Problem
		cert = cmp.Or(cert, new(certs.Certificate))
		summary := AnchorSummary{
			ID:           anchor.ID,
			Name:         anchor.Name,
			Authority:    anchor.Authority,
			Roles:        anchor.Roles,
			Types:        anchor.CredentialTypes,
			Formats:      anchor.Formats,
			Status:       anchor.Status,
			Since:        anchor.Since,
			Signer:       anchor.StatusSigner,
			Coverage:     anchor.StatusCoverage,
			CRLs:         anchor.CRLs,
			Subject:      cert.SubjectText,
			Fingerprint:  cert.Digest(),
			NotBefore:    cert.NotBefore,
			NotAfter:     cert.NotAfter,
			Single:       anchor.Single,
			Stage:        StageChanged,
			NeedsRenewal: expiringIDs[anchor.ID],
			Problem:      problemsByID[anchor.ID],
			StolenKeyOf:  compromisedIDsByAnchor[anchor.ID],
		}
		switch {
		case publishedJSON[anchor.ID] == draftJSON[anchor.ID]:
			summary.Stage = StagePublished
		case signedJSON[anchor.ID] == draftJSON[anchor.ID]:
			summary.Stage = StageSigned
		case publishedJSON[anchor.ID] == "":
			summary.Stage = StageNew
		}

		summaries = append(summaries, summary)
	}

	return summaries, nil
}

// anchorJSONByID returns the JSON of each anchor of doc, which may be nil, by id.
func anchorJSONByID(doc *list.Document) map[string]string {
	jsonByID := map[string]string{}
	if doc != nil {
		for _, a := range doc.Anchors {
			text, _ := strictjson.Marshal(a) // cannot fail, because the anchor was read from JSON
			jsonByID[a.ID] = string(text)
		}
	}

	return jsonByID
}
