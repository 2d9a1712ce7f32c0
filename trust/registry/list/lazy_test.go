//go:build integration

package list_test

import (
	"fmt"
	"reflect"
	"slices"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Every search of a stored list finds what a walk over the evaluated list finds, also
// from several goroutines, and also with room for one anchor.
func TestLazyListsAnswerLikeEvaluatedOnes(t *testing.T) {
	tiny := list.NewCache(1)
	for seed := range uint64(18) {
		s := newSample(t, seed)
		e := list.Evaluate(s.doc, s.entry, s.roots)
		found := list.ComputeFindings(s.doc, s.entry, s.roots)
		helds := map[string]*list.Indexed{"stored": s.hold(found, nil)}
		if seed < 2 {
			helds["stored, room for one"] = s.hold(found, tiny)
		}

		var group sync.WaitGroup
		for name, h := range helds {
			p := &registry.Province{List: h}
			registry.NewView(registry.View{Provinces: map[trust.Province]*registry.Province{"": p}})
			c := comparison{t, fmt.Sprintf("seed %d, %s", seed, name), s, e, p}
			group.Go(c.lists)
			group.Go(c.texts)
			group.Go(c.certificates)
		}

		group.Wait()
		if h := helds["stored, room for one"]; h != nil && h.Cached() > 1 {
			t.Errorf("seed %d: %d anchors are in a cache for one", seed, h.Cached())
		}
	}
}

type comparison struct {
	t    *testing.T
	name string
	*sample
	e *list.Evaluated
	p *registry.Province
}

func (c comparison) same(what string, got, want any) {
	if fmt.Sprint(got) != fmt.Sprint(want) {
		c.t.Errorf("%s: %s = %v, want %v", c.name, what, got, want)
	}
}

func idsWhere(all []*list.AcceptedAnchor, wanted func(*list.AcceptedAnchor) bool) (ids []string) {
	for _, a := range all {
		if wanted == nil || wanted(a) {
			ids = append(ids, a.ID)
		}
	}

	return ids
}

// finds checks that a selection has all anchors for which wanted holds.
func (c comparison) finds(what string, s list.Selection, wanted func(*list.AcceptedAnchor) bool) {
	c.same(what, idsWhere(slices.Collect(s.Anchors()), wanted), idsWhere(c.e.Anchors, wanted))
}

// exactly checks that a selection has no others.
func (c comparison) exactly(what string, s list.Selection, wanted func(*list.AcceptedAnchor) bool) {
	c.same(what, idsWhere(slices.Collect(s.Anchors()), nil), idsWhere(c.e.Anchors, wanted))
	c.same("the number of "+what, s.CountAccepted(), len(idsWhere(c.e.Anchors, wanted)))
}

func digests(all []*certs.Certificate) (short []string) {
	for _, c := range all {
		if d := c.Digest().Short(); !slices.Contains(short, d) {
			short = append(short, d)
		}
	}

	return short
}

func (c comparison) lists() {
	h := c.p.List
	n := &national.Document{}
	c.same("the whole list", shown(h.LoadAll()), shown(c.e))
	var cas []*certs.Certificate
	for _, want := range c.e.Anchors {
		got := c.p.Anchor(want.ID)
		if got == nil || !reflect.DeepEqual(got.Anchor, want.Anchor) {
			c.t.Errorf("%s: Anchor(%s) = %v, want %v", c.name, want.ID, got, want)
			return
		}

		if got.IsSingleSigner() != want.IsSingleSigner() {
			c.t.Errorf("%s: anchor %s: IsSingleSigner() = %v, want %v", c.name, want.ID, got.IsSingleSigner(), want.IsSingleSigner())
			return
		}

		for _, at := range []trust.Time{start - 60*day, start, start + 15*day, start + 100*day} {
			c.same("PathAt", digests(got.PathAt(n, at, false)), digests(want.PathAt(n, at, false)))
			c.same("PathAt above", digests(got.PathAt(n, at, true)), digests(want.PathAt(n, at, true)))
		}

		cas = append(cas, slices.DeleteFunc(slices.Clone(want.Path), func(c *certs.Certificate) bool {
			return !c.IsCA
		})...)
	}

	for i, want := range c.e.RefusedAnchors {
		got, _ := c.p.FindRefusedAnchor(&credential.Credential{Anchor: want.ID}, nil)
		c.same("Refused", []any{got.ID, got.Code, h.Refusals()[i].ID, c.p.Anchor(want.ID)}, []any{
			want.ID,
			want.Code,
			want.ID,
			nil,
		})
		if want.Certificate != nil && want.Certificate.IsCA {
			cas = append(cas, want.Certificate)
		}
	}

	c.same("CAs", digests(h.CAs()), digests(cas))
	c.exactly("Direct",
		h.SelectByFlags(list.FlagDirectSigner), func(a *list.AcceptedAnchor) bool { return a.Covers(a.Certificate) })
	c.exactly(
		"seal makers",
		h.SelectByFlags(list.RoleSealMaker.Flag()).ListedAsOf(start-10*day),
		func(a *list.AcceptedAnchor) bool {
			status, _, _ := a.StatusAt(start - 10*day)
			return a.HasRole(list.RoleSealMaker) && status != ""
		},
	)

	ending := func(a *list.AcceptedAnchor) bool {
		return a.HasRole(list.RoleIssuer) && a.ExpiresAt() >= start && a.ExpiresAt() < start+30*day
	}

	got := idsWhere(slices.Collect(h.SelectByFlags(list.RoleIssuer.Flag()).ExpiringBetween(start, start+30*day)), nil)
	c.same("Ending", slices.Sorted(slices.Values(got)), idsWhere(c.e.Anchors, ending))
	c.same("CorruptionErr", h.CorruptionErr(), nil)
}

func (c comparison) texts() {
	h := c.p.List
	for _, text := range slices.Concat(sampleCodes, []string{
		"",
		"office 1",
		"bureau",
		c.sample.certificates[20].SubjectDigest().String(),
	}) {
		c.same(
			"Known "+text,
			idsWhere(slices.Collect(c.p.AnchorsKnownAs(text)), nil),
			idsWhere(c.e.Anchors, func(a *list.AcceptedAnchor) bool {
				texts := append([]string{a.Authority, a.Name}, a.Subjects...)
				if a.Covers(a.Certificate) {
					texts = append(texts, a.Certificate.OrganizationCode(), a.Certificate.SubjectDigest().String())
				}

				return a.HasRole(list.RoleIssuer) && text != "" && slices.Contains(texts, text)
			}),
		)

		c.same(
			"HasAuthority "+text,
			c.p.HasAuthority(text),
			slices.ContainsFunc(c.e.Anchors, func(a *list.AcceptedAnchor) bool {
				return a.Authority == text && !a.HasRole(list.RoleCA)
			}),
		)

		own := slices.DeleteFunc(slices.Clone(c.doc.List.Anchors), func(a list.Anchor) bool {
			return a.Authority != text
		})

		c.same("Part "+text, h.ForAuthority(text).Anchors, own)
	}

	for _, name := range sampleTypes {
		c.finds("ByType", h.Select(list.ByType(name)), func(a *list.AcceptedAnchor) bool { return a.IssuesType(name) })
		first := list.FindFirst(h.Select(list.ByCodeType(name)).Entries(), func(a *list.Anchor) bool {
			return a.IssuesCodes(name)
		})

		c.same("ByCodes", first != nil, slices.ContainsFunc(c.doc.List.Anchors, func(a list.Anchor) bool {
			return a.IssuesCodes(name)
		}))
	}
}

func (c comparison) certificates() {
	h := c.p.List
	partitions := c.p.CRLPartitions()
	for _, x := range c.sample.certificates {
		c.finds("Covering",
			h.Select(list.CoveringTerms(x)...), func(a *list.AcceptedAnchor) bool { return a.Covers(x) })
		c.finds(
			"BySerial or Below",
			h.Select(list.BySerial(x)).Union(h.SelectUnderCA(x.SameIssuerAndSerial)),
			func(a *list.AcceptedAnchor) bool {
				return slices.ContainsFunc(a.Path, x.SameIssuerAndSerial)
			},
		)

		c.same("CAs by name",
			len(c.p.CAs(x.Subject())) > 0,
			slices.ContainsFunc(h.CAs(), func(ca *certs.Certificate) bool { return ca.Subject() == x.Subject() }))
		got := c.p.CRLPartitionOf(x)
		want := c.partitionOf(partitions, x)
		if (got == nil) != (want == nil) ||
			(got != nil && (got.Point != want.Point || !slices.Equal(got.CRLSubjects, want.CRLSubjects))) {
			c.t.Errorf("%s: CRLPartitionOf(%s) = %v, want %v", c.name, x.SerialText, got, want)
		}

		key := x.KeyID()
		c.candidates(x, &[]credential.Credential{
			{KID: key[:]}, {KID: append(key[:8:8], ^key[8])},
			{KID: key[:8]}, {},
		}[x.SerialDER[2]%4])
	}
}

func (c comparison) candidates(carried *certs.Certificate, cred *credential.Credential) {
	signs := func(a *list.AcceptedAnchor) bool {
		return a.Covers(a.Certificate) && registry.MatchesKeyHint(cred, a.Certificate)
	}

	want := append(idsWhere(c.e.Anchors, signs), idsWhere(c.e.Anchors, func(a *list.AcceptedAnchor) bool {
		return a.Certificate.IsCA && len(a.Subjects) > 0 && a.Certificate.Subject() == carried.Issuer() && !signs(a)
	})...)

	search := registry.AnchorSearch{Credential: cred, IssuerNames: []certs.Name{carried.Issuer()}}
	c.same("Candidates", idsWhere(slices.Collect(c.p.CandidateAnchors(search)), nil), want)
	if len(cred.KID) == list.KeyHintSize+1 { // it fits no key, but the index knows only its start
		c.same("CountCandidates is not too low", c.p.CountCandidateAnchors(search) >= len(want), true)
		return
	}

	c.same("CountCandidates", c.p.CountCandidateAnchors(search), len(want))
}

// partitionOf is the rule of CRLPartitionOf as a walk over all anchors and partitions.
func (c comparison) partitionOf(all []*registry.CRLPartition, x *certs.Certificate) *registry.CRLPartition {
	first := func(wanted func(*registry.CRLPartition) bool) *registry.CRLPartition {
		return list.FindFirst(slices.Values(all), func(p *registry.CRLPartition) bool {
			return p.CA == x.Issuer() && wanted(p)
		})
	}

	listed := idsWhere(c.e.Anchors, func(a *list.AcceptedAnchor) bool { return a.Certificate.SameIssuerAndSerial(x) })
	if len(listed) > 0 {
		for _, id := range listed {
			p := first(func(p *registry.CRLPartition) bool { return slices.Contains(idsWhere(p.Anchors, nil), id) })
			if p != nil {
				return p
			}
		}

		return nil
	}

	for _, point := range append([]crladdress.Point{list.JoinPoints(x.CRLPoints())}, x.CRLPoints()...) {
		if p := first(func(p *registry.CRLPartition) bool { return p.Point == point }); p != nil {
			return p
		}

		addressed := func(address string) bool { return crladdress.PointOf(address) == point }
		p := first(func(p *registry.CRLPartition) bool {
			return slices.Contains(p.Anchors[0].CRLPoints(), point) && slices.ContainsFunc(p.Addresses, addressed)
		})
		if p != nil {
			return p
		}
	}

	return nil
}
