package queries

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

const fieldIssuerName = "certificateIssuingAuthorityName"

// paperFields are the fields that a clerk compares with a paper licence, in addition to the masked
// name and number. They do not identify anyone.
var paperFields = []string{"certificateIssuedDate", "certificateEffectiveDate", "certificateExpiringDate"}

// disclose returns what the requester may learn about a licence. For a licence that is not in
// force, it returns neither fields nor a holder's code.
func (q *codeQuery) disclose(cred loggedCredential) query.DisclosedLicence {
	allFields := cred.record.AllFields()
	licence := query.DisclosedLicence{
		Type:          cred.Type,
		Authority:     cred.Issuer,
		AuthorityName: allFields[fieldIssuerName],
		Status:        cred.MergeStoreStatus(cred.record.Status),
	}
	if licence.Status == query.StatusUnknown {
		licence.Reason = string(cred.Reason)
	}

	if licence.AuthorityName == "" {
		licence.AuthorityName = listedIssuerName(q.cfg.Registry.View().Provinces[q.cfg.LocalProvince], cred)
	}

	claims := []credential.Claim{
		{Name: "certificateTypeName", Value: allFields["certificateTypeName"]},
		{Name: dialect.FieldTitle, Value: allFields[dialect.FieldTitle]},
	}
	for _, h := range cred.record.Holders {
		claims = append(claims, credential.Claim{Name: fieldHolderName, Value: strings.TrimSpace(h.Name)})
	}

	licence.TypeName = verdict.TypeName(claims)
	if !q.releasePolicy.MatchOnly {
		licence.Holder = maskedNames(cred.record.Holders)
	}

	if licence.Status != query.StatusActive {
		return licence
	}

	discloseAll := q.request.Disclose && q.authorizeByLaw(cred.Type, query.OpInfo)
	disclosePaperFields := !q.isLive && !q.releasePolicy.MatchOnly
	licence.Fields = maps.Clone(allFields)
	maps.DeleteFunc(licence.Fields, func(name, _ string) bool {
		return !discloseAll && !slices.Contains(q.releasePolicy.Fields, name) &&
			(!disclosePaperFields || !slices.Contains(paperFields, name))
	})

	number := cmp.Or(allFields[dialect.FieldNumber], cred.record.LocalNumber)
	if disclosePaperFields && number != "" && licence.Fields[dialect.FieldNumber] == "" {
		licence.Fields[dialect.FieldNumber] = maskedNumber(number)
	}

	// A printed code does not involve any action by the holder.
	if allowedOps := q.releasePolicy.HolderCode; q.isLive && len(allowedOps) > 0 {
		p := Permission{
			Identifier: cred.Text(),
			Province:   q.query.From,
			Authority:  q.query.Authority,
			Purpose:    q.query.Purpose,
		}
		if !slices.Contains(allowedOps, string(query.OpInfo)) || !slices.Contains(allowedOps, string(query.OpCopy)) {
			p.Operation = query.Operation(allowedOps[0])
		}

		licence.Identifier = p.Identifier
		licence.HolderCode = q.home.makeCode(&p, q.cfg.Now()+codeLifetime, randomID())
	}

	return licence
}

// listedIssuerName returns the name of a licence's issuer in the trust list, or "".
func listedIssuerName(p *registry.Province, c loggedCredential) string {
	if p.HasUsableList() && p.HasAuthority(c.Issuer) {
		for a := range p.List.Select(list.ByAuthority(c.Issuer)).Anchors() {
			if a.Authority == c.Issuer && a.IssuesType(c.Type) {
				return a.Name
			}
		}
	}

	return ""
}

// maskedNames masks the holders' names, keeping the first character of each name that is longer
// than one character.
func maskedNames(holders []query.Holder) string {
	const (
		maxNames     = 16
		maxAsterisks = 8
	)
	var names []string
	for _, h := range holders {
		if name := []rune(strings.TrimSpace(h.Name)); len(name) > 0 && len(names) < maxNames {
			visibleLen := min(1, len(name)-1)
			names = append(
				names,
				string(name[:visibleLen])+strings.Repeat("*", min(len(name)-visibleLen, maxAsterisks)),
			)
		}
	}

	return strings.Join(names, "、")
}

// maskedNumber masks all but the last four characters of number, and never reveals more than a
// third of it.
func maskedNumber(number string) string {
	runes := []rune(strings.TrimSpace(number))
	hiddenLen := len(runes) - min(4, len(runes)/3)
	return strings.Repeat("*", hiddenLen) + string(runes[hiddenLen:])
}
