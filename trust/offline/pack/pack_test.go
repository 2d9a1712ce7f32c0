package pack_test

import (
	"bytes"
	"maps"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/offline/pack/packtest"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	now  = trust.Time(1_790_000_000)
	hour = 3600
	year = 366 * trusttest.Day
)

// A fixture is an unsigned pack of one province, with a good and a revoked credential.
type fixture struct {
	pack.Manifest
	parts         pack.Parts
	part          *pack.Province
	world         *trusttest.World
	province      *trusttest.Province
	police        *trusttest.Authority
	good, revoked string
}

func newFixture() *fixture {
	w := trusttest.NewWorld(trusttest.Config{Time: now})
	p := w.Admit("310000")
	f := &fixture{
		parts:    pack.Parts{},
		world:    w,
		province: p,
		police:   p.AddAuthority(trusttest.AuthorityConfig{ID: "police", Types: []string{"licence"}}),
	}
	w.NextNational(nil)
	f.Manifest = packtest.NewManifest(w, f.parts, p)
	f.part = &f.Provinces[0]
	var handle trusttest.Handle
	f.good, _ = f.police.Issue()
	f.revoked, handle = f.police.Issue()
	var h pack.History
	h.Record(f.police.Code, statuslog.KindCredential, statuslog.HandleSubject(handle[:]), true, now)
	f.addLayer(pack.Layer{Sets: h.Layers()[0]})
	return f
}

func (f *fixture) addLayer(l pack.Layer) {
	f.part.Layers = append(f.part.Layers, f.parts.Add(trusttest.Must(l.Marshal())))
}

func (f *fixture) setList(d *list.Document) {
	f.part.TrustList = f.parts.Add(trusttest.Must(pack.MarshalListPart(d.Raw)))
}

func (f *fixture) addNational(raws ...[]byte) {
	for _, raw := range raws {
		f.NationalLists = append(f.NationalLists, f.parts.Add(raw))
	}
}

func (f *fixture) signed() []byte { return trusttest.Must(f.Sign(f.province.HeadKey())) }

func (f *fixture) verify() (*pack.Pack, error) {
	return pack.Verify(f.signed(), packtest.Store(f.parts))
}

func (f *fixture) verified() *pack.Pack { return trusttest.Must(f.verify()) }

// answer returns the manifest with all its parts.
func (f *fixture) answer() []byte {
	var parts [][]byte
	for _, ref := range f.PartRefs() {
		parts = append(parts, f.parts[ref.Digest])
	}

	return trusttest.Must(pack.MarshalResponse(f.signed(), parts))
}

var rightClock = pack.Clock{Now: now, ReceivedAt: now}

func judge(v *pack.Pack, credential string, c pack.Clock) *verdict.Verdict {
	return trusttest.Must(v.Judge(verdict.Request{Credential: credential, AcceptStale: true}, c))
}

func codeOf(err error) trust.RefusalCode {
	if refusal, ok := trust.AsRefusal(err); ok {
		return refusal.Code
	}

	return ""
}

func TestUndecided(t *testing.T) {
	for want, change := range map[verdict.Finding]func(*fixture){
		verdict.StatusMayHaveChanged:  func(f *fixture) { f.good = f.revoked },
		verdict.NotKnownOffline:       func(f *fixture) { f.part.Authorities = []string{"another"} },
		verdict.TrustListUnavailable:  func(f *fixture) { f.Provinces = nil },
		verdict.ProvinceEquivocating:  func(f *fixture) { f.part.HasEquivocated = true },
		verdict.NationalListContested: func(f *fixture) { f.IsContested = true },
		verdict.StaleHead:             func(f *fixture) { f.IssuedAt += hour },
		verdict.CRLPastGrace: func(f *fixture) {
			subject := statuslog.CRLSubject(f.world.Root.Certificate, nil)
			f.addLayer(pack.Layer{
				CRLs: []pack.CRL{{Subject: subject, ThisUpdate: now - year, NextUpdate: now - year/2}},
			})
		},
	} {
		f := newFixture()
		change(f)
		v := judge(f.verified(), f.good, pack.Clock{Now: f.IssuedAt, ReceivedAt: f.IssuedAt})
		if v.Result != verdict.Indeterminate || !v.HasFinding(want) {
			t.Errorf("Judge() = %s %v, want indeterminate %s", v.Result, v.Reasons, want)
		}
	}
}

func TestSealedPDF(t *testing.T) {
	f := newFixture()
	by := ofdtest.Value{Signer: ofdtest.Identity{Certificate: f.police.Certificate, Key: f.police.Key}, Time: now}
	file := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{Value: by}).Data
	for want, file := range map[verdict.Finding][]byte{
		verdict.FormatNotGranted: file,
		verdict.ContentAltered:   pdftest.Alter(file),
		verdict.FileRewritten:    pdftest.Rewrite(file),
	} {
		if v := judge(f.verified(), string(file), rightClock); v.Reasons[0].Finding != want {
			t.Errorf("Judge() = %s %v, want %s", v.Result, v.Reasons, want)
		}
	}
}

func TestClocks(t *testing.T) {
	f := newFixture()
	p := f.verified()
	for _, c := range []struct {
		name      string
		clock     pack.Clock
		doubt     pack.ClockDoubt
		freshness string
	}{
		{"right", pack.Clock{Now: now, ReceivedAt: now}, "", "fresh"},
		{"a shift later", pack.Clock{Now: now + 8*hour, ReceivedAt: now}, "", "stale"},
		{"a year ahead", pack.Clock{Now: now + year, ReceivedAt: now + year}, pack.ClockWrong, "expired"},
		{"a year behind", pack.Clock{Now: now - year, ReceivedAt: now - year}, pack.ClockWrong, "expired"},
		{"a year behind, a year later", pack.Clock{Now: now, ReceivedAt: now - year}, pack.ClockWrong, "expired"},
		{"jumps a year ahead", pack.Clock{Now: now + year, ReceivedAt: now}, pack.ClockBeyondGrace, "expired"},
		{"jumps a year back", pack.Clock{Now: now - year, ReceivedAt: now}, pack.ClockSetBack, "expired"},
		{
			"set back to the download",
			pack.Clock{Now: now, ReceivedAt: now, HighWaterMark: now + hour},
			pack.ClockSetBack,
			"expired",
		},
	} {
		if s := p.Summary(c.clock); s.Doubt != c.doubt || s.Provinces[0].Freshness != c.freshness {
			t.Errorf("%s: Summary() = %+v, want doubt %q and %s", c.name, s, c.doubt, c.freshness)
		}

		want := verdict.Valid
		if c.doubt != "" {
			want = verdict.Indeterminate
		}

		v := judge(p, f.good, c.clock)
		if v.Result != want || v.HasFinding(verdict.StaleAccepted) != (c.freshness == "stale") {
			t.Errorf("%s: Judge() = %s %v, want %s on %s data", c.name, v.Result, v.Reasons, want, c.freshness)
		}
	}
}

func TestDamageIsRefused(t *testing.T) {
	raw := newFixture().answer()
	for i := range raw {
		if _, err := packtest.Open(raw[:i]); codeOf(err) != trust.Malformed {
			t.Fatalf("Verify(%d of %d bytes) = %v, want malformed", i, len(raw), err)
		}

		if i%37 == 0 || i > len(raw)-60 { // the set is at the end
			changed := bytes.Clone(raw)
			changed[i] ^= 1
			if _, err := packtest.Open(changed); err == nil {
				t.Fatalf("Verify accepts a change of byte %d", i)
			}
		}
	}
}

func TestSignedDefectsAreRefused(t *testing.T) {
	other := newFixture()
	for name, change := range map[string]func(*fixture){
		"no chain": func(f *fixture) { f.NationalLists = nil },
		"broken chain": func(f *fixture) {
			f.NationalLists = other.NationalLists
			f.addNational(f.world.NextNational(nil).Raw)
		},
		"foreign key":    func(f *fixture) { f.province = other.province },
		"foreign data":   func(f *fixture) { f.Provinces = other.Provinces },
		"unpinned list":  func(f *fixture) { f.setList(f.province.NextList(nil)) },
		"future head":    func(f *fixture) { f.IssuedAt -= hour },
		"province twice": func(f *fixture) { f.Provinces = append(f.Provinces, *f.part) },
		"no list":        func(f *fixture) { f.part.TrustList = f.part.Layers[0] },
		"list signed by the head key": func(f *fixture) {
			f.setList(trusttest.Must(list.Read(trusttest.Must(f.province.Lists[0].List.Sign(f.province.HeadKey())))))
		},
	} {
		f := newFixture()
		maps.Copy(f.parts, other.parts)
		change(f)
		if _, err := f.verify(); codeOf(err) == "" {
			t.Errorf("%s: Verify() = %v, want a refusal", name, err)
		}
	}
}

func TestCheckFollows(t *testing.T) {
	f := newFixture()
	first := f.verified()
	f.IssuedAt++
	later := f.verified()
	f.part.Head = f.province.NextHead(now+1, nil).Raw
	newHead := f.verified()
	f.addNational(f.world.NextNational(nil).Raw)
	newList := f.verified()
	for i, c := range []struct {
		prev, next *pack.Pack
		want       trust.RefusalCode
	}{
		{first, first, ""}, {first, newList, ""}, {later, first, trust.Rollback}, {newHead, later, trust.Rollback},
		{newList, newHead, trust.NotPinned}, {first, newFixture().verified(), trust.NotPinned},
	} {
		if err := c.next.CheckFollows(c.prev); codeOf(err) != c.want {
			t.Errorf("case %d: CheckFollows() = %v, want %q", i, err, c.want)
		}
	}
}

// After a compromise a pack goes back to the pinned head. It may carry no later one, and the stolen
// keys sign no pack.
func TestCompromisedProvince(t *testing.T) {
	f := newFixture()
	stolen := f.province
	other := f.world.Admit("330000")
	f.addNational(f.world.NextNational(nil).Raw)
	f.Signer = other.Code
	f.province = other
	f.part.Head = stolen.NextHead(now, nil).Raw
	before := f.verified()
	f.addNational(f.world.NextNational(func(l *national.List) {
		e := &l.Provinces[0]
		e.History = []national.Period{{Status: e.Status, Since: e.Since}}
		e.Status = national.Suspended
		e.Since = now
		e.Compromised = new(stolen.Heads[0].CompromiseEntry())
	}).Raw)

	if _, err := f.verify(); codeOf(err) != trust.WrongSuccession {
		t.Errorf("Verify(a later head) = %v, want %s", err, trust.WrongSuccession)
	}

	f.part.Head = stolen.Heads[0].Raw
	if err := f.verified().CheckFollows(before); err != nil {
		t.Errorf("CheckFollows(back to the pinned head) = %v, want nil", err)
	}

	f.Signer = stolen.Code
	f.province = stolen
	if _, err := f.verify(); codeOf(err) != trust.BadSignature {
		t.Errorf("Verify(signed with a stolen key) = %v, want %s", err, trust.BadSignature)
	}
}

func FuzzVerify(f *testing.F) {
	f.Add(newFixture().answer())
	f.Fuzz(func(t *testing.T, raw []byte) {
		if v, err := packtest.Open(raw); err == nil {
			v.Summary(pack.Clock{Now: now, ReceivedAt: now})
		} else if codeOf(err) == "" {
			t.Errorf("Verify() = %v, want a refusal", err)
		}
	})
}

func TestRecognizesCodes(t *testing.T) {
	app := pattern.Pattern{
		ID:        "app",
		Name:      "随申码",
		Start:     "https://a.example/",
		MinLength: 24,
		MaxLength: 24,
		Alphabet:  pattern.Hex,
		Kind:      pattern.Live,
	}
	f := newFixture()
	f.addNational(f.world.NextNational(func(l *national.List) {
		l.Provinces[0].CodeStarts = []pattern.Grant{{Start: app.Start, Kind: app.Kind}}
	}).Raw)

	f.setList(f.province.NextList(func(l *list.List) { l.Codes = []pattern.Pattern{app} }))
	f.part.Head = f.province.NextHead(now, nil).Raw
	for _, name := range []string{app.Name, ""} { // without the province's list, the grant still names the home
		v := judge(f.verified(), app.Start+"123abc", rightClock)
		c := v.Candidates
		if !v.HasFinding(verdict.CodeNeedsHome) || len(c) != 1 || c[0].Province != f.province.Code ||
			c[0].Name != name {
			t.Errorf("Judge() = %v with %v, want code-needs-home and %q of %s", v.Reasons, c, name, f.province.Code)
		}

		f.Provinces = nil
	}
}

func TestTheCatalogueHoldsOffline(t *testing.T) {
	for _, opened := range [][]string{nil, {"licence"}} {
		f := newFixture()
		f.world.NextNational(func(l *national.List) {
			l.Catalogue = national.Catalogue{{Code: "licence", NameZH: "示例证", DefinedBy: "示例部", Sensitive: true}}
		})

		d := f.province.NextList(func(l *list.List) {
			l.Counter = []list.CounterFields{{Type: "licence", Fields: []string{"等级"}}}
			l.OpenedTypes = opened
		})

		f.addNational(f.world.National().Raw)
		f.setList(d)
		f.part.Head = f.province.NextHead(now, nil).Raw
		claims := f.police.Claims()
		claims.Fields = []credential.Claim{{Name: "等级", Value: "甲"}}
		v := judge(f.verified(), f.police.Encode(claims), rightClock)
		if c := v.Credential; v.Result != verdict.Valid || c.TypeName != "示例证" || len(c.CounterFields) != len(opened) {
			t.Errorf("opened %q: %s %v, named %q, counter %v, want valid, the name, and the field only if opened",
				opened, v.Result, v.Reasons, c.TypeName, c.CounterFields)
		}
	}
}

func TestLaterVersionIsNamed(t *testing.T) {
	f := newFixture()
	f.Version++
	if _, err := f.verify(); !trust.IsUnsupportedVersion(err) {
		t.Errorf("Verify() = %v, want %s", err, trust.UnsupportedVersion)
	}
}

func TestListPartKeepsExtensions(t *testing.T) {
	f := newFixture()
	f.setList(f.province.NextList(func(l *list.List) { l.Extensions = trust.Extensions{"x": {1}} }))
	f.part.Head = f.province.NextHead(f.IssuedAt, func(h *head.Head) { h.Extensions = trust.Extensions{"x": {2}} }).Raw
	if _, err := f.verify(); err != nil { // a lost byte would break a signature
		t.Errorf("Verify() = %v, want nil", err)
	}
}
