package verdict_test

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// This pins the encoding of the verdict on a revoked QR code, judged with stale data.
func TestVerdictJSON(t *testing.T) {
	w := newWorld(t)
	makeHeadStale(w)
	w.input.AcceptStale = true
	w.logStatus(statuslog.StatusRevoked, now-day)
	w.cred.Defects = []credential.Defect{{Code: "odd-order", Detail: "Keys are out of order."}}
	data, err := strictjson.Marshal(w.judge())
	if err != nil {
		t.Fatal(err)
	}

	want := `{"result":"invalid",` +
		`"reasons":[` +
		`{"code":"credential-revoked","finding":"credential-revoked","step":8,"outcome":"failed","zh":"证照已被吊销","en":"The credential has been revoked.","detail":"revoked since 2026-05-31T00:00:00Z",` +
		`"advice":{"zh":"不予接受。持证人有异议时，请其联系签发机关。","en":"Do not accept the credential. If the holder objects, refer them to the issuing authority."}},` +
		`{"code":"stale-accepted","finding":"stale-accepted","step":9,"outcome":"passed","zh":"数据未及时更新，已按查询要求采用","en":"The data is out of date, but was accepted as requested.","detail":"head, since 2026-05-31T23:59:59Z",` +
		`"advice":{"zh":"重要事项请在数据更新后再次核验。","en":"For important matters, check again after the data has been updated."}}],` +
		`"checks":[` +
		`{"step":1,"name":"structure","outcome":"passed"},` +
		`{"step":2,"name":"signature","outcome":"passed"},` +
		`{"step":3,"name":"chain","outcome":"passed"},` +
		`{"step":4,"name":"standing","outcome":"passed"},` +
		`{"step":5,"name":"grant","outcome":"passed"},` +
		`{"step":6,"name":"format","outcome":"skipped"},` +
		`{"step":7,"name":"dates","outcome":"passed"},` +
		`{"step":8,"name":"status","outcome":"failed","code":"credential-revoked","detail":"revoked since 2026-05-31T00:00:00Z"},` +
		`{"step":9,"name":"freshness","outcome":"passed","code":"stale-accepted","detail":"head, since 2026-05-31T23:59:59Z"}],` +
		`"basis":"signature",` +
		`"credential":{"format":"HT1","type":"11310000000000000X001","province":"310000","digest":"` +
		w.cred.Digest.String() + `",` +
		`"issued":"2026-05-02T00:00:00Z","expires":"2027-06-01T00:00:00Z","presentation":false,` +
		`"defects":[{"code":"odd-order","detail":"Keys are out of order."}],"intact":true},` +
		`"issuer":{"province":"310000","provinceZh":"省","provinceEn":"province","anchor":"police","name":"签发机构 police","authority":"` +
		police + `","status":"granted"},` +
		`"statusSince":"2026-05-31T00:00:00Z","evaluatedAt":"2026-06-01T00:00:00Z","validAt":"2026-06-01T00:00:00Z",` +
		`"evidence":{"nationalList":1,"trustList":{"epoch":1,"version":1},"head":{"sequence":5,"ageSeconds":301},"log":{"size":9,"position":0}}}`
	if string(data) != want {
		t.Errorf("verdict as JSON = %s\nwant %s", data, want)
	}

	// The standard library writes the same fields, and the JSON can be read back.
	std, err := json.Marshal(w.judge())
	if err != nil {
		t.Fatal(err)
	}

	if string(std) != want {
		t.Errorf("verdict by encoding/json = %s\nwant %s", std, want)
	}

	var again verdict.Verdict
	if err := strictjson.Unmarshal(data, &again); err != nil {
		t.Errorf("reading a verdict: %v", err)
	}
}

// A verdict states its times and the data that it used. The credential is a QR code signed by the
// anchor "police" of Shanghai (310000).
func TestEvidenceAndTimes(t *testing.T) {
	const position = 7

	w := newWorld(t)
	w.input.ValidAt = now - day
	w.logEvent(shanghai, police, position, statuslog.Event{Status: statuslog.StatusValid, Effective: issuedAt})
	v := w.judge()
	if v.EvaluatedAt != now || v.ValidAt != now-day {
		t.Errorf("evaluatedAt, validAt = %s, %s, want %s, %s", v.EvaluatedAt, v.ValidAt, now, now-day)
	}

	l := v.Evidence.Log
	if l == nil || l.Position == nil {
		t.Fatalf("Evidence.Log = %+v, want a position", l)
	}

	if *l.Position != position {
		t.Errorf("Evidence.Log.Position = %d, want %d", *l.Position, position)
	}

	w = newWorld(t)
	if l := w.judge().Evidence.Log; l == nil || l.Position != nil {
		t.Errorf("evidence.log of an absent subject = %+v, want no position", l)
	}

	// A list that was searched without success is evidence too.
	w.cred.Anchor = "nobody"
	got := w.judge().Reasons[0].Detail
	want := "the signer is listed as police of 310000, which does not cover this credential"
	if got != want {
		t.Errorf("detail of an unknown anchor = %s, want %s", got, want)
	}

	e := w.judge().Evidence
	if e.NationalList != 1 {
		t.Errorf("unknown issuer: NationalList = %d, want 1", e.NationalList)
	}

	if e.TrustList == nil || e.Head == nil {
		t.Errorf("unknown issuer: Evidence = %+v, want the trust list and head that were searched", e)
	}
}

// A transfer to Zhejiang names the successor, but the verdict reports it only once the credential
// is superseded.
func TestVerdictNamesTheSuccessor(t *testing.T) {
	link := statuslog.Link{Province: zhejiang, Subject: successorSubject}
	for name, change := range map[string]func(w *world){
		"transferred, then superseded": func(w *world) {
			transferOut(w)
			w.logStatus(statuslog.StatusSuperseded, now)
		},
		"superseded": func(w *world) {
			w.logEvent(shanghai, police, 0, statuslog.Event{
				Status:    statuslog.StatusSuperseded,
				Effective: now,
				Successor: &link,
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			change(w)
			v := w.judge()
			if v.Successor == nil {
				t.Fatalf("Successor = nil, want %+v", link)
			}

			if v.Successor.Province != zhejiang {
				t.Errorf("Successor.Province = %v, want %v", v.Successor.Province, zhejiang)
			}

			if v.Successor.Subject != successorSubject {
				t.Errorf("Successor.Subject = %v, want %v", v.Successor.Subject, successorSubject)
			}
		})
	}

	w := newWorld(t)
	transferOut(w)
	if v := w.judge(); v.Successor != nil {
		t.Errorf("pending transfer: successor = %+v, want none", v.Successor)
	}
}

// TestNoPersonalData checks that face claims appear only on request and only with a good signature.
// The default credential's holder is 张三.
func TestNoPersonalData(t *testing.T) {
	const name = "张三"
	for _, r := range []struct {
		name     string
		disclose bool
		change   func(w *world)
		want     bool
	}{
		{name: "not asked for", want: false},
		{name: "asked for", disclose: true, want: true},
		{name: "asked for, revoked", disclose: true, change: withStatus(statuslog.StatusRevoked), want: true},
		{name: "asked for, forged", disclose: true, change: func(w *world) { w.cred.Signature[0] ^= 1 }, want: false},
		{
			name:     "asked for, issuer unknown",
			disclose: true,
			change:   func(w *world) { w.cred.Anchor = "nobody" },
			want:     false,
		},
	} {
		t.Run(r.name, func(t *testing.T) {
			w := newWorld(t)
			if r.change != nil {
				r.change(w)
			}

			w.input.Disclose = r.disclose
			data := must(strictjson.Marshal(w.judge()))
			if got := bytes.Contains(data, []byte(name)); got != r.want {
				t.Errorf("the answer holds the name: %v, want %v", got, r.want)
			}

			if bytes.Contains(data, []byte(credentialSubject().String())) {
				t.Error("the answer holds the credential's subject")
			}
		})
	}
}

// The signer's certificate is listed as "police" and, withdrawn, as "twice". The credential names
// neither anchor, so the verdict reports the result under each.
func TestSeveralIssuersAreNamed(t *testing.T) {
	w := newWorld(t)
	withdraw(listPoliceCertAgain(w, "twice", police), issuedAt)
	w.cred.Anchor = ""
	v := w.judge()
	const want = "310000/police: valid; 310000/twice: invalid"
	if len(v.Reasons) != 1 || v.Reasons[0].Detail != want {
		t.Errorf("Reasons = %+v, want one with the detail %q", v.Reasons, want)
	}

	if v.Issuer != nil {
		t.Errorf("Issuer = %v, want nil", v.Issuer)
	}
}

// Judge neither panics nor accepts a credential if its inputs are nil or empty.
func TestJudgeWithMissingInputs(t *testing.T) {
	if v := verdict.Judge(nil, nil, nil, verdict.Input{}); v.Result == verdict.Valid {
		t.Errorf("Judge of nothing = %s, want not valid", v.Result)
	}

	w := newWorld(t)
	view := w.view()
	if v := verdict.Judge(view, &w.log, &credential.Credential{}, w.input); v.Result == verdict.Valid {
		t.Errorf("Judge of an empty credential = %s, want not valid", v.Result)
	}

	if v := verdict.Judge(nil, &w.log, w.cred, w.input); !v.HasFinding(verdict.NotConfigured) {
		t.Errorf("Judge without a view = %v, want %s", findingsOf(v), verdict.NotConfigured)
	}
}

func FuzzJudge(f *testing.F) {
	w := newWorld(f)
	w.useCodeWithChain(keys().leaf)
	view := w.view()
	good := *w.cred
	f.Add("310000", "ca",
		good.Type, police, good.KID, int64(issuedAt), int64(now),
		good.Chain[0], good.Message, good.Signature, int64(now))
	f.Add("", "", "", "", []byte{}, int64(0), int64(0), []byte{}, good.Message, good.Signature, int64(0))
	f.Add("330000", "harbour", health, "x",
		[]byte("12345678"), int64(-1), int64(1)<<62, good.Chain[0][:40], []byte{}, []byte{}, int64(-1)<<62)
	f.Fuzz(
		func(
			t *testing.T,
			province, anchor, kind, authority string,
			kid []byte,
			from, until int64,
			chain, message, signature []byte,
			validAt int64,
		) {
			c := &credential.Credential{
				Format:    "HT1",
				Province:  trust.Province(province),
				Anchor:    anchor,
				Type:      kind,
				Authority: authority,
				Handle:    defaultHandle[:],
				KID:       kid,
				IssuedAt:  trust.Time(from),
				ExpiresAt: trust.Time(until),
				Algorithm: "SM2",
				Chain:     [][]byte{chain},
				Message:   message,
				Signature: signature,
			}
			v := verdict.Judge(view, &w.log, c, verdict.Input{
				Now:     now,
				Request: verdict.Request{ValidAt: trust.Time(validAt)},
			})
			assertVerdictInvariants(t, v)
			if v.Result == verdict.Valid &&
				!(bytes.Equal(message, good.Message) && bytes.Equal(signature, good.Signature)) {
				t.Errorf("Judge of another message = valid")
			}
		},
	)
}

// TestReasonCodesAndMessages checks that every code is well-formed, and that every finding has its own messages.
func TestReasonCodesAndMessages(t *testing.T) {
	all := verdict.AllReasons()
	zhSeen := map[string]bool{}
	enSeen := map[string]bool{}
	for _, reason := range all {
		code := reason.Code
		zh, en, ok := verdict.CodeMessages(code)
		switch {
		case !ok || zh == "" || en == "":
			t.Errorf("CodeMessages(%s) = %q, %q, %v, want both", code, zh, en, ok)
		case reason.ZH == "" || reason.EN == "" || zhSeen[reason.ZH] || enSeen[reason.EN]:
			t.Errorf("%s has no message, or that of another finding", reason.Finding)
		case strings.Trim(string(code), "abcdefghijklmnopqrstuvwxyz0123456789-") != "":
			t.Errorf("code %q is not kebab-case", code)
		}

		zhSeen[reason.ZH] = true
		enSeen[reason.EN] = true
	}

	if len(slices.Compact(slices.Clone(all))) != len(all) {
		t.Error("AllReasons() repeats a reason")
	}

	if len(all) != len(maps.Collect(maps.All(zhSeen))) {
		t.Errorf("AllReasons() has %d findings with %d messages, want each once", len(all), len(zhSeen))
	}

	if _, _, ok := verdict.CodeMessages("nobody"); ok {
		t.Error("CodeMessages of an unknown code is there")
	}
}

func BenchmarkJudge(b *testing.B) {
	w := newWorld(b)
	view := w.view()
	b.ReportAllocs()
	for b.Loop() {
		if v := verdict.Judge(view, &w.log, w.cred, w.input); v.Result != verdict.Valid {
			b.Fatal(findingsOf(v))
		}
	}
}

// BenchmarkSignatureAlone is the lower bound for BenchmarkJudge.
func BenchmarkSignatureAlone(b *testing.B) {
	w := newWorld(b)
	search := registry.AnchorSearch{Credential: w.cred}
	a := slices.Collect(w.view().CandidateProvinces(w.cred)[0].CandidateAnchors(search))[0]
	for b.Loop() {
		if !a.Certificate.Verify("SM2", w.cred.Message, w.cred.Signature) {
			b.Fatal("does not verify")
		}
	}
}

// A head from a clock that is slightly ahead has age 0, because strict parsers reject negative numbers.
func TestAgeOfAHeadFromAClockAhead(t *testing.T) {
	w := newWorld(t)
	w.setHeadAge(-3)
	v := w.judge()
	if v.Result != verdict.Valid {
		t.Fatalf("Judge with a head 3 s ahead = %s %v, want valid", v.Result, v.Reasons)
	}

	if got := v.Evidence.Head.AgeSeconds; got != 0 {
		t.Errorf("Evidence.Head.AgeSeconds = %d, want 0", got)
	}
}
