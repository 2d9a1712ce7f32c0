package enrol

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// idPrefixes start the ids of anchors other than issuers, whose ids start with their code.
var idPrefixes = map[list.Role]string{list.RoleSealMaker: "maker", list.RoleTimestamp: "stamp"}

// A proposal is the working state of Rows.
type proposal struct {
	p    *province.Province
	pool *certs.Pool
	rows []*Row
	cas  map[trust.Digest]*Row
}

// Rows returns the spreadsheet for a survey, with the rows that need a decision first. A row has
// consent if it changes nothing, or if an import would accept it without a warning. A seal maker
// also needs such a signer who used its seal, and a CA a row below it.
func (s *Survey) Rows(p *province.Province, now trust.Time) ([]*Row, error) {
	if p.National == nil {
		return nil, province.ErrNoNational
	}

	x := &proposal{p: p, pool: p.List.Pool(s.certificates), cas: map[trust.Digest]*Row{}}
	byKey := map[sightingKey]*Row{}
	for key, seen := range s.seen {
		byKey[key] = x.sighted(key, seen)
	}

	for _, c := range s.certificates {
		if x.cas[c.Digest()] == nil &&
			c.IsCA &&
			!slices.ContainsFunc(p.National.Roots, func(root *certs.Certificate) bool {
				return root.Digest() == c.Digest()
			}) {
			x.ca(c)
		}
	}

	renewals, needed := x.findRenewals()
	for _, r := range x.cas {
		if r.Samples == 0 && r.Chained && !r.Listed && !needed[r.Certificate.Digest()] {
			r.remark("no sample needs this CA")
		}
	}

	slices.SortFunc(x.rows, byAuthority)
	if err := x.check(now); err != nil {
		return nil, err
	}

	for _, r := range renewals {
		r.remark("an additional certificate for the key of a CA in use; verdicts choose the one that fits")
	}

	for key, r := range byKey {
		used := slices.ContainsFunc(slices.Collect(maps.Keys(s.seen[key].vouchers)), func(by sightingKey) bool {
			return byKey[by].Consent
		})
		if key.role == list.RoleSealMaker && r.Consent && !r.Listed && !used {
			r.Consent = false
			r.remark("no signer with consent has used its seals")
		}

		if s.seen[key].late {
			r.remark("it made a seal after its certificate had expired; if it is listed, verdicts only note this")
		}
	}

	slices.SortStableFunc(x.rows, func(a, b *Row) int {
		return cmp.Compare(min(len(b.Remarks), 1), min(len(a.Remarks), 1))
	})

	return x.rows, nil
}

// findRenewals returns the rows of the unlisted, unrevoked certificates that have the name and key
// of a CA in use. Licences depend on them once the other certificate expires or is revoked. needed
// has the certificates of their paths.
func (x *proposal) findRenewals() (renewals []*Row, needed map[trust.Digest]bool) {
	needed = map[trust.Digest]bool{}
	for _, r := range x.cas {
		if _, revoked := x.p.National.Revocation(r.Certificate); revoked || r.Listed {
			continue
		}

		isOtherInUse := func(c *certs.Certificate) bool {
			other := x.cas[c.Digest()]
			return other != r && ((other != nil && other.Samples > 0) || x.p.List.HasCertificate(c))
		}

		path, err := x.findPath(r.Certificate)
		if err != nil || !slices.ContainsFunc(x.pool.Renewals(r.Certificate), isOtherInUse) {
			continue
		}

		renewals = append(renewals, r)
		for _, c := range path {
			needed[c.Digest()] = true
		}
	}

	return renewals, needed
}

func (x *proposal) findPath(c *certs.Certificate) ([]*certs.Certificate, error) {
	return x.p.List.FindPath(x.pool, c, budget.New(budget.Second, nil))
}

func byAuthority(a, b *Row) int {
	return cmp.Or(
		slices.Compare(a.Roles, b.Roles),
		cmp.Compare(a.Authority, b.Authority),
		cmp.Compare(a.Certificate.NotBefore, b.Certificate.NotBefore),
		bytes.Compare(a.Certificate.Raw, b.Certificate.Raw),
	)
}

func (r *Row) remark(format string, args ...any) {
	r.Remarks = append(r.Remarks, phrase.New(format, args...))
}

// sighted adds the row of a signer, seal maker or time stamper, and those of its CAs.
func (x *proposal) sighted(key sightingKey, seen *sighting) *Row {
	c := seen.certificate
	r := &Row{
		Samples: seen.samples,
		First:   seen.first,
		Last:    seen.last,
		ImportedAnchor: province.ImportedAnchor{
			Certificate: c,
			ID:          province.AnchorID(cmp.Or(idPrefixes[key.role], key.authority, string(key.role)), c),
			Name:        province.NameOf(c, key.role),
			Authority:   key.authority,
			CRLs:        x.p.List.CRLAddresses(c),
			AnchorGrant: province.AnchorGrant{
				Roles:   []list.Role{key.role},
				Types:   slices.Sorted(maps.Keys(seen.types)),
				Formats: slices.Sorted(maps.Keys(seen.formats)),
			},
		},
	}
	if seen.claimed {
		r.Claimed = key.authority
	}

	switch {
	case key.role == list.RoleIssuer:
		x.p.List.SetDefaults(&r.AnchorGrant, r.Authority, false, nil)
	case key.authority == "":
		r.Authority = x.p.Request.Authority
	}

	path := x.add(r, key.authority == "")
	for n := 1; n < len(path)-1; n++ {
		x.ca(path[n]).Samples += r.Samples
	}

	if key.role == list.RoleIssuer && !seen.signedFirst && !r.Listed {
		r.remark(
			"it only signed beside another signer, and may be a holder; if it is an authority's second key, give it that authority's name and code",
		)
	} else if key.role == list.RoleIssuer && r.OnlyBareFiles() && !r.Listed {
		r.remark("companies and persons sign files too; check that this signer is an issuing authority")
	}

	if key.role == list.RoleTimestamp && !r.Listed {
		r.remark("anybody can add a time stamp to a file; check that the province trusts this service")
	}

	return r
}

// ca returns the row of a CA, and adds it if it is missing.
func (x *proposal) ca(c *certs.Certificate) *Row {
	if x.cas[c.Digest()] == nil {
		x.cas[c.Digest()] = &Row{ImportedAnchor: x.p.List.CAAnchor(c)}
		x.add(x.cas[c.Digest()], true)
	}

	return x.cas[c.Digest()]
}

// add appends r and returns its path to a national root, or nil. If the draft lists its certificate
// in its role, r gets those terms.
func (x *proposal) add(r *Row, anyAuthority bool) []*certs.Certificate {
	x.rows = append(x.rows, r)
	var listed *list.Anchor
	for i := range x.p.List.Draft.Anchors {
		a := &x.p.List.Draft.Anchors[i]
		role := a.HasRole(r.Roles[0]) || r.Roles[0] == list.RoleCA // a CA in any role links others
		if role && bytes.Equal(a.Certificate, r.Certificate.Raw) && (anyAuthority || a.Authority == r.Authority) &&
			(listed == nil ||
				(slices.ContainsFunc(r.Formats, a.AllowsFormat) &&
					!slices.ContainsFunc(r.Formats, listed.AllowsFormat))) {
			listed = a
		}
	}

	if listed != nil {
		r.takeTerms(listed)
	}

	path, err := x.findPath(r.Certificate)
	if r.Chained = err == nil; !r.Chained {
		r.remark(
			"cannot be imported: no chain leads to a national root; if the authority confirms it, add the certificate of its CA %s, or ask the coordinator for `hutong national root add`, with --single for this certificate alone",
			r.Certificate.IssuerText,
		)
	}

	return path
}

// takeTerms gives r the terms of its anchor, and keeps the types and formats that only the samples
// have.
func (r *Row) takeTerms(a *list.Anchor) {
	union := func(listed, seen []string) []string {
		return append(slices.Clip(listed), slices.DeleteFunc(seen, func(x string) bool {
			return slices.Contains(listed, x)
		})...)
	}

	r.Listed = true
	r.ID = a.ID
	r.Name = a.Name
	r.Authority = a.Authority
	r.CRLs = a.CRLs
	r.AnchorGrant = province.AnchorGrant{
		Roles:    a.Roles,
		Types:    union(a.CredentialTypes, r.Types),
		Formats:  union(a.Formats, r.Formats),
		Since:    a.GrantedSince(),
		Signer:   a.StatusSigner,
		Coverage: a.StatusCoverage.Kind,
		Interval: a.StatusCoverage.Interval,
	}
	if a.Status != list.Granted {
		r.remark("the anchor is %s", phrase.Word(a.Status))
	}
}

// check plans an import of all chained rows. It turns the findings into remarks, and gives consent
// to the rows without any.
func (x *proposal) check(now trust.Time) error {
	rows := slices.DeleteFunc(slices.Clone(x.rows), func(r *Row) bool { return !r.Chained })
	plan, err := Plan(x.p.List, rows, now)
	if err != nil {
		return err
	}

	for i, r := range rows {
		result := plan.Results[i]
		if result.Err != nil {
			r.remark("cannot be imported as it is: %s", phrase.Message(result.Err.Error()))
		}

		r.Remarks = append(r.Remarks, result.Warnings...)
		r.Consent = len(r.Remarks) == 0
		r.Remarks = append(r.Remarks, result.Notes...)
		if len(result.Gains) > 0 {
			r.remark("not listed yet: %s", strings.Join(result.Gains, " "))
		}
	}

	return nil
}

// Plan plans the import of the rows without an Err, and sets the Err of those that cannot be
// imported. The results are in the order of those rows.
func Plan(l *province.TrustList, rows []*Row, now trust.Time) (*province.Import, error) {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r *Row) bool { return r.Err != nil })
	anchors := make([]province.ImportedAnchor, len(rows))
	for i, r := range rows {
		anchors[i] = r.ImportedAnchor
	}

	plan, err := l.PlanImport(anchors, now)
	if err != nil {
		return nil, err
	}

	for i, r := range rows {
		r.Err = plan.Results[i].Err
	}

	return plan, nil
}
