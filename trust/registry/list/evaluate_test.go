package list_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Each case starts from Shanghai's list with the chain of anchors ca, ca.sub and leaf. The national
// entry grants SM2 and the types 111* and seal.
func TestEvaluate(t *testing.T) {
	testCerts := testPKI()
	ids := func(e *list.Evaluated) (ids []string) {
		for _, a := range e.Anchors {
			ids = append(ids, a.ID)
		}

		return ids
	}

	for _, test := range []struct {
		name     string
		accepted []string
		refused  map[string]trust.RefusalCode
		change   func(*list.List, *national.Province)
	}{
		{"all chain", []string{"ca", "ca.sub", "leaf"}, nil, func(*list.List, *national.Province) {}},
		{
			"certificate that cannot be read",
			[]string{"ca", "ca.sub"},
			map[string]trust.RefusalCode{"leaf": trust.Malformed},
			func(l *list.List, _ *national.Province) { l.Anchors[2].Certificate = testCerts.leaf[:90] },
		},
		{
			"CA between cannot be read",
			[]string{"ca"},
			map[string]trust.RefusalCode{"ca.sub": trust.Malformed, "leaf": trust.NotChained},
			func(l *list.List, _ *national.Province) { l.Anchors[1].Certificate = nil },
		},
		{"another root", []string{"ca.sub", "leaf"}, map[string]trust.RefusalCode{"x": trust.NotChained},
			func(l *list.List, _ *national.Province) {
				l.Anchors = []list.Anchor{
					newAnchor("a", testCerts.ca),
					l.Anchors[1],
					l.Anchors[2],
					newAnchor("x", testCerts.stranger),
				}
				l.Anchors[0].CredentialTypes = []string{"222"} // rejected, but still the issuer of the others
			}},
		{"type of another kind", []string{"ca", "ca.sub"}, map[string]trust.RefusalCode{"leaf": trust.OverClaim},
			func(l *list.List, _ *national.Province) { l.Anchors[2].CredentialTypes = []string{"11100001", "222"} }},
		{
			"no pattern at all",
			nil,
			map[string]trust.RefusalCode{"ca": trust.OverClaim, "ca.sub": trust.OverClaim, "leaf": trust.OverClaim},
			func(_ *list.List, e *national.Province) { e.Types = nil },
		},
		{
			"algorithm not granted",
			nil,
			map[string]trust.RefusalCode{"ca": trust.OverClaim, "ca.sub": trust.OverClaim, "leaf": trust.OverClaim},
			func(_ *list.List, e *national.Province) { e.Algorithms = []string{"RS256"} },
		},
		{
			"end entity with subjects",
			[]string{"ca", "ca.sub"},
			map[string]trust.RefusalCode{"leaf": trust.Contradiction},
			func(l *list.List, _ *national.Province) { l.Anchors[2].Subjects = []string{"A"} },
		},
		{"withdrawn counts for the time before", []string{"ca", "ca.sub", "leaf"}, nil,
			func(l *list.List, _ *national.Province) { l.Anchors[2].Status = list.Withdrawn }},
		{"one certificate in two anchors", []string{"ca", "ca.sub", "leaf", "x"}, nil,
			func(l *list.List, _ *national.Province) { l.Anchors = append(l.Anchors, newAnchor("x", testCerts.ca)) }},
		{
			"authority of another province",
			[]string{"ca", "ca.sub"},
			map[string]trust.RefusalCode{"leaf": trust.OverClaim},
			func(l *list.List, _ *national.Province) { l.Anchors[2].Authority = "11330000MB0000000A" },
		},
		{"ministry", []string{"ca", "ca.sub"}, map[string]trust.RefusalCode{"leaf": trust.OverClaim},
			func(l *list.List, _ *national.Province) { l.Anchors[2].Authority = "11100000000013338W" }},
		{
			"authorities that the national list grants",
			[]string{"ca", "ca.sub", "leaf"},
			nil,
			func(l *list.List, e *national.Province) {
				l.Anchors[0].Authority = "11330000MB0000000A"
				l.Anchors[2].Authority = "11100000000013338W"
				e.Authorities = []string{"11330000*", "11100000000013338W"}
			},
		},
		{
			"maker of seals from another province",
			[]string{"ca", "ca.sub", "leaf"},
			nil,
			func(l *list.List, _ *national.Province) {
				l.Anchors[2].Authority = "911101080000000000"
				l.Anchors[2].Roles = []list.Role{list.RoleSealMaker}
			},
		},
		{
			"region of another province as the authority",
			[]string{"ca", "ca.sub"},
			map[string]trust.RefusalCode{"leaf": trust.OverClaim},
			func(l *list.List, _ *national.Province) { l.Anchors[2].Authority = "330100" },
		},
		{"authority of no province", []string{"ca", "ca.sub", "leaf"}, nil,
			func(l *list.List, _ *national.Province) { l.Anchors[2].Authority = "police" }},
	} {
		l := newFirstList()
		e := newNationalEntry()
		test.change(l, e)
		d := signWithQuorum(t, l)
		roots := []*certs.Certificate{rootCert()}
		got := list.Evaluate(d, e, roots)
		assertRestoredFromFindings(t, test.name, d, e, roots, got)
		refused := map[string]trust.RefusalCode{}
		for _, r := range got.RefusedAnchors {
			refused[r.ID] = r.Code
			if r.Detail == "" {
				t.Errorf("%s: Refused %s has no detail, want why", test.name, r.ID)
			}
		}

		if test.name == "another root" {
			test.refused["a"] = trust.OverClaim
		}

		if !slices.Equal(ids(got), test.accepted) {
			t.Errorf("%s: Evaluate() accepts %v, want %v", test.name, ids(got), test.accepted)
		}

		if fmt.Sprint(refused) != fmt.Sprint(test.refused) && len(refused)+len(test.refused) > 0 {
			t.Errorf("%s: Evaluate() refuses %v, want %v", test.name, got.RefusedAnchors, test.refused)
		}

		for _, a := range got.Anchors {
			if a.Province != e.Code {
				t.Errorf("%s: anchor %s: Province = %v, want %v", test.name, a.ID, a.Province, e.Code)
			}

			if a.Path[0] != a.Certificate {
				t.Errorf("%s: anchor %s: the path does not start with the anchor's certificate", test.name, a.ID)
			}

			if len(a.Path) == 1 {
				t.Errorf("%s: anchor %s: the path has no issuer", test.name, a.ID)
			}
		}
	}
}

// The list's anchors are a CA below the root, its subordinate CA, and an end entity below that.
func TestPathsEndInTheRoot(t *testing.T) {
	got := list.Evaluate(signWithQuorum(t, newFirstList()), newNationalEntry(), []*certs.Certificate{rootCert()})
	for i, want := range []int{2, 3, 4} {
		path := got.Anchors[i].Path
		if len(path) != want {
			t.Errorf("Path of %s has %d certificates, want %d up to the root", got.Anchors[i].ID, len(path), want)
		} else if path[len(path)-1].Digest() != rootCert().Digest() {
			t.Errorf("Path of %s does not end in the root", got.Anchors[i].ID)
		}
	}
}

// A CA's path length limit also applies to end entities, whose paths extend those of their CAs.
func TestPathLength(t *testing.T) {
	const rootKey, narrowKey, deepKey = 10, 15, 16

	testCerts := testPKI()
	template := certs.Template{CommonName: "narrow CA", IsCA: true, PathLen: 0, NotBefore: start, NotAfter: start + day}
	narrow := must(certs.Issue(rand.Reader, template, testKey(narrowKey).Public(), rootCert(), testKey(rootKey)))
	wide := must(certs.Parse(narrow))
	wide.PathLen = -1 // lets certs issue a CA below one that allows none
	template.CommonName = "CA too deep"
	template.PathLen = -1
	deep := must(certs.Issue(rand.Reader, template, testKey(deepKey).Public(), wide, testKey(narrowKey)))
	template.CommonName = "entity"
	template.IsCA = false
	narrowCA := must(certs.Parse(narrow))
	under := must(certs.Issue(rand.Reader, template, testKey(17).Public(), narrowCA, testKey(narrowKey)))
	tooDeep := must(certs.Issue(rand.Reader, template, testKey(18).Public(), must(certs.Parse(deep)), testKey(deepKey)))
	l := newFirstList()
	l.Anchors = []list.Anchor{
		newAnchor("a-narrow", narrow),
		newAnchor("b-deep", deep),
		newAnchor("c-under", under),
		newAnchor("d-too-deep", tooDeep),
		newAnchor("e-ca", testCerts.ca),
	}
	got := list.Evaluate(signWithQuorum(t, l), newNationalEntry(), []*certs.Certificate{rootCert()})
	var accepted []string
	for _, a := range got.Anchors {
		accepted = append(accepted, a.ID)
	}

	// A CA anchor issues certificates, so it counts as an intermediate.
	if want := []string{"a-narrow", "c-under", "e-ca"}; !slices.Equal(accepted, want) {
		t.Errorf("Evaluate() = %v counting and %v refused, want %v counting", accepted, got.RefusedAnchors, want)
	}

	i := slices.IndexFunc(got.RefusedAnchors, func(r list.RefusedAnchor) bool { return r.ID == "d-too-deep" })
	if i < 0 || got.RefusedAnchors[i].Code != trust.NotChained {
		t.Errorf("Evaluate() refused %v, want d-too-deep among them as %s", got.RefusedAnchors, trust.NotChained)
	}
}

// A CA anchor covers the end entities whose code or name it lists. An end-entity anchor covers only
// itself.
func TestAnchorCovers(t *testing.T) {
	testCerts := testPKI()
	issue := func(t certs.Template, keyIndex int) *certs.Certificate {
		t.NotBefore = start
		t.NotAfter = start + day
		ca := must(certs.Parse(testCerts.ca))
		return must(certs.Parse(must(certs.Issue(rand.Reader, t, testKey(keyIndex).Public(), ca, testKey(11)))))
	}

	listed := issue(certs.Template{CommonName: "listed", OrganizationCode: "11310000MB0000000B"}, 30)
	named := issue(certs.Template{CommonName: "named"}, 31)
	company := issue(certs.Template{CommonName: "a company", OrganizationCode: "91310000YY"}, 32)
	bare := issue(certs.Template{CommonName: "without a code"}, 33)
	below := issue(certs.Template{
		CommonName:       "CA of the listed",
		OrganizationCode: "11310000MB0000000B",
		IsCA:             true,
		PathLen:          -1,
	}, 34)
	l := newFirstList()
	l.Anchors[0].Subjects = []string{"11310000MB0000000B", named.SubjectDigest().String()}
	e := list.Evaluate(signWithQuorum(t, l), newNationalEntry(), []*certs.Certificate{rootCert()})
	ca := e.Anchors[0]
	sub := e.Anchors[1]
	leaf := e.Anchors[2]
	own := must(certs.Parse(testCerts.leaf))
	for _, test := range []struct {
		name string
		a    *list.AcceptedAnchor
		leaf *certs.Certificate
		want bool
	}{
		{"listed code", ca, listed, true},
		{"listed name", ca, named, true},
		{"another code", ca, company, false},
		{"no code", ca, bare, false},
		{"a CA with a listed code", ca, below, false},
		{"the CA itself", ca, ca.Certificate, false},
		{"empty subjects", sub, listed, false},
		{"empty subjects, an authority", sub, own, false},
		{"end entity itself", leaf, own, true},
		{"end entity for another", leaf, listed, false},
	} {
		if got := test.a.Covers(test.leaf); got != test.want {
			t.Errorf("%s: Covers() = %v, want %v", test.name, got, test.want)
		}
	}
}

// The default anchor is an issuer of the type 11100001 in the format HT1.
func TestGrants(t *testing.T) {
	a := newAnchor("a", nil)
	for _, test := range []struct {
		name      string
		got, want bool
	}{
		{"IssuesType(granted)", a.IssuesType("11100001"), true},
		{"IssuesType(another)", a.IssuesType("11100002"), false},
		{"AllowsFormat(granted)", a.AllowsFormat("HT1"), true},
		{"AllowsFormat(another)", a.AllowsFormat("PDF"), false},
		{"HasRole(issuer)", a.HasRole(list.RoleIssuer), true},
		{"HasRole(sealMaker)", a.HasRole(list.RoleSealMaker), false},
	} {
		if test.got != test.want {
			t.Errorf("%s = %v, want %v", test.name, test.got, test.want)
		}
	}

	a.Roles = []list.Role{list.RoleSealMaker}
	if a.IssuesType("11100001") {
		t.Error("IssuesType() of a seal maker = true, want false")
	}
}

func TestStatusAt(t *testing.T) {
	a := list.Anchor{
		History: []list.Period{
			{Status: list.Granted, Since: 100},
			{Status: list.Suspended, Since: 200, Reason: "audit"},
		},
		Status: list.Withdrawn,
		Since:  300,
		Reason: "merged",
	}
	for _, test := range []struct {
		at     trust.Time
		status list.Status
		since  trust.Time
		reason string
	}{
		{99, "", 0, ""},
		{100, list.Granted, 100, ""},
		{199, list.Granted, 100, ""},
		{200, list.Suspended, 200, "audit"},
		{299, list.Suspended, 200, "audit"},
		{300, list.Withdrawn, 300, "merged"},
		{1 << 40, list.Withdrawn, 300, "merged"},
	} {
		status, since, reason := a.StatusAt(test.at)
		if status != test.status {
			t.Errorf("StatusAt(%d): status = %q, want %q", test.at, status, test.status)
		}

		if since != test.since {
			t.Errorf("StatusAt(%d): since = %v, want %v", test.at, since, test.since)
		}

		if reason != test.reason {
			t.Errorf("StatusAt(%d): reason = %q, want %q", test.at, reason, test.reason)
		}
	}
}

// TestStatusSigners checks who may sign a status batch at a log position.
func TestStatusSigners(t *testing.T) {
	const (
		operatorKey = 20
		oldKey      = 21 // the authority's, before position 100
		newKey      = 22 // the authority's, from position 100 on
		unlistedKey = 40
	)

	l := newFirstList()
	l.Anchors[0].Authority = "hospital"
	l.Anchors[0].StatusSigner = list.SignerOperator
	self := l.Anchors[2].Authority
	for _, test := range []struct {
		name        string
		keyIndex    int
		authority   string
		operator    bool
		position    uint64
		want        trust.RefusalCode
		outsideSpan bool
	}{
		{name: "own key", keyIndex: oldKey, authority: self, want: ""},
		{name: "last position of the span", keyIndex: oldKey, authority: self, position: 99, want: ""},
		{
			name:        "after the span",
			keyIndex:    oldKey,
			authority:   self,
			position:    100,
			want:        trust.UnknownKey,
			outsideSpan: true,
		},
		{
			name:        "before the span",
			keyIndex:    newKey,
			authority:   self,
			position:    99,
			want:        trust.UnknownKey,
			outsideSpan: true,
		},
		{name: "open span", keyIndex: newKey, authority: self, position: 1 << 50, want: ""},
		{name: "operator", keyIndex: operatorKey, authority: "hospital", operator: true, position: 7, want: ""},
		{
			name:      "operator for an authority that signs itself",
			keyIndex:  operatorKey,
			authority: self,
			operator:  true,
			position:  7,
			want:      trust.UnknownKey,
		},
		{
			name:      "operator's key as the authority's own",
			keyIndex:  operatorKey,
			authority: "hospital",
			position:  7,
			want:      trust.UnknownKey,
		},
		{
			name:      "own key as the operator's",
			keyIndex:  oldKey,
			authority: self,
			operator:  true,
			position:  7,
			want:      trust.UnknownKey,
		},
		{
			name:      "another authority's key",
			keyIndex:  oldKey,
			authority: "hospital",
			position:  7,
			want:      trust.UnknownKey,
		},
		{name: "a stranger", keyIndex: unlistedKey, authority: self, position: 7, want: trust.UnknownKey},
		{name: "unknown authority", keyIndex: oldKey, authority: "nobody", position: 7, want: trust.UnknownAuthority},
	} {
		m := statuslog.LeafMeta{
			Province:  l.Province,
			KeyID:     testKey(test.keyIndex).Public().ID(),
			Authority: test.authority,
			Operator:  test.operator,
			Position:  test.position,
		}
		counter := statuslog.NewCounter(l)
		got, _ := counter.KeyAtPosition(m)
		err := counter.CheckSigner(m)
		if refusalCode(err) != test.want {
			t.Errorf("%s: CheckSigner() = %v, want %q", test.name, err, test.want)
		}

		if (err == nil) != got.Equal(testKey(test.keyIndex).Public()) {
			t.Errorf("%s: KeyAtPosition() = %v, want the signer's key: %t", test.name, got, err == nil)
		}

		if errors.Is(err, list.ErrOutsideSpan) != test.outsideSpan {
			t.Errorf("%s: CheckSigner() = %v, want ErrOutsideSpan: %t", test.name, err, test.outsideSpan)
		}
	}
}

func BenchmarkEvaluate(b *testing.B) {
	testCerts := testPKI()
	l := newFirstList()
	sub := must(certs.Parse(testCerts.sub))
	for i := range 2000 {
		t := certs.Template{CommonName: fmt.Sprint("authority ", i), NotBefore: start, NotAfter: start + day}
		l.Anchors = append(
			l.Anchors,
			newAnchor(
				fmt.Sprintf("m%06d", i),
				must(certs.Issue(rand.Reader, t, testKey(13).Public(), sub, testKey(12))),
			),
		)
	}

	d := signWithQuorum(b, l)
	roots := []*certs.Certificate{rootCert()}
	for b.Loop() {
		if e := list.Evaluate(d, newNationalEntry(), roots); len(e.RefusedAnchors) > 0 {
			b.Fatalf("Evaluate() refused %v, want none", e.RefusedAnchors[0])
		}
	}

	b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N)/float64(len(l.Anchors)), "µs/anchor")
}
