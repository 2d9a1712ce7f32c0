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
	w := apitest.SharedWorld(t)
	f := w.NewServerWith(t, apitest.WithFeature(t, Feature(), w.NewFeatureHost()))
	getTypes := func(query string) (got api.CredentialTypes, tag string) {
		sent := f.Send(apitest.Request{Path: "/v1/credential-types" + query})
		apitest.ReadJSON(t, sent, &got)
		return got, sent.Header().Get("ETag")
	}

	before, tag := getTypes("")
	if got := len(before.Nationwide); got != 10 {
		t.Fatalf("nationwide kinds = %v, want 10", got)
	}

	if len(before.Uncatalogued) == 0 {
		t.Fatalf("response = %+v, want uncatalogued types", before)
	}

	if got := before.Uncatalogued[0].IssuedIn; !slices.Contains(got, "310000") {
		t.Fatalf("IssuedIn = %v, want 310000 among them", got)
	}

	if names, _ := getTypes("?issuers=false"); len(names.Members)+len(names.Uncatalogued) > 0 {
		t.Errorf("without issuers = %+v, want only the catalogue", names)
	}

	apitest.AssertProblem(t, f.Send(apitest.Request{Path: "/v1/credential-types?issuers=x"}).Result(), 400, "malformed")

	const added = "11990000000000001G777"
	err := w.PublishList(t.Context(), func(l *list.List) {
		for i := range l.Anchors {
			if a := &l.Anchors[i]; a.HasRole(list.RoleIssuer) {
				a.CredentialTypes = append(slices.Clone(a.CredentialTypes), added)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}

	after, newTag := getTypes("")
	if newTag == tag {
		t.Errorf("ETag after a new trust list = %s, want a new one", newTag)
	}

	if !slices.ContainsFunc(after.Uncatalogued, func(c api.CredentialType) bool { return c.Code == added }) {
		t.Errorf("uncatalogued types = %+v, want %s among them", after.Uncatalogued, added)
	}
}

// The catalogue says which provinces issue each type. Suspended and rejected anchors do not count.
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
	listVersions := map[trust.Province]listVersion{}
	addListToView := func(p *trusttest.Province, change func(*list.List)) {
		trustList := list.Evaluate(p.NextList(change), &p.Entry, n.Roots).ToIndexed()
		v.Provinces[p.Entry.Code] = &registry.Province{
			Code:  p.Entry.Code,
			Entry: &p.Entry,
			List:  trustList,
			Head:  p.NextHead(w.Now(), nil),
		}
		listVersions[p.Entry.Code] = listVersionOf(trustList)
	}

	addListToView(shanghai, func(l *list.List) { l.OpenedTypes = []string{"card"} })
	addListToView(zhejiang, func(l *list.List) {
		l.Anchors[1].Status = list.Suspended
		broken := slices.Clone(l.Anchors[2].Certificate)
		broken[len(broken)-1] ^= 1
		l.Anchors[2].Certificate = broken
	})

	h := &handler{}
	got := buildCatalogueWithIssuers(&v, h.loadIssuedTypes(&v, listVersions))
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

	if len(got.Members) != 3 {
		t.Fatalf("members = %v, want three", got.Members)
	}

	if !got.Members[1].Known {
		t.Errorf("member with a trust list = %+v, want it known", got.Members[1])
	}

	if got.Members[2].Known {
		t.Errorf("member without a trust list = %+v, want it unknown", got.Members[2])
	}

	h.typesByListVersion[listVersions["310000"]] = nil
	for i := range maxUncatalogued + 5 {
		h.typesByListVersion[listVersions["310000"]] = append(
			h.typesByListVersion[listVersions["310000"]],
			fmt.Sprint("invented", i),
		)
	}

	flooded := buildCatalogueWithIssuers(&v, h.loadIssuedTypes(&v, listVersions))
	if got, want := len(flooded.Uncatalogued), maxUncatalogued; got != want {
		t.Errorf("uncatalogued types after a flood = %v, want %v", got, want)
	}

	if got := flooded.MoreUncatalogued; got != 5 {
		t.Errorf("MoreUncatalogued = %v, want 5", got)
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

	trustList := list.Evaluate(p.NextList(nil), &p.Entry, w.NextNational(nil).Roots).ToIndexed()
	for b.Loop() {
		if types, err := issuedTypes(trustList); len(types) != 500 {
			b.Fatal(len(types), err)
		}
	}
}
