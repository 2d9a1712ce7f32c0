package counts

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/country/bulletin"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	shanghai, zhejiang trust.Province = "310000", "330000"
	noon               trust.Time     = 1_800_000_000 - 4*3600 // in Beijing
)

var discard = slog.New(slog.DiscardHandler)

func verdicts(home trust.Province, result verdict.Result) key {
	return key{Kind: kindVerdict, Home: string(home), Result: result, Authority: "police", Type: "licence"}
}

// No row is small, at most nine verdicts vanish, and a large row keeps its home and result.
func TestMerge(t *testing.T) {
	for seed := range uint64(300) {
		r, raw, total := rand.New(rand.NewPCG(seed, 0)), table{}, uint64(0)
		for range r.IntN(40) {
			k := verdicts([]trust.Province{shanghai, zhejiang}[r.IntN(2)], []verdict.Result{verdict.Valid, verdict.Invalid}[r.IntN(2)])
			k.Authority, k.Type = fmt.Sprint("a", r.IntN(4)), fmt.Sprint("t", r.IntN(3))
			n := 1 + r.Uint64N(1+r.Uint64N(20))
			raw[k], total = raw[k]+n, total+n
		}
		rows, few := raw.merge(minCount)
		want, got := table{}, table{}
		for k, n := range raw {
			want[k.without(upToAuthority)] += n
		}
		for _, row := range rows {
			if got[row.Key.without(upToAuthority)] += row.Count; row.Count < minCount || !row.Key.wellFormed() {
				t.Fatalf("seed %d: got the row %+v", seed, row)
			}
			total -= row.Count
		}
		for k, n := range want {
			if n >= minCount && got[k] != n {
				t.Fatalf("seed %d: %+v has %d, want %d", seed, k, got[k], n)
			}
		}
		if total >= minCount || few != (total > 0) {
			t.Fatalf("seed %d: %d verdicts are in no row, and few = %v", seed, total, few)
		}
	}
}

func TestHostileKeysAreBounded(t *testing.T) {
	all, total := newTally(), uint64(0)
	for i := range 2 * maxDetailed {
		k := verdicts(shanghai, verdict.Valid)
		k.Authority, k.Type = fmt.Sprint("a", i), "=cmd|<b>"
		all.add(k, 1)
	}
	for _, r := range all.rows() {
		if total += r.Count; r.Key.Type != merged {
			t.Fatalf("a row has the type %q", r.Key.Type)
		}
	}
	if len(all.counts) > maxDetailedOfHome+1 || total != 2*maxDetailed {
		t.Errorf("got %d rows with %d verdicts, want at most %d with all", len(all.counts), total, maxDetailedOfHome+1)
	}
}

// A desk belongs to the leader of 浙江, whose other node has the share other.
type desk struct {
	*Desk
	world *trusttest.World
	now   trust.Time
	other []byte
}

func (d *desk) View() *registry.View {
	return registry.New(registry.View{Own: zhejiang, National: d.world.National()})
}
func (*desk) Leading() bool                                        { return true }
func (*desk) Others() []string                                     { return []string{"other"} }
func (d *desk) Share(context.Context, string, Day) ([]byte, error) { return d.other, nil }

func newDesk(t *testing.T) *desk {
	d := &desk{world: trusttest.NewWorld(trusttest.Config{Time: noon}), now: noon}
	d.world.Admit(shanghai)
	own, now := d.world.Admit(zhejiang), func() trust.Time { return d.now }
	d.world.NextNational(nil)
	d.Desk = trusttest.Must(Open(Config{
		Counter: trusttest.Must(OpenCounter(t.TempDir(), now, discard)), Cluster: d, Bulletins: trusttest.Must(bulletin.Open(t.TempDir())),
		HeadKeys: []*sm2sig.PrivateKey{own.HeadKey()}, Records: true, Now: now, Logger: discard,
	}))
	return d
}

func (d *desk) yesterday() period {
	return trusttest.Must(d.period(context.Background(), url.Values{"days": {"1"}}))
}

// ofShanghai returns its signed report of the day of noon.
func (d *desk) ofShanghai(change func(*report), rows ...row) []byte {
	r := &report{Version: formatVersion, Province: shanghai, Day: dayOf(noon), Nodes: 1, Records: true, Rows: rows}
	if change != nil {
		change(r)
	}
	return trusttest.Must(format.Sign(trusttest.Must(strictjson.Marshal(r)), d.world.Provinces[shanghai].HeadKey()))
}

func (d *desk) put(raw []byte) error {
	_, err := d.shelf.Put(nameOf(shanghai, dayOf(noon)), raw)
	return err
}

func TestReportWaitsForAllNodes(t *testing.T) {
	d := newDesk(t)
	d.cfg.Counter.day(dayOf(noon)).add(verdicts(shanghai, verdict.Valid), 25)
	if err := d.cfg.Counter.Save(); err != nil {
		t.Fatal(err)
	}
	d.now += daySeconds
	d.round(t.Context())
	if m := d.yesterday().matrix().Members; m[1].Total.Valid != 25 || len(m[1].Partial) != 1 || m[0].Reported != 0 || len(m[0].Missing) != 1 {
		t.Errorf("got %+v, want 上海 missing, and 25 in a partial report of 浙江", m)
	}
	d.other, d.now = trusttest.Must(share{}.with([]row{{verdicts(shanghai, verdict.Valid), 3}})), d.now.Add(retryAfter)
	d.round(t.Context())
	if m := d.yesterday().matrix().Members[1]; m.Total.Valid != 28 || len(m.Partial) != 0 {
		t.Errorf("got %+v, want 28 in a complete report", m)
	}
	var text bytes.Buffer
	if err := d.writeCSV(&text, d.yesterday()); err != nil || !strings.Contains(text.String(), ",310000,missing,,,,,,,,,\n") ||
		!strings.Contains(text.String(), ",330000,complete,verdict,330000,310000,police,licence,,valid,,28\n") {
		t.Errorf("writeCSV() = %v, %q", err, &text)
	}
}

func TestDamagedFileMakesTheReportPartial(t *testing.T) {
	d := newDesk(t)
	d.other = trusttest.Must(share{}.with(nil))
	if err := os.WriteFile(d.cfg.Counter.file(dayOf(noon)), []byte(`{"rows":[{"of`), 0o600); err != nil {
		t.Fatal(err)
	}
	if r, _ := d.gather(t.Context(), zhejiang, dayOf(noon)); !r.Partial {
		t.Error("the report is complete")
	}
}

func TestRejectedReports(t *testing.T) {
	d := newDesk(t)
	good := row{verdicts(zhejiang, verdict.Valid), 10}
	if err := d.put(d.ofShanghai(nil, good)); err == nil {
		t.Error("a report of the running day is accepted")
	}
	d.now += daySeconds
	markup := good
	markup.Key.Authority = "<b>"
	stranger := trusttest.Must((&report{Version: formatVersion, Province: shanghai, Day: dayOf(noon), Nodes: 1, Rows: []row{}}).sign(
		entryOf(d.View(), zhejiang), d.cfg.HeadKeys))
	for name, raw := range map[string][]byte{
		"another member's key": stranger,
		"another day":          d.ofShanghai(func(r *report) { r.Day-- }, good),
		"no node":              d.ofShanghai(func(r *report) { r.Nodes = 0 }, good),
		"small count":          d.ofShanghai(nil, row{good.Key, 9}),
		"repeated row":         d.ofShanghai(nil, good, good),
		"markup":               d.ofShanghai(nil, markup),
		"white space":          append(d.ofShanghai(nil, good), ' '),
	} {
		if err := d.put(raw); err == nil {
			t.Errorf("%s: the report is accepted", name)
		}
	}
	if err := d.put(d.ofShanghai(nil, good)); err != nil {
		t.Errorf("a good report is rejected: %v", err)
	}
	d.world.NextNational(func(l *national.List) {
		l.Provinces[0].HeadKeys = []national.Key{trusttest.Must(national.NewKey(trusttest.Must(sm2sig.Generate(nil)), national.RoleHead, shanghai))}
	})
	if m := d.yesterday().matrix().Members[0]; m.Reported != 0 {
		t.Errorf("got %+v, want no report under a key that is no longer listed", m)
	}
}

func TestAbsurdAndDisagreeingReports(t *testing.T) {
	sent := key{Kind: kindSent, Home: string(zhejiang), Result: verdict.Valid}
	for name, c := range map[string]struct {
		rows    []row
		warning string
	}{
		"agreeing":      {[]row{{sent, 100}, {verdicts(zhejiang, verdict.Valid), 100}}, ""},
		"inflated":      {[]row{{sent, 500}, {verdicts(zhejiang, verdict.Valid), 500}}, "Shanghai reports 500 checks"},
		"billions":      {[]row{{verdicts(zhejiang, verdict.Valid), 1 << 40}}, "impossible"},
		"only records":  {[]row{{sent, 100}}, "impossible"},
		"hides traffic": {[]row{}, "Shanghai reports 0 checks"},
	} {
		d := newDesk(t)
		d.other = trusttest.Must(share{}.with([]row{{key{Kind: kindReceived, Verifier: shanghai, Home: string(zhejiang), Result: verdict.Valid}, 100}}))
		if err := d.cfg.Counter.Save(); err != nil {
			t.Fatal(err)
		}
		d.now += daySeconds
		d.tried[dayOf(noon)-1] = d.now
		d.round(t.Context())
		if err := d.put(d.ofShanghai(nil, c.rows...)); err != nil {
			t.Fatal(err)
		}
		got := d.yesterday().matrix()
		warned := slices.ContainsFunc(got.Warnings, func(s api.Sentence) bool { return strings.Contains(s.EN, c.warning) })
		if warned != (c.warning != "") || c.warning == "impossible" && got.Members[0].Total.Checks > 0 {
			t.Errorf("%s: got %+v, want the warning %q", name, got, c.warning)
		}
	}
}

func FuzzReadPayload(f *testing.F) {
	f.Add([]byte(`{"formatVersion":1,"province":"310000","day":"2026-12-27","nodes":1,"rows":[{"of":{"kind":"sent","home":"330000","result":"valid"},"count":10}]}`))
	f.Fuzz(func(_ *testing.T, payload []byte) {
		if r, err := readPayload(payload); err == nil {
			summarize(r).absurd = r.absurd()
		}
	})
}

// BenchmarkJudged measures all that counting adds to a verdict.
func BenchmarkJudged(b *testing.B) {
	c := trusttest.Must(OpenCounter(b.TempDir(), func() trust.Time { return noon }, discard))
	v := &verdict.Verdict{
		Result: verdict.Valid, EvaluatedAt: noon, Issuer: &verdict.Issuer{Province: shanghai, Authority: "11310000002420084Y"},
		Credential: &verdict.Credential{Type: "11100000000013338W011"}, Checks: slices.Repeat([]verdict.Check{{Outcome: verdict.Passed}}, int(verdict.StepGrant)),
	}
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			c.Judged(nil, v)
		}
	})
}
