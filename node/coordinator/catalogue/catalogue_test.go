//go:build integration

package catalogue

import (
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestMain(m *testing.M) { apitest.Main(m) }

func TestRoute(t *testing.T) {
	w := apitest.Open(t)
	f := w.NewServerWith(t, apitest.WithFeature(t, Feature(), w.NewFeatureHost()))
	get := func(query string) (got api.CredentialTypes, tag string) {
		sent := f.Send(apitest.Request{Path: "/v1/credential-types" + query})
		apitest.ReadJSON(t, sent, &got)
		return got, sent.Header().Get("ETag")
	}

	before, tag := get("")
	if len(before.Nationwide) != 10 ||
		len(before.Uncatalogued) == 0 ||
		!slices.Contains(before.Uncatalogued[0].IssuedIn, "310000") {
		t.Fatalf("response = %+v, want the ten kinds and the types of 310000", before)
	}

	if names, _ := get("?issuers=false"); len(names.Members)+len(names.Uncatalogued) > 0 {
		t.Errorf("without issuers = %+v, want only the catalogue", names)
	}

	apitest.WantProblem(t, f.Send(apitest.Request{Path: "/v1/credential-types?issuers=x"}).Result(), 400, "malformed")

	const added = "11990000000000001G777"
	err := w.Publish(t.Context(), func(l *list.List) {
		for i := range l.Anchors {
			if a := &l.Anchors[i]; a.HasRole(list.RoleIssuer) {
				a.CredentialTypes = append(slices.Clone(a.CredentialTypes), added)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}

	after, newTag := get("")
	if newTag == tag ||
		!slices.ContainsFunc(after.Uncatalogued, func(c api.CredentialType) bool { return c.Code == added }) {
		t.Errorf("after a new trust list = %+v with the tag %s, want the new type and a new tag", after, newTag)
	}
}

func TestSurvey(t *testing.T) {
	w := trusttest.NewWorld(trusttest.Config{Time: 1_800_000_000})
	shanghai := w.Admit("310000")
	zhejiang := w.Admit("330000")
	w.Admit("440000") // has no trust list
	shanghai.AddAuthority(trusttest.AuthorityConfig{ID: "a", Types: []string{"card", "marriage", "local"}})
	zhejiang.AddAuthority(trusttest.AuthorityConfig{ID: "a", Types: []string{"card", "divorce"}})
	zhejiang.AddAuthority(trusttest.AuthorityConfig{ID: "b", Types: []string{"birth"}})
	zhejiang.AddAuthority(trusttest.AuthorityConfig{ID: "c", Types: []string{"marriage"}})
	n := w.NextNational(func(l *national.List) {
		l.Catalogue = national.Catalogue{
			{Code: "birth", NameZH: "出生医学证明", DefinedBy: "部"},
			{Code: "card", NameZH: "居民身份证", DefinedBy: "部", Sensitive: true},
			{Code: "divorce", NameZH: "离婚证", DefinedBy: "部", Kind: "结（离）婚证"},
			{Code: "marriage", NameZH: "结婚证", DefinedBy: "部", Kind: "结（离）婚证"},
		}
	})

	v := registry.View{National: n, Provinces: map[trust.Province]*registry.Province{}}
	editions := map[trust.Province]listVersion{}
	hold := func(p *trusttest.Province, change func(*list.List)) {
		held := list.Evaluate(p.NextList(change), &p.Entry, n.Roots).ToIndexed()
		v.Provinces[p.Entry.Code] = &registry.Province{
			Code:  p.Entry.Code,
			Entry: &p.Entry,
			List:  held,
			Head:  p.NextHead(w.Now(), nil),
		}
		editions[p.Entry.Code] = listVersionOf(held)
	}

	hold(shanghai, func(l *list.List) { l.OpenedTypes = []string{"card"} })
	hold(zhejiang, func(l *list.List) {
		l.Anchors[1].Status = list.Suspended
		broken := slices.Clone(l.Anchors[2].Certificate)
		broken[len(broken)-1] ^= 1
		l.Anchors[2].Certificate = broken
	})

	h := &handler{}
	got := buildCatalogueWithIssuers(&v, h.loadIssuedTypes(&v, editions))
	var types []string
	for _, c := range slices.Concat(got.Types, got.Uncatalogued) {
		types = append(types, fmt.Sprint(c.Code, c.IssuedIn, c.OpenedIn))
	}

	want := []string{
		"birth[] []",
		"card[310000 330000] [310000]",
		"divorce[330000] []",
		"marriage[310000] []",
		"local[310000] []",
	}
	if !slices.Equal(types, want) {
		t.Errorf("types = %q, want %q", types, want)
	}

	for i, want := range map[int]string{0: "[birth] []", 2: "[] []", 7: "[divorce marriage] [310000 330000]"} {
		if k := got.Nationwide[i]; fmt.Sprint(k.Types, k.IssuedIn) != want {
			t.Errorf("%s = %v in %v, want %s", k.Name.ZH, k.Types, k.IssuedIn, want)
		}
	}

	if m := got.Members; len(m) != 3 || !m[1].Known || m[2].Known {
		t.Errorf("members = %v, want the last of three unknown", m)
	}

	h.typesByListVersion[editions["310000"]] = nil
	for i := range maxUncatalogued + 5 {
		h.typesByListVersion[editions["310000"]] = append(
			h.typesByListVersion[editions["310000"]],
			fmt.Sprint("invented", i),
		)
	}

	if got := buildCatalogueWithIssuers(
		&v,
		h.loadIssuedTypes(&v, editions),
	); len(got.Uncatalogued) != maxUncatalogued ||
		got.MoreUncatalogued != 5 {
		t.Errorf("a flood in the cached types gave %d and %d more, want %d and 5",
			len(got.Uncatalogued), got.MoreUncatalogued, maxUncatalogued)
	}
}

// BenchmarkIssuedTypes reads one of 34 lists that have 62,000 anchors together.
func BenchmarkIssuedTypes(b *testing.B) {
	w := trusttest.NewWorld(trusttest.Config{Time: 1_800_000_000})
	p := w.Admit("310000")
	for i := range 62_000 / 34 {
		p.AddAuthority(trusttest.AuthorityConfig{
			ID:    fmt.Sprintf("a%04d", i),
			Types: []string{fmt.Sprintf("11990000000000001G%03d", i%500)},
		})
	}

	held := list.Evaluate(p.NextList(nil), &p.Entry, w.NextNational(nil).Roots).ToIndexed()
	for b.Loop() {
		if types, err := issuedTypes(held); len(types) != 500 {
			b.Fatal(len(types), err)
		}
	}
}
