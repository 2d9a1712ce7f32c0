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

// A random trust list is both evaluated in full and stored with an index, which parses anchors on
// demand. Three goroutines search the stored list: by anchor ID and role; by authority, name and
// type; and by certificate and key. Each search must find what a walk over the evaluated list
// finds, even if the cache has room for only one anchor.
func TestLazyListsAnswerLikeEvaluatedOnes(t *testing.T) {
	tiny := list.NewCache(1)
	for seed := range uint64(18) {
		s := newRandomListWithSeed(t, seed)
		e := list.Evaluate(s.doc, s.entry, s.roots)
		findings := list.ComputeFindings(s.doc, s.entry, s.roots)
		indexedLists := map[string]*list.Indexed{"stored": s.newIndexed(findings, nil)}
		if seed < 2 {
			indexedLists["stored, room for one"] = s.newIndexed(findings, tiny)
		}

		var group sync.WaitGroup
		for name, h := range indexedLists {
			p := &registry.Province{List: h}
			registry.NewView(registry.View{Provinces: map[trust.Province]*registry.Province{"": p}})
			c := comparison{
				t:          t,
				name:       fmt.Sprintf("seed %d, %s", seed, name),
				randomList: s,
				evaluated:  e,
				province:   p,
			}
			group.Go(c.assertListsAgree)
			group.Go(c.assertTextSearchesAgree)
			group.Go(c.assertCertSearchesAgree)
		}

		group.Wait()
		if h := indexedLists["stored, room for one"]; h != nil && h.CachedCount() > 1 {
			t.Errorf("seed %d: %d anchors are in a cache for one", seed, h.CachedCount())
		}
	}
}

type comparison struct {
	t    *testing.T
	name string
	*randomList
	evaluated *list.Evaluated
	province  *registry.Province
}

func (c comparison) assertSame(what string, got, want any) {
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

// assertIncludes checks that a selection has all anchors for which wanted holds.
func (c comparison) assertIncludes(what string, s list.Selection, wanted func(*list.AcceptedAnchor) bool) {
	c.assertSame(what, idsWhere(slices.Collect(s.Anchors()), wanted), idsWhere(c.evaluated.Anchors, wanted))
}

// assertSelectsExactly checks that a selection has the anchors for which wanted holds, and no
// others.
func (c comparison) assertSelectsExactly(what string, s list.Selection, wanted func(*list.AcceptedAnchor) bool) {
	c.assertSame(what, idsWhere(slices.Collect(s.Anchors()), nil), idsWhere(c.evaluated.Anchors, wanted))
	c.assertSame("the number of "+what, s.CountAccepted(), len(idsWhere(c.evaluated.Anchors, wanted)))
}

func digests(all []*certs.Certificate) (short []string) {
	for _, c := range all {
		if d := c.Digest().Short(); !slices.Contains(short, d) {
			short = append(short, d)
		}
	}

	return short
}

func (c comparison) assertListsAgree() {
	h := c.province.List
	n := &national.Document{}
	c.assertSame("the whole list", describeAnchors(h.LoadAll()), describeAnchors(c.evaluated))
	var cas []*certs.Certificate
	for _, want := range c.evaluated.Anchors {
		got := c.province.Anchor(want.ID)
		if got == nil || !reflect.DeepEqual(got.Anchor, want.Anchor) {
			c.t.Errorf("%s: Anchor(%s) = %v, want %v", c.name, want.ID, got, want)
			return
		}

		if got.IsSingleSigner() != want.IsSingleSigner() {
			c.t.Errorf("%s: anchor %s: IsSingleSigner() = %v, want %v",
				c.name, want.ID, got.IsSingleSigner(), want.IsSingleSigner())
			return
		}

		for _, at := range []trust.Time{start - 60*day, start, start + 15*day, start + 100*day} {
			c.assertSame("PathAt", digests(got.PathAt(n, at, false)), digests(want.PathAt(n, at, false)))
			c.assertSame("PathAt above", digests(got.PathAt(n, at, true)), digests(want.PathAt(n, at, true)))
		}

		cas = append(cas, slices.DeleteFunc(slices.Clone(want.Path), func(c *certs.Certificate) bool {
			return !c.IsCA
		})...)
	}

	for i, want := range c.evaluated.RefusedAnchors {
		got, _ := c.province.FindRefusedAnchor(&credential.Credential{Anchor: want.ID}, nil)
		c.assertSame("Refused", []any{got.ID, got.Code, h.Refusals()[i].ID, c.province.Anchor(want.ID)}, []any{
			want.ID,
			want.Code,
			want.ID,
			nil,
		})
		if want.Certificate != nil && want.Certificate.IsCA {
			cas = append(cas, want.Certificate)
		}
	}

	c.assertSame("CAs", digests(h.CAs()), digests(cas))
	c.assertSelectsExactly("Direct",
		h.SelectByFlags(list.FlagDirectSigner), func(a *list.AcceptedAnchor) bool { return a.Covers(a.Certificate) })
	c.assertSelectsExactly(
		"seal makers",
		h.SelectByFlags(list.RoleSealMaker.Flag()).ListedAsOf(start-10*day),
		func(a *list.AcceptedAnchor) bool {
			status, _, _ := a.StatusAt(start - 10*day)
			return a.HasRole(list.RoleSealMaker) && status != ""
		},
	)

	expiresSoon := func(a *list.AcceptedAnchor) bool {
		return a.HasRole(list.RoleIssuer) && a.ExpiresAt() >= start && a.ExpiresAt() < start+30*day
	}

	got := idsWhere(slices.Collect(h.SelectByFlags(list.RoleIssuer.Flag()).ExpiringBetween(start, start+30*day)), nil)
	c.assertSame("Ending", slices.Sorted(slices.Values(got)), idsWhere(c.evaluated.Anchors, expiresSoon))
	c.assertSame("CorruptionErr", h.CorruptionErr(), nil)
}

func (c comparison) assertTextSearchesAgree() {
	h := c.province.List
	for _, text := range slices.Concat(sampleCodes, []string{
		"",
		"office 1",
		"bureau",
		c.randomList.certificates[20].SubjectDigest().String(),
	}) {
		c.assertSame(
			"Known "+text,
			idsWhere(slices.Collect(c.province.AnchorsKnownAs(text)), nil),
			idsWhere(c.evaluated.Anchors, func(a *list.AcceptedAnchor) bool {
				texts := append([]string{a.Authority, a.Name}, a.Subjects...)
				if a.Covers(a.Certificate) {
					texts = append(texts, a.Certificate.OrganizationCode(), a.Certificate.SubjectDigest().String())
				}

				return a.HasRole(list.RoleIssuer) && text != "" && slices.Contains(texts, text)
			}),
		)

		c.assertSame(
			"HasAuthority "+text,
			c.province.HasAuthority(text),
			slices.ContainsFunc(c.evaluated.Anchors, func(a *list.AcceptedAnchor) bool {
				return a.Authority == text && !a.HasRole(list.RoleCA)
			}),
		)

		own := slices.DeleteFunc(slices.Clone(c.doc.List.Anchors), func(a list.Anchor) bool {
			return a.Authority != text
		})

		c.assertSame("Part "+text, h.ForAuthority(text).Anchors, own)
	}

	for _, name := range sampleTypes {
		c.assertIncludes("ByType", h.Select(list.ByType(name)), func(a *list.AcceptedAnchor) bool {
			return a.IssuesType(name)
		})
		first := list.FindFirst(h.Select(list.ByCodeType(name)).Entries(), func(a *list.Anchor) bool {
			return a.IssuesCodes(name)
		})

		c.assertSame("ByCodes", first != nil, slices.ContainsFunc(c.doc.List.Anchors, func(a list.Anchor) bool {
			return a.IssuesCodes(name)
		}))
	}
}

func (c comparison) assertCertSearchesAgree() {
	h := c.province.List
	partitions := c.province.CRLPartitions()
	for _, x := range c.randomList.certificates {
		c.assertIncludes("Covering",
			h.Select(list.CoveringTerms(x)...), func(a *list.AcceptedAnchor) bool { return a.Covers(x) })
		c.assertIncludes(
			"BySerial or Below",
			h.Select(list.BySerial(x)).Union(h.SelectUnderCA(x.SameIssuerAndSerial)),
			func(a *list.AcceptedAnchor) bool {
				return slices.ContainsFunc(a.Path, x.SameIssuerAndSerial)
			},
		)

		c.assertSame("CAs by name",
			len(c.province.CAs(x.Subject())) > 0,
			slices.ContainsFunc(h.CAs(), func(ca *certs.Certificate) bool { return ca.Subject() == x.Subject() }))
		got := c.province.CRLPartitionOf(x)
		want := c.referencePartitionOf(partitions, x)
		if (got == nil) != (want == nil) ||
			(got != nil && (got.Point != want.Point || !slices.Equal(got.CRLSubjects, want.CRLSubjects))) {
			c.t.Errorf("%s: CRLPartitionOf(%s) = %v, want %v", c.name, x.SerialText, got, want)
		}

		key := x.KeyID()
		c.assertCandidatesAgree(x, &[]credential.Credential{
			{KID: key[:]}, {KID: append(key[:8:8], ^key[8])},
			{KID: key[:8]}, {},
		}[x.SerialDER[2]%4])
	}
}

func (c comparison) assertCandidatesAgree(carried *certs.Certificate, cred *credential.Credential) {
	signs := func(a *list.AcceptedAnchor) bool {
		return a.Covers(a.Certificate) && registry.MatchesKeyHint(cred, a.Certificate)
	}

	want := idsWhere(c.evaluated.Anchors, signs)
	want = append(want, idsWhere(c.evaluated.Anchors, func(a *list.AcceptedAnchor) bool {
		return a.Certificate.IsCA && len(a.Subjects) > 0 && a.Certificate.Subject() == carried.Issuer() && !signs(a)
	})...)

	search := registry.AnchorSearch{Credential: cred, IssuerNames: []certs.Name{carried.Issuer()}}
	c.assertSame("Candidates", idsWhere(slices.Collect(c.province.CandidateAnchors(search)), nil), want)
	if len(cred.KID) == list.KeyHintSize+1 { // it fits no key, but the index knows only its start
		c.assertSame("CountCandidates is not too low", c.province.CountCandidateAnchors(search) >= len(want), true)
		return
	}

	c.assertSame("CountCandidates", c.province.CountCandidateAnchors(search), len(want))
}

// referencePartitionOf is the rule of CRLPartitionOf as a walk over all anchors and partitions.
func (c comparison) referencePartitionOf(all []*registry.CRLPartition, x *certs.Certificate) *registry.CRLPartition {
	first := func(wanted func(*registry.CRLPartition) bool) *registry.CRLPartition {
		return list.FindFirst(slices.Values(all), func(p *registry.CRLPartition) bool {
			return p.CA == x.Issuer() && wanted(p)
		})
	}

	listed := idsWhere(c.evaluated.Anchors, func(a *list.AcceptedAnchor) bool {
		return a.Certificate.SameIssuerAndSerial(x)
	})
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
