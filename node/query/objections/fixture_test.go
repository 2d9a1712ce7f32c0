package objections

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	guangdong trust.Province = "440000"
	shanghai  trust.Province = "310000"

	cardType = "11990000000000001G001"
	day      = 24 * 3600
)

var (
	hall   = Caller{Filer: trusttest.AuthorityCode(shanghai, 7)}
	accept = api.Decision{State: api.ObjectionAccepted}
	uphold = api.Decision{State: api.ObjectionUpheld, Note: "与档案一致"}
)

// A world has a credential of 广东 and a filer in 上海.
type world struct {
	testing.TB
	now        trust.Time
	view       *registry.View
	key        *statuslog.SubjectKey
	police     Caller
	claim      api.Complaint
	home, away *province
	stored     query.Outcome // the store's answer
	forged     *query.Answer // replaces the home's answer
}

// A province runs a Service on the real state machine, without Raft.
type province struct {
	*Service
	w        *world
	machine  *state.Machine
	batch    *store.Batch
	commands []byte
	log      []statuslog.Entry
	onAppend func(write func()) error
}

func newWorld(t testing.TB) *world {
	w := &world{
		TB:     t,
		now:    1_800_000_000,
		key:    trusttest.Must(statuslog.NewSubjectKey(rand.Reader)),
		stored: query.Answered,
	}
	nation := trusttest.NewWorld(trusttest.Config{Time: w.now})
	p := nation.Admit(guangdong)
	code := p.AddAuthority(trusttest.AuthorityConfig{ID: "police", Types: []string{cardType}}).Code
	n := nation.NextNational(nil)
	l := p.NextList(func(l *list.List) { l.SubjectKeyDigest = w.key.Digest() })
	w.view = registry.NewView(registry.View{
		LocalProvince: guangdong,
		National:      n,
		Provinces: map[trust.Province]*registry.Province{
			guangdong: {
				Code:  guangdong,
				Entry: &p.Entry,
				List:  list.Evaluate(l, &p.Entry, n.Roots).ToIndexed(),
				Head:  p.NextHead(w.now, nil),
			},
		},
	})
	w.police = Caller{code, code}
	w.home = w.newProvince(guangdong)
	w.away = w.newProvince(shanghai)
	w.claim = api.Complaint{Identifier: w.version(1), Item: "certificateHolderName", Ground: "姓名应为示例甲"}
	return w
}

func (w *world) version(n int) string {
	return trusttest.Must(identifier.NewLicence(cardType, w.police.Issuer, "A1", n)).Text()
}

func (w *world) newProvince(code trust.Province) *province {
	log := slog.New(slog.DiscardHandler)
	db := trusttest.Must(store.Open(store.Config{FS: store.DiskFS, Dir: w.TempDir(), Logger: log}))
	empty := trusttest.Must(db.View())
	defer empty.Close()

	p := &province{w: w, machine: trusttest.Must(state.Load(code, empty)), batch: db.NewBatch()}
	w.Cleanup(func() {
		p.batch.Discard()
		db.Close()
	})

	settings := new(config.Objections)
	p.Service = New(Config{
		Settings:      func() *config.Objections { return settings },
		LocalProvince: code,
		StorageKeys:   [][32]byte{{1}},
		RaftState:     p,
		StatusLog:     p,
		Registry:      p,
		SubjectKeys:   p,
		Logger:        log,
		Now:           func() trust.Time { return w.now },
		AskLocal:      func(context.Context, query.Query) query.Answer { return query.Answer{Outcome: w.stored} },
		SendQuery: func(ctx context.Context, q query.Query) query.Answer {
			q.From = code
			return *cmp.Or(w.forged, new(w.home.Ask(ctx, q)))
		},
	})

	return p
}

func (w *world) file() api.Objection {
	return trusttest.Must(w.away.File(w.Context(), hall, "", w.claim))
}

func (w *world) decide(o api.Objection, d api.Decision) error {
	_, err := w.home.Decide(w.Context(), w.police, o.ID, d)
	return err
}

// want checks a refusal; the empty code means success.
func (w *world) want(err error, code trust.RefusalCode) {
	w.Helper()
	if (code == "" && err != nil) || (code != "" && !hasRefusalCode(err, code)) {
		w.Fatalf("got %v, want %q", err, code)
	}
}

// wantLog runs the leader's maintenance and checks the statuses in the log.
func (w *world) wantLog(want string) {
	w.Helper()
	w.want(w.home.runMaintenance(w.Context()), "")
	var got string
	for _, e := range w.home.log {
		got += e.Status.String() + ";"
	}

	if got != want {
		w.Fatalf("status log = %q, want %q", got, want)
	}
}

func (p *province) all(who Caller) []api.Objection {
	return trusttest.Must(p.List(p.w.Context(), who, trust.Digest{})).Objections
}

func (p *province) count(side, condition string) float64 {
	metrics := prometheus.NewRegistry()
	metrics.MustRegister(p.countGauge.WithLabelValues(side, condition))
	return trusttest.Must(metrics.Gather())[0].Metric[0].GetGauge().GetValue()
}

func (p *province) restart(keys ...[32]byte) {
	p.cfg.StorageKeys = keys
	p.onAppend = nil
	p.Service = New(p.cfg)
}

func (p *province) View() *registry.View                                  { return p.w.view }
func (p *province) Read(read func(*registry.View, registry.StatusReader)) { read(p.w.view, p) }
func (p *province) SubjectKey(trust.Digest) *statuslog.SubjectKey         { return p.w.key }
func (p *province) Linearize(context.Context) error                       { return nil }
func (p *province) Leader() (string, string, bool)                        { return "", "", true }
func (p *province) ReadStore(read func(store.Reader) error) error         { return read(p.batch) }

func (p *province) PutObjection(_ context.Context, put *state.PutObjection) error {
	data := trusttest.Must(state.EncodeCommand(put))
	p.commands = append(p.commands, data...)
	var reply state.Reply
	for range 2 { // a change of leader can repeat a command
		reply = trusttest.Must(p.machine.Apply(p.batch, p.machine.AppliedIndex()+1, 1, data))
	}

	return reply.Err()
}

func (p *province) AppendEventsOnce(
	_ context.Context,
	authority, _ string,
	events []statuslog.Event,
) (none state.Receipt, _ error) {
	write := func() {
		for _, e := range events {
			e.Effective = p.w.now
			p.log = append(p.log, statuslog.Entry{Authority: authority, Event: e})
		}
	}

	if p.onAppend != nil {
		return none, p.onAppend(write)
	}

	write()
	return none, nil
}

func (p *province) Events(
	_ trust.Province,
	authority string,
	kind statuslog.Kind,
	s trust.Subject,
) (found []statuslog.Entry, _ error) {
	for _, e := range p.log {
		if e.Authority == authority && e.Kind == kind && e.Subject == s {
			found = append(found, e)
		}
	}

	return found, nil
}
