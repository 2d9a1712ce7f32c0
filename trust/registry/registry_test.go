package registry_test

import (
	"crypto/rand"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	now        trust.Time = 1_780_000_000
	day        trust.Time = 24 * 60 * 60
	localCode             = trust.Province("310000")
	remoteCode            = trust.Province("330000")
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}

// newNationalList returns a national list in force, with only the fields that this package reads.
func newNationalList(entries ...national.Province) *national.Document {
	return &national.Document{
		List: national.List{Sequence: 3, NextUpdate: now + day, Policy: national.DefaultPolicy(), Provinces: entries},
	}
}

func newNationalEntry(code trust.Province) *national.Province {
	return &national.Province{
		Code:       code,
		Status:     national.Admitted,
		Since:      1,
		Algorithms: []string{"SM2"},
		Types:      []string{"t"},
	}
}

func newHead(code trust.Province, issued trust.Time) *head.Document {
	return &head.Document{
		Head:   head.Head{Province: code, Sequence: 1, Issued: issued, NationalList: head.NationalRef{Sequence: 3}},
		Digest: trust.Digest{7},
	}
}

// newTrustList returns an evaluated list with these anchors, whose certificates are all national
// roots.
func newTrustList(code trust.Province, anchors ...list.Anchor) *list.Indexed {
	l := list.List{Province: code, NextUpdate: now + day, Anchors: anchors}
	var roots []*certs.Certificate
	for _, a := range anchors {
		roots = append(roots, must(certs.Parse(a.Certificate)))
	}

	return list.Evaluate(&list.Document{List: l}, newNationalEntry(code), roots).ToIndexed()
}

func newAnchor(id string, der []byte) list.Anchor {
	return list.Anchor{
		ID:              id,
		Authority:       "A-" + id,
		Roles:           []list.Role{list.RoleIssuer},
		Certificate:     der,
		CredentialTypes: []string{"t"},
		Status:          list.Granted,
		Since:           1,
	}
}

func newSelfSignedCert(key *sm2sig.PrivateKey, name string) []byte {
	return must(certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName: name,
		NotBefore:  now - day,
		NotAfter:   now + day,
	}, key))
}

func noChange(*registry.View, *registry.Province) {}

// newView returns a view of one province with fresh data, after applying change.
func newView(change func(v *registry.View, p *registry.Province)) *registry.View {
	p := &registry.Province{
		Code:  localCode,
		Entry: newNationalEntry(localCode),
		List:  newTrustList(localCode),
		Head:  newHead(localCode, now),
	}
	v := registry.View{
		LocalProvince: localCode,
		National:      newNationalList(),
		Provinces:     map[trust.Province]*registry.Province{localCode: p},
	}
	change(&v, p)
	return registry.NewView(v)
}

// Age reports how fresh a province's data is, and which part decides that. Each case starts from
// fresh data under national list 3. A head is stale after 300 s, and the grace period is a day.
func TestAge(t *testing.T) {
	for _, r := range []struct {
		name   string
		change func(v *registry.View, p *registry.Province)
		want   registry.Freshness
		part   registry.EvidencePart
	}{
		{"fresh", func(*registry.View, *registry.Province) {}, registry.Fresh, registry.PartNone},
		{
			"head at maxHeadAge",
			func(_ *registry.View, p *registry.Province) { p.Head.Issued = now - 300 },
			registry.Fresh,
			registry.PartNone,
		},
		{
			"head of an earlier epoch",
			func(_ *registry.View, p *registry.Province) { p.Entry.Epoch++ },
			registry.Unavailable,
			registry.PartEpoch,
		},
		{"fewer leaves than the head pins", func(_ *registry.View, p *registry.Province) {
			p.Head.Log.Size = 2
			p.Log.Size = 1
		}, registry.Unavailable, registry.PartHead},
		{
			"head older",
			func(_ *registry.View, p *registry.Province) { p.Head.Issued = now - 301 },
			registry.Stale,
			registry.PartHead,
		},
		{
			"head of a clock ahead",
			func(_ *registry.View, p *registry.Province) { p.Head.Issued = now + 30 },
			registry.Fresh,
			registry.PartNone,
		},
		{"own head too", func(_ *registry.View, p *registry.Province) {
			p.IsLocal = true
			p.Head.Issued = now - 301
		}, registry.Stale, registry.PartHead},
		{
			"end of grace",
			func(_ *registry.View, p *registry.Province) { p.Head.Issued = now - 300 - day },
			registry.Stale,
			registry.PartHead,
		},
		{
			"past grace",
			func(_ *registry.View, p *registry.Province) { p.Head.Issued = now - 301 - day },
			registry.Expired,
			registry.PartHead,
		},
		{"clocks of its own", func(_ *registry.View, p *registry.Province) {
			p.Entry.Clocks = &national.Clocks{HeadInterval: 5, MaxHeadAge: 10, Grace: 20}
			p.Head.Issued = now - 31
		}, registry.Expired, registry.PartHead},
		{"longer clocks of its own", func(_ *registry.View, p *registry.Province) {
			p.Entry.Clocks = &national.Clocks{HeadInterval: 5, MaxHeadAge: 3600, Grace: 20}
			p.Head.Issued = now - 3600
		}, registry.Fresh, registry.PartNone},
		{
			"trust list",
			func(_ *registry.View, p *registry.Province) { p.List.NextUpdate = now - 1 },
			registry.Stale,
			registry.PartTrustList,
		},
		{"trust list and head: the first of equals", func(_ *registry.View, p *registry.Province) {
			p.List.NextUpdate = now - 1
			p.Head.Issued = now - 301
		}, registry.Stale, registry.PartTrustList},
		{"trust list stale, head past grace: the worse", func(_ *registry.View, p *registry.Province) {
			p.List.NextUpdate = now - 1
			p.Head.Issued = now - 301 - day
		}, registry.Expired, registry.PartHead},
		{
			"national list",
			func(v *registry.View, _ *registry.Province) { v.National.NextUpdate = now - 1 },
			registry.Stale,
			registry.PartNationalList,
		},
		{
			"contested",
			func(v *registry.View, _ *registry.Province) { v.IsContested = true },
			registry.Stale,
			registry.PartNationalFork,
		},
		{"contested and past grace", func(v *registry.View, _ *registry.Province) {
			v.IsContested = true
			v.National.NextUpdate = now - 1 - day
		}, registry.Expired, registry.PartNationalList},
		{
			"newer national list named",
			func(_ *registry.View, p *registry.Province) { p.Head.NationalList.Sequence = 4 },
			registry.Stale,
			registry.PartNewerNationalList,
		},
		{"newer national list named by a suspended province", func(_ *registry.View, p *registry.Province) {
			p.Head.NationalList.Sequence = 4
			p.Entry.Status = national.Suspended
		}, registry.Fresh, registry.PartNone},
		{"newer national list named by an equivocating province", func(_ *registry.View, p *registry.Province) {
			p.Head.NationalList.Sequence = 4
			p.Equivocation = &registry.Evidence{}
		}, registry.Stale, registry.PartEquivocation},
		{
			"no list",
			func(_ *registry.View, p *registry.Province) { p.List = nil },
			registry.Unavailable,
			registry.PartTrustList,
		},
		{"list keys dropped", func(_ *registry.View, p *registry.Province) {
			p.ListKeysRevoked = true
			p.List.NextUpdate = now - 1
		}, registry.Unavailable, registry.PartListKeys},
		{"log dropped", func(_ *registry.View, p *registry.Province) {
			p.Head.Log.Size = 3
			p.Log.Size = 0
		}, registry.Unavailable, registry.PartHead},
		{
			"no head",
			func(_ *registry.View, p *registry.Province) { p.Head = nil },
			registry.Unavailable,
			registry.PartHead,
		},
		{
			"no entry",
			func(_ *registry.View, p *registry.Province) { p.Entry = nil },
			registry.Unavailable,
			registry.PartTrustList,
		},
		{
			"no national list",
			func(v *registry.View, _ *registry.Province) { v.National = nil },
			registry.Unavailable,
			registry.PartNationalList,
		},
		{"withdrawn, last head", func(_ *registry.View, p *registry.Province) {
			p.Entry.Status = national.Withdrawn
			p.Entry.LastHead = &national.HeadRef{Digest: p.Head.Digest}
			p.Head.Issued = now - 100*day
			p.List.NextUpdate = now - 90*day
		}, registry.Fresh, registry.PartNone},
		{"withdrawn, last head, list keys dropped", func(_ *registry.View, p *registry.Province) {
			p.Entry.Status = national.Withdrawn
			p.Entry.LastHead = &national.HeadRef{Digest: p.Head.Digest}
			p.ListKeysRevoked = true
		}, registry.Unavailable, registry.PartListKeys}, // the same as for later members, which reject that list
		{"withdrawn, another head", func(_ *registry.View, p *registry.Province) {
			p.Entry.Status = national.Withdrawn
			p.Entry.LastHead = &national.HeadRef{Sequence: 1, Digest: trust.Digest{8}}
			p.Head.Issued = now - 100*day
		}, registry.Expired, registry.PartHead},
		{"withdrawn, an earlier head", func(_ *registry.View, p *registry.Province) {
			p.Entry.Status = national.Withdrawn
			p.Entry.LastHead = &national.HeadRef{Sequence: 2, Digest: trust.Digest{8}}
			p.Head.Issued = now - 100*day
		}, registry.Expired, registry.PartHead},
		{"withdrawn, a later head", func(_ *registry.View, p *registry.Province) {
			p.Entry.Status = national.Withdrawn
			p.Entry.LastHead = &national.HeadRef{Sequence: 1, Digest: trust.Digest{8}}
			p.Head.Sequence = 2
			p.Head.Issued = now - 100*day
			p.List.NextUpdate = now - 90*day
		}, registry.Fresh, registry.PartNone},
		{"withdrawn, a later head of another epoch", func(_ *registry.View, p *registry.Province) {
			p.Entry.Status = national.Withdrawn
			p.Entry.LastHead = &national.HeadRef{Epoch: 2, Sequence: 1, Digest: trust.Digest{8}}
			p.Head.Sequence = 2
			p.Head.Issued = now - 100*day
		}, registry.Expired, registry.PartHead},
		{"withdrawn, a later head, two tongues", func(_ *registry.View, p *registry.Province) {
			p.Entry.Status = national.Withdrawn
			p.Entry.LastHead = &national.HeadRef{Sequence: 1, Digest: trust.Digest{8}}
			p.Head.Sequence = 2
			p.Equivocation = &registry.Evidence{}
		}, registry.Stale, registry.PartEquivocation},
		{"withdrawn, a later head, list keys dropped", func(_ *registry.View, p *registry.Province) {
			p.Entry.Status = national.Withdrawn
			p.Entry.LastHead = &national.HeadRef{Sequence: 1, Digest: trust.Digest{8}}
			p.Head.Sequence = 2
			p.ListKeysRevoked = true
		}, registry.Unavailable, registry.PartListKeys},
	} {
		v := newView(r.change)
		if got := v.Age(localCode, now); got.Freshness != r.want || got.Part != r.part {
			t.Errorf("%s: Age = %s by %s, want %s by %s", r.name, got.Freshness, got.Part, r.want, r.part)
		}
	}

	if got := newView(noChange).Age(remoteCode, now); got.Freshness != registry.Unavailable {
		t.Errorf("Age of a province not in the view = %s, want unavailable", got.Freshness)
	}

	stale := newView(func(_ *registry.View, p *registry.Province) { p.Head.Issued = now - 400 })
	if got := stale.Age(localCode, now); got.StaleSince != now-100 {
		t.Errorf("Age.StaleSince = %s, want %s", got.StaleSince, now-100)
	}
}

func anchorIDs(anchors []*list.AcceptedAnchor) (found []string) {
	for _, a := range anchors {
		found = append(found, string(a.Province)+"/"+a.ID)
	}

	return found
}

// A credential's province, anchor ID, key hint and chain select the anchors that may have signed
// it. The anchor x belongs to the authority A-x.
func TestCandidateAnchors(t *testing.T) {
	key1 := must(sm2sig.Generate(rand.Reader))
	key2 := must(sm2sig.Generate(rand.Reader))
	a := newSelfSignedCert(key1, "a")
	b := newSelfSignedCert(key2, "b")
	renewed := newSelfSignedCert(key1, "a renewed")
	ca := must(certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName: "ca",
		NotBefore:  now - day,
		NotAfter:   now + day,
		IsCA:       true,
		PathLen:    -1,
	}, key2))
	caWithSubjects := newAnchor("ca", ca)
	caWithSubjects.Subjects = []string{"11310000000000000X"}
	caWithoutSubjects := newAnchor("mute", ca)
	shanghai := &registry.Province{
		Code:  localCode,
		Entry: newNationalEntry(localCode),
		List: newTrustList(
			localCode,
			newAnchor("a", a),
			newAnchor("b", b),
			caWithSubjects,
			caWithoutSubjects,
			newAnchor("renewed", renewed),
		),
		Head: newHead(localCode, now),
	}
	zhejiang := &registry.Province{
		Code:  remoteCode,
		Entry: newNationalEntry(remoteCode),
		List:  newTrustList(remoteCode, newAnchor("a", a)),
		Head:  newHead(remoteCode, now),
	}
	headless := &registry.Province{
		Code:  "440000",
		Entry: newNationalEntry("440000"),
		List:  newTrustList("440000", newAnchor("a", a)),
	}
	v := registry.NewView(registry.View{
		National: newNationalList(),
		Provinces: map[trust.Province]*registry.Province{
			localCode:  shanghai,
			remoteCode: zhejiang,
			"440000":   headless,
			"450000":   {Code: "450000"},
		},
	})

	keyHint := key1.Public().ID()
	for _, r := range []struct {
		name string
		c    credential.Credential
		want []string
	}{
		{
			"key hint",
			credential.Credential{Province: localCode, KID: keyHint[:8]},
			[]string{"310000/a", "310000/renewed"},
		},
		{
			"longer key hint",
			credential.Credential{Province: localCode, KID: keyHint[:]},
			[]string{"310000/a", "310000/renewed"},
		},
		{
			"key hint wrong at its end",
			credential.Credential{Province: localCode, KID: append(slices.Clone(keyHint[:8]), ^keyHint[8])},
			nil,
		},
		{"key hint too short", credential.Credential{Province: localCode, KID: keyHint[:7]}, nil},
		{
			"key hint too long",
			credential.Credential{Province: localCode, KID: append(slices.Clone(keyHint[:]), 0)},
			nil,
		},
		{
			"anchor",
			credential.Credential{Province: localCode, Anchor: "renewed", KID: keyHint[:8]},
			[]string{"310000/renewed"},
		},
		{"anchor with another key", credential.Credential{Province: localCode, Anchor: "b", KID: keyHint[:8]}, nil},
		{"anchor that is not listed", credential.Credential{Province: localCode, Anchor: "c"}, nil},
		{
			"no hint: all but the CAs",
			credential.Credential{Province: localCode},
			[]string{"310000/a", "310000/b", "310000/renewed"},
		},
		{"no province", credential.Credential{KID: keyHint[:8]}, []string{"310000/a", "310000/renewed", "330000/a"}},
		{"province without a head", credential.Credential{Province: "440000"}, nil},
		{"province without anything", credential.Credential{Province: "450000"}, nil},
		{"province not in the view", credential.Credential{Province: "460000"}, nil},
		{
			"chain: the hint's anchors, then the CA that speaks",
			credential.Credential{Province: localCode, Chain: [][]byte{a}, KID: keyHint[:8]},
			[]string{"310000/a", "310000/renewed", "310000/ca"},
		},
		{
			"chain, anchor a CA",
			credential.Credential{Province: localCode, Anchor: "ca", Chain: [][]byte{a}, KID: keyHint[:8]},
			[]string{"310000/ca"},
		},
		{
			"chain, anchor a CA that speaks for nobody",
			credential.Credential{Province: localCode, Anchor: "mute", Chain: [][]byte{a}, KID: keyHint[:8]},
			nil,
		},
		{
			"no chain, anchor a CA with another key",
			credential.Credential{Province: localCode, Anchor: "ca", KID: keyHint[:8]},
			nil,
		},
	} {
		if got := anchorIDs(findCandidates(v, &r.c)); !slices.Equal(got, r.want) {
			t.Errorf("%s: Candidates = %v, want %v", r.name, got, r.want)
		}
	}

	if !shanghai.HasAuthority("A-a") {
		t.Error("HasAuthority(a listed authority) = false, want true")
	}

	if shanghai.HasAuthority("A-c") {
		t.Error("HasAuthority(an unlisted authority) = true, want false")
	}
}

// findCandidates searches as a verdict does. A carried certificate names every CA as its issuer.
func findCandidates(v *registry.View, c *credential.Credential) (found []*list.AcceptedAnchor) {
	for _, p := range v.CandidateProvinces(c) {
		s := registry.AnchorSearch{Credential: c}
		for _, ca := range p.List.CAs() {
			if len(c.Chain) > 0 {
				s.IssuerNames = append(s.IssuerNames, ca.Subject())
			}
		}

		found = slices.AppendSeq(found, p.CandidateAnchors(s))
	}

	return found
}

// A CA is a candidate only for credentials that carry a certificate, and never signs a credential
// itself.
func TestChainedCA(t *testing.T) {
	rootKey := must(sm2sig.Generate(rand.Reader))
	caKey := must(sm2sig.Generate(rand.Reader))
	template := certs.Template{CommonName: "root", NotBefore: now - day, NotAfter: now + day, IsCA: true, PathLen: -1}
	root := must(certs.Parse(must(certs.CreateSelfSigned(rand.Reader, template, rootKey))))
	template.CommonName = "ca"
	a := newAnchor("ca", must(certs.Issue(rand.Reader, template, caKey.Public(), root, rootKey)))
	a.Subjects = []string{"11310000000000000X"}
	chained := newNationalEntry(localCode)
	p := &registry.Province{
		Code:  localCode,
		Entry: chained,
		Head:  newHead(localCode, now),
		List: list.Evaluate(
			&list.Document{List: list.List{Province: localCode, Anchors: []list.Anchor{a}}},
			chained,
			[]*certs.Certificate{root},
		).ToIndexed(),
	}
	v := registry.NewView(registry.View{
		National:  newNationalList(),
		Provinces: map[trust.Province]*registry.Province{localCode: p},
	})
	if got := findCandidates(v, &credential.Credential{Province: localCode}); got != nil {
		t.Errorf("Candidates of a credential without a chain = %v, want none", anchorIDs(got))
	}

	got := findCandidates(v, &credential.Credential{Province: localCode, Chain: [][]byte{{1}}})
	if len(got) != 1 {
		t.Fatalf("candidates for a credential with a chain = %v, want the CA", anchorIDs(got))
	}

	if registry.MayHaveSigned(got[0], &credential.Credential{}) {
		t.Error("MayHaveSigned(the CA) = true, want false")
	}
}

// TestFindRefusedAnchor checks which credentials FindRefusedAnchor attributes to an anchor that was refused.
func TestFindRefusedAnchor(t *testing.T) {
	overClaiming := newAnchor("greedy", newSelfSignedCert(must(sm2sig.Generate(rand.Reader)), "g"))
	overClaiming.CredentialTypes = []string{"other"} // the province may not grant it
	p := &registry.Province{Code: localCode, List: newTrustList(localCode, overClaiming)}
	hint := p.List.LoadAll().RefusedAnchors[0].Certificate.KeyID()
	hinted := credential.Credential{KID: hint[:8]}
	otherHint := hinted
	otherHint.KID = []byte("12345678")
	named := hinted
	named.Anchor = "other"
	for name, test := range map[string]struct {
		p      *registry.Province
		c      credential.Credential
		signed bool
		want   bool
	}{
		"by its id": {p: p, c: credential.Credential{Anchor: "greedy"}, want: true},
		"another id": {
			p: p, c: credential.Credential{Anchor: "other"}, signed: true, want: false,
		},
		"by its key hint":              {p: p, c: hinted, signed: true, want: true},
		"by the hint, signed by other": {p: p, c: hinted, want: false},
		"another hint":                 {p: p, c: otherHint, signed: true, want: false},
		"the hint, and another id":     {p: p, c: named, signed: true, want: false},
		"neither id nor hint":          {p: p, c: credential.Credential{}, signed: true, want: false},
		"no list": {
			p: &registry.Province{}, c: credential.Credential{Anchor: "x"}, signed: true, want: false,
		},
	} {
		r, ok := test.p.FindRefusedAnchor(&test.c, func(*certs.Certificate) bool { return test.signed })
		if ok != test.want || (ok && (r.ID != "greedy" || r.Code != trust.OverClaim)) {
			t.Errorf("FindRefusedAnchor(%s) = %v, %v, want found: %v", name, r, ok, test.want)
		}
	}
}

// A province that is copied into the next view keeps its index until its trust list changes.
func TestNextView(t *testing.T) {
	key := must(sm2sig.Generate(rand.Reader))
	p := &registry.Province{
		Code:  localCode,
		Entry: newNationalEntry(localCode),
		List:  newTrustList(localCode, newAnchor("a", newSelfSignedCert(key, "a"))),
		Head:  newHead(localCode, now),
	}
	first := registry.NewView(registry.View{
		National:  newNationalList(),
		Provinces: map[trust.Province]*registry.Province{localCode: p},
	})
	next := *p
	next.Head = newHead(localCode, now+1)
	second := registry.NewView(registry.View{
		National:  newNationalList(),
		Provinces: map[trust.Province]*registry.Province{localCode: &next},
	})
	c := &credential.Credential{Province: localCode}
	a := findCandidates(first, c)
	b := findCandidates(second, c)
	if len(a) != 1 || len(b) != 1 {
		t.Fatalf("candidates in the two views = %v and %v, want one in each", anchorIDs(a), anchorIDs(b))
	}

	if a[0] != b[0] {
		t.Error("the copied province does not share its parsed anchor with the original")
	}

	third := next
	third.List = newTrustList(localCode, newAnchor("z", newSelfSignedCert(key, "z")))
	v := registry.NewView(
		registry.View{National: newNationalList(), Provinces: map[trust.Province]*registry.Province{localCode: &third}},
	)
	if got := anchorIDs(findCandidates(v, c)); !slices.Equal(got, []string{"310000/z"}) {
		t.Errorf("Candidates after a new list = %v, want 310000/z", got)
	}

	if got := anchorIDs(findCandidates(first, c)); !slices.Equal(got, []string{"310000/a"}) {
		t.Errorf("Candidates of the view before = %v, want 310000/a", got)
	}
}

func TestProvinceCodesAreSorted(t *testing.T) {
	v := registry.NewView(registry.View{
		Provinces: map[trust.Province]*registry.Province{
			remoteCode: {Code: remoteCode},
			localCode:  {Code: localCode},
			"820000":   {Code: "820000"},
		},
	})
	if got, want := v.ProvinceCodes(), []trust.Province{localCode, remoteCode, "820000"}; !slices.Equal(got, want) {
		t.Errorf("ProvinceCodes = %v, want %v", got, want)
	}
}

// If an update's parsed head differs from its bytes, the bytes apply.
func TestReadHead(t *testing.T) {
	key, err := sm2sig.Generate(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	h := head.Head{
		Version:      1,
		Province:     remoteCode,
		Epoch:        1,
		Sequence:     1,
		Issued:       now,
		Log:          national.LogState{Root: statuslog.EmptyRoot()},
		TrustList:    head.ListRef{Number: 1, Digest: trust.Digest{1}},
		NationalList: head.NationalRef{Sequence: 1, Digest: trust.Digest{1}},
	}
	var u registry.Update
	if u.Head, err = h.Sign(key); err != nil {
		t.Fatal(err)
	}

	doc, err := u.ReadHead()
	if err != nil {
		t.Fatal(err)
	}

	entry := &national.Province{Code: remoteCode, HeadKeys: []national.Key{{Key: key.Public()}}}
	u.VerifiedHead, err = doc.Verify(entry, nil)
	if err != nil {
		t.Fatal(err)
	}

	if d, err := u.ReadHead(); d != doc || err != nil {
		t.Errorf("ReadHead() = %v, %v, want the document of these bytes", d, err)
	}

	u.Head = []byte("no head")
	if _, err := u.ReadHead(); err == nil {
		t.Error("ReadHead() of bytes that are not a head = nil, want a refusal")
	}
}
