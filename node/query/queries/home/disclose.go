package home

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

// paperLicenceFields are the fields that a clerk compares with a paper licence, in addition to the
// masked name and number. They do not identify anyone.
var paperLicenceFields = []string{"certificateIssuedDate", "certificateEffectiveDate", "certificateExpiringDate"}

// discloseLicence returns what the requester may learn about a licence. For a licence that is not
// in force, it returns neither fields nor a holder's code.
func (r *codeResponder) discloseLicence(cred credentialWithStatus) query.DisclosedLicence {
	allFields := cred.storeRecord.AllFields()
	licence := query.DisclosedLicence{
		Type:          cred.Type,
		Authority:     cred.Issuer,
		AuthorityName: allFields[fieldIssuerName],
		Status:        cred.MergeStoreStatus(cred.storeRecord.Status),
	}
	if licence.Status == query.StatusUnknown {
		licence.Reason = string(cred.Reason)
	}

	if licence.AuthorityName == "" {
		licence.AuthorityName = listedIssuerName(r.cfg.Registry.View().Provinces[r.cfg.LocalProvince], cred)
	}

	claims := []credential.Claim{
		{Name: "certificateTypeName", Value: allFields["certificateTypeName"]},
		{Name: dialect.FieldTitle, Value: allFields[dialect.FieldTitle]},
	}
	for _, h := range cred.storeRecord.Holders {
		claims = append(claims, credential.Claim{Name: dialect.FieldHolderName, Value: strings.TrimSpace(h.Name)})
	}

	licence.TypeName = verdict.TypeName(claims)
	if !r.releasePolicy.MatchOnly {
		licence.Holder = maskedNames(cred.storeRecord.Holders)
	}

	if licence.Status != query.StatusActive {
		return licence
	}

	discloseAll := r.request.Disclose && r.authorizeByLaw(cred.Type, query.OpInfo)
	disclosePaperFields := !r.isLiveCode && !r.releasePolicy.MatchOnly
	licence.Fields = maps.Clone(allFields)
	maps.DeleteFunc(licence.Fields, func(name, _ string) bool {
		isOnPaper := disclosePaperFields && slices.Contains(paperLicenceFields, name)
		return !discloseAll && !isOnPaper && !slices.Contains(r.releasePolicy.Fields, name)
	})

	number := cmp.Or(allFields[dialect.FieldNumber], cred.storeRecord.LocalNumber)
	if disclosePaperFields && number != "" && licence.Fields[dialect.FieldNumber] == "" {
		licence.Fields[dialect.FieldNumber] = maskedNumber(number)
	}

	// The identifier lets the requester ask for the holder's consent. It does not authorize a query.
	// A local name contains the printed number, which may be the holder's identity number.
	mayReleaseName := cred.LocalNumber() == "" || slices.Contains(r.releasePolicy.Fields, "localNumber")
	if mayReleaseName && slices.Contains(r.releasePolicy.Fields, dialect.FieldIdentifier) {
		licence.Identifier = cred.Text()
	}

	// A printed code does not involve any action by the holder.
	if allowedOps := r.releasePolicy.HolderCode; r.isLiveCode && len(allowedOps) > 0 {
		p := HolderPermission{
			Identifier: cred.Text(),
			Province:   r.query.From,
			Authority:  r.query.Authority,
			Purpose:    r.query.Purpose,
		}
		if !slices.Contains(allowedOps, string(query.OpInfo)) || !slices.Contains(allowedOps, string(query.OpCopy)) {
			p.Operation = query.Operation(allowedOps[0])
		}

		licence.Identifier = p.Identifier
		licence.HolderCode = r.home.makeHolderCode(&p, r.cfg.Now()+holderCodeLifetime, randomID())
	}

	return licence
}

// listedIssuerName returns the name of a licence's issuer in the trust list, or "".
func listedIssuerName(p *registry.Province, c credentialWithStatus) string {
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
