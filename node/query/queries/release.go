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

// onPaper are the fields that a clerk compares with a paper, besides the masked name and number.
// They identify nobody.
var onPaper = []string{"certificateIssuedDate", "certificateEffectiveDate", "certificateExpiringDate"}

// released returns what the requester learns about a licence. One that is not in force yields
// neither fields nor a holder's code.
func (s *codeQuery) released(c loggedCredential) query.Shown {
	all := c.record.AllFields()
	l := query.Shown{
		Type:          c.Type,
		Authority:     c.Issuer,
		AuthorityName: all[fieldIssuerName],
		Status:        c.MergeStoreStatus(c.record.Status),
	}
	if l.Status == query.StatusUnknown {
		l.Reason = string(c.Reason)
	}

	if l.AuthorityName == "" {
		l.AuthorityName = listedName(s.cfg.Registry.View().Provinces[s.cfg.Own], c)
	}

	face := []credential.Claim{
		{Name: "certificateTypeName", Value: all["certificateTypeName"]},
		{Name: dialect.Title, Value: all[dialect.Title]},
	}
	for _, h := range c.record.Holders {
		face = append(face, credential.Claim{Name: fieldName, Value: strings.TrimSpace(h.Name)})
	}

	l.TypeName = verdict.TypeName(face)
	if !s.release.MatchOnly {
		l.Holder = maskedNames(c.record.Holders)
	}

	if l.Status != query.StatusActive {
		return l
	}

	whole := s.request.Disclose && s.allowedByLaw(c.Type, query.Info)
	paper := !s.live && !s.release.MatchOnly
	l.Fields = maps.Clone(all)
	maps.DeleteFunc(l.Fields, func(name, _ string) bool {
		return !whole && !slices.Contains(s.release.Fields, name) && (!paper || !slices.Contains(onPaper, name))
	})

	number := cmp.Or(all[dialect.Number], c.record.LocalNumber)
	if paper && number != "" && l.Fields[dialect.Number] == "" {
		l.Fields[dialect.Number] = maskedNumber(number)
	}

	if allowed := s.release.HolderCode; s.live && len(allowed) > 0 { // a printed code is no act of the holder
		p := Permission{Identifier: c.Text(), Province: s.q.From, Authority: s.q.Authority, Purpose: s.q.Purpose}
		if !slices.Contains(allowed, string(query.Info)) || !slices.Contains(allowed, string(query.Copy)) {
			p.Operation = query.Operation(allowed[0])
		}

		l.Identifier = p.Identifier
		l.HolderCode = s.home.makeCode(&p, s.cfg.Now()+codeLifetime, random())
	}

	return l
}

// listedName returns the name of a licence's issuer in the trust list, or "".
func listedName(p *registry.Province, c loggedCredential) string {
	if p.HasUsableList() && p.HasAuthority(c.Issuer) {
		for a := range p.List.Select(list.ByAuthority(c.Issuer)).Anchors() {
			if a.Authority == c.Issuer && a.IssuesType(c.Type) {
				return a.Name
			}
		}
	}

	return ""
}

// maskedNames keeps the first character of each name that has more than one.
func maskedNames(holders []query.Holder) string {
	const (
		mostNames = 16
		mostStars = 8
	)
	var names []string
	for _, h := range holders {
		if name := []rune(strings.TrimSpace(h.Name)); len(name) > 0 && len(names) < mostNames {
			kept := min(1, len(name)-1)
			names = append(names, string(name[:kept])+strings.Repeat("*", min(len(name)-kept, mostStars)))
		}
	}

	return strings.Join(names, "、")
}

// maskedNumber keeps the last four characters, and at most a third.
func maskedNumber(number string) string {
	all := []rune(strings.TrimSpace(number))
	hidden := len(all) - min(4, len(all)/3)
	return strings.Repeat("*", hidden) + string(all[hidden:])
}
