package province

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A Stage says how far an anchor of the draft has come.
type Stage string

// The stages.
const (
	StageNew       Stage = "new"       // only in the draft
	StageChanged   Stage = "changed"   // the draft differs from the published list
	StageSigned    Stage = "signed"    // as in a list that has all signatures, but is not published
	StagePublished Stage = "published" // as in the last published list
)

// A ListedAnchor describes an anchor of the draft.
type ListedAnchor struct {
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
	Stage        Stage           `json:"stage"`
	NeedsRenewal bool            `json:"needsRenewal"`         // see list.Held.Expiring
	StolenKeyOf  string          `json:"stolenKeyOf,omitzero"` // the id of a compromised anchor with the same key
	Problem      string          `json:"problem,omitzero"`     // why nodes reject it, or why it can never pass
}

// Anchors describes the anchors of the draft, in the order of their ids.
func (l *TrustList) Anchors(now trust.Time) ([]ListedAnchor, error) {
	if l.enrollment.National == nil {
		return nil, ErrNoNational
	}

	evaluated, err := l.evaluate(l.Draft, now)
	if err != nil {
		return nil, err
	}

	d := evaluated.Document
	problems := map[string]string{}
	expiring := map[string]bool{}
	for _, r := range slices.Concat(evaluated.RefusedAnchors, evaluated.RevokedAnchors(l.enrollment.National, now)) {
		problems[r.ID] = trust.Refuse(r.Code, "%s", r.Detail).Error()
	}

	for _, a := range evaluated.Anchors {
		if err := a.CheckRoles(); err != nil {
			problems[a.ID] = err.Error()
		}
	}

	for _, a := range evaluated.ToIndexed().ExpiringBefore(now.Add(list.ExpiryWarningPeriod)) {
		expiring[a.ID] = true
	}

	complete, _ := l.ToPublish() // nil if no list is complete
	published := encodedAnchors(l.Last())
	signed := encodedAnchors(complete)
	drafted := encodedAnchors(d)
	all := []ListedAnchor{}
	stolen := l.Draft.stolenKeys()
	for _, a := range d.Anchors {
		c, _ := certs.Parse(a.Certificate) // a Problem if it fails
		c = cmp.Or(c, new(certs.Certificate))
		x := ListedAnchor{
			ID:           a.ID,
			Name:         a.Name,
			Authority:    a.Authority,
			Roles:        a.Roles,
			Types:        a.CredentialTypes,
			Formats:      a.Formats,
			Status:       a.Status,
			Since:        a.Since,
			Signer:       a.StatusSigner,
			Coverage:     a.StatusCoverage,
			CRLs:         a.CRLs,
			Subject:      c.SubjectText,
			Fingerprint:  c.Digest(),
			NotBefore:    c.NotBefore,
			NotAfter:     c.NotAfter,
			Stage:        StageChanged,
			NeedsRenewal: expiring[a.ID],
			Problem:      problems[a.ID],
			StolenKeyOf:  stolen[a.ID],
		}
		switch {
		case published[a.ID] == drafted[a.ID]:
			x.Stage = StagePublished
		case signed[a.ID] == drafted[a.ID]:
			x.Stage = StageSigned
		case published[a.ID] == "":
			x.Stage = StageNew
		}

		all = append(all, x)
	}

	return all, nil
}

// encodedAnchors returns the JSON of each anchor of d, which may be nil, by id.
func encodedAnchors(d *list.Document) map[string]string {
	encoded := map[string]string{}
	if d != nil {
		for _, a := range d.Anchors {
			text, _ := strictjson.Marshal(a) // it was read from JSON
			encoded[a.ID] = string(text)
		}
	}

	return encoded
}
