package queries

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/federation/wire"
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
	name     = "示例甲"
	number   = "990000199001010017"
	purpose  = "示例事项"
)

var hall = identifier.USCC(trusttest.AuthorityCode(shanghai, 7))

type answerFunc func(query.Query) query.Answer

func (f answerFunc) Ask(_ context.Context, q query.Query) query.Answer { return f(q) }

// A fixture is a Home in 广东 with one credential. Its raftState is the real state machine, without
// Raft.
type fixture struct {
	testing.TB
	cfg              Config
	home             *Home
	police           *trusttest.Authority
	view             *registry.View
	key              *statuslog.SubjectKey
	id, other        string
	now              trust.Time
	loggedCredential statuslog.Status
	store            answerFunc

	mu                  sync.Mutex
	machine             *state.Machine
	batch               *store.Batch
	commands            []byte
	uses                []wire.UsageRecord
	raftErr, recordsErr error
}

func newFixture(t testing.TB) *fixture {
	f := &fixture{TB: t, now: 1_800_000_000, key: trusttest.Must(statuslog.NewSubjectKey(rand.Reader))}
	w := trusttest.NewWorld(trusttest.Config{Time: f.now})
	p := w.Admit(guangdong)
	f.police = p.AddAuthority(trusttest.AuthorityConfig{ID: "police", Types: []string{cardType}})
	n := w.NextNational(nil)
	l := p.NextList(func(l *list.List) {
		l.SubjectKeyDigest = f.key.Digest()
		l.Anchors[0].Formats = []string{"OFD"}
		l.Anchors[0].Roles = []list.Role{list.RoleIssuer, list.RoleSealMaker}
	})

	f.view = registry.NewView(registry.View{
		LocalProvince: guangdong,
		National:      n,
		Provinces: map[trust.Province]*registry.Province{
			guangdong: {
				Code:  guangdong,
				Entry: &p.Entry,
				List:  list.Evaluate(l, &p.Entry, n.Roots).ToIndexed(),
				Head:  p.NextHead(f.now, nil),
			},
		},
	})
	f.id = trusttest.Must(identifier.NewLicence(cardType, f.police.Code, "A1", 1)).Text()
	f.other = trusttest.Must(identifier.NewLicence(cardType, f.police.Code, "A2", 1)).Text()

	log := slog.New(slog.DiscardHandler)
	db := trusttest.Must(store.Open(store.Config{FS: store.DiskFS, Dir: t.TempDir(), Logger: log}))
	empty := trusttest.Must(db.View())
	defer empty.Close()

	f.machine = trusttest.Must(state.Load(guangdong, empty))
	f.batch = db.NewBatch()
	f.store = f.honest
	t.Cleanup(func() {
		f.batch.Discard()
		db.Close()
	})

	services := &config.Services{
		IdentityType: cardType,
		OpenTypes:    []string{cardType, "11990000000000001G002"},
		Rights:       []config.QueryPermission{rightTo("identity")},
	}
	f.cfg = Config{
		LocalProvince: guangdong,
		Registry:      f,
		SubjectKeys:   f,
		Now:           func() trust.Time { return f.now },
		Logger:        log,
		ClusterKey:    [32]byte{1},
		RaftState:     f,
		UsageRecorder: f,
		Settings:      func() *config.Services { return services },
		Stores:        []Store{{DialectClient: answerFunc(func(q query.Query) query.Answer { return f.store(q) })}},
	}
	f.restart()
	return f
}

func rightTo(operations ...string) config.QueryPermission {
	return config.QueryPermission{Province: "*", Authority: "*", Operations: operations}
}

func (f *fixture) restart() { f.home = NewHome(f.cfg) }

// honest is a store that answers more than it was asked.
func (f *fixture) honest(q query.Query) query.Answer {
	if q.Identifier != f.id && q.Holder.Number != number {
		return query.Answer{Outcome: query.NotFound}
	}

	a := query.Answer{
		Outcome: query.Answered,
		Status:  active,
		Match:   query.Same,
		Found:   []query.SearchResult{{Identifier: f.id}},
		Fields:  map[string]string{fieldIdentifier: f.id, fieldHolderName: name, fieldHolderNumber: number},
	}
	for field, value := range q.Fields {
		if a.Fields[field] != value {
			a.Match = query.Different
		}
	}

	return a
}

func (f *fixture) query(op query.Operation) query.Query {
	return query.Query{
		ID:         query.NewID(),
		Time:       f.now,
		From:       shanghai,
		Home:       guangdong,
		Operation:  op,
		Authority:  hall,
		Purpose:    purpose,
		Identifier: f.id,
		Type:       cardType,
		Holder:     query.Holder{Name: name, Number: number},
	}
}

func (f *fixture) withCode(op query.Operation) query.Query {
	q := f.query(op)
	code, _, err := f.home.IssueHolderCode(HolderPermission{
		Identifier: f.id,
		Province:   shanghai,
		Authority:  hall,
		Purpose:    purpose,
		Operation:  op,
	})
	if err != nil {
		f.Fatal(err)
	}

	q.HolderCode = code
	return q
}

// summary returns the reason, match or outcome of an answer, and its status.
func summary(a query.Answer) string {
	return strings.TrimSpace(cmp.Or(a.Reason, outcomeOf(&a)) + " " + a.Status)
}

// want checks the summary of the answer to q, and that it has no data beyond its operation.
func (f *fixture) want(q query.Query, want string) query.Answer {
	f.Helper()
	a := f.home.Ask(f.Context(), q)
	if summary(a) != want ||
		a.ID != q.ID ||
		a.Check() != nil ||
		(a.Fields != nil && q.Operation != query.OpInfo) ||
		(a.Found != nil && q.Operation != query.OpSearch) {
		f.Errorf("Ask(%s) = %s with %v and %v, want %s", q.Operation, summary(a), a.Fields, a.Found, want)
	}

	return a
}

func (f *fixture) View() *registry.View                                  { return f.view }
func (f *fixture) Read(read func(*registry.View, registry.StatusReader)) { read(f.view, f) }
func (f *fixture) SubjectKey(trust.Digest) *statuslog.SubjectKey         { return f.key }
func (f *fixture) Linearize(context.Context) error                       { return f.raftErr }

func (f *fixture) Events(
	_ trust.Province,
	authority string,
	kind statuslog.Kind,
	s trust.Subject,
) ([]statuslog.Entry, error) {
	if f.loggedCredential == 0 || s != f.key.Subject(f.id) || (authority != "" && authority != f.police.Code) {
		return nil, nil
	}

	return []statuslog.Entry{{
		Authority: f.police.Code,
		Recorded:  f.now,
		Event:     statuslog.Event{Kind: kind, Subject: s, Status: f.loggedCredential, Effective: f.now},
	}}, nil
}

func (f *fixture) StoreQueryRecords(uses []wire.UsageRecord) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.uses = append(f.uses, uses...)
	return len(uses), f.recordsErr
}

func (f *fixture) ClaimTTLKey(_ context.Context, key state.TTLKey, value []byte) error {
	return f.apply(&state.ClaimTTLKey{Now: f.now, Key: key, Value: value})
}

func (f *fixture) IncrementCounters(_ context.Context, keys []state.TTLKey) error {
	return f.apply(&state.IncrementCounters{Now: f.now, Keys: keys})
}

func (f *fixture) apply(command any) error {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.raftErr != nil {
		return f.raftErr
	}

	data := trusttest.Must(state.EncodeCommand(command))
	f.commands = append(f.commands, data...)
	reply := trusttest.Must(f.machine.Apply(f.batch, f.machine.AppliedIndex()+1, 1, data))
	return reply.Err()
}

func (f *fixture) ReadStore(read func(store.Reader) error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return read(f.batch)
}

const (
	active      = query.StatusActive
	notYetValid = query.StatusNotYetValid
	suspended   = query.StatusSuspended
	expired     = query.StatusExpired
	revoked     = query.StatusRevoked
	unknown     = query.StatusUnknown
)
