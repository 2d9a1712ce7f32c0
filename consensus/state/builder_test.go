package state

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/compaction"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	dayLong = trust.Time(24 * 3600)
	later   = consensustest.Start + 2*dayLong
)

// A replica applies the same commands as the others and builds generations at its own pace.
type replica struct {
	t     *testing.T
	store *store.Store
	*Machine
}

// reload simulates a restart. A partly built generation stays on disk.
func (r *replica) reload() {
	r.t.Helper()
	v := consensustest.Must(r.store.View())
	defer v.Close()
	r.Machine = consensustest.Must(Load(consensustest.Own, v))
}

// advance runs the builder for at most pieces steps and reports whether it has finished.
func (r *replica) advance(pieces int) (made bool) {
	r.t.Helper()
	all, _ := r.Builders()
	for _, g := range all {
		g.piece = 400
		for ; pieces > 0; pieces-- {
			more, err := g.Advance(r.store, func() error { return nil })
			if err != nil {
				r.t.Fatal(err)
			}
			if _, refusal, _ := g.Outcome(); refusal != nil {
				return true
			}
			if !more {
				v := consensustest.Must(r.store.View())
				defer v.Close()
				if err := g.Count(v, r.View().Provinces[g.Province]); err != nil {
					r.t.Fatal(err)
				}
				return true
			}
		}
	}
	return false
}

func (r *replica) digestOfAll() trust.Digest {
	v := consensustest.Must(r.store.View())
	defer v.Close()
	return consensustest.Must(v.Digest())
}

type replicas struct {
	t     *testing.T
	world *consensustest.World
	all   []*replica
	index uint64
	last  int // bytes that the first replica wrote for the last command
}

// newReplicas starts n machines with a published log. All but its last batch are eligible for compaction.
func newReplicas(t *testing.T, n, batches int) *replicas {
	r := &replicas{t: t, world: consensustest.New()}
	for range n {
		s, err := store.Open(store.Config{FS: vfs.NewMem(), Dir: "state", Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.Close() })
		one := &replica{t: t, store: s}
		one.reload()
		r.all = append(r.all, one)
	}
	p := r.world.Provinces[consensustest.Own]
	r.apply(&AdoptNational{Now: consensustest.Start, Pin: r.basis().National, Raws: r.world.Raws()})
	r.publish(nil, consensustest.Start)
	for i := range batches {
		e := consensustest.Revoked(fmt.Sprint("lifted ", i/2))
		e.Status, e.Effective = []statuslog.Status{statuslog.StatusSuspended, statuslog.StatusValid}[i%2], e.Effective+trust.Time(i%2)
		r.apply(&AppendBatches{Now: consensustest.Start, Batches: [][]byte{p.Batch(uint64(i+1), e)}})
	}
	r.apply(&AppendBatches{Now: consensustest.Start, Batches: [][]byte{p.Batch(uint64(batches+1), consensustest.Revoked("stays"))}})
	r.cutHead(later)
	return r
}

func (r *replicas) basis() Basis { return Basis{National: r.world.Chain[0].Digest} }

func (r *replicas) publish(change func(*list.List), now trust.Time) {
	r.t.Helper()
	held := r.all[0].View().Provinces[consensustest.Own]
	basis, national := r.basis(), r.world.National()
	basis.Size = held.Log.Size
	doc := r.world.Provinces[consensustest.Own].NextList(change)
	entry, _ := national.Province(consensustest.Own)
	facts := &NewList{Facts: *NewFacts(doc, entry, national.Roots)}
	if held.List != nil {
		facts.Before = held.List.Digest
	}
	r.apply(&PublishList{Now: now, Basis: basis, Raw: doc.Raw, New: facts})
}

func (r *replicas) cutHead(now trust.Time) {
	r.t.Helper()
	r.apply(&CutHead{Now: now, Province: consensustest.Own})
	payload := r.all[0].provinces[consensustest.Own].pending
	raw := consensustest.Must(head.SignPayload(payload, r.world.Provinces[consensustest.Own].HeadKey()))
	r.apply(&SignHead{Province: consensustest.Own, Basis: r.basis(), Raw: raw})
}

// apply applies a command on all replicas and requires success.
func (r *replicas) apply(body any) {
	r.t.Helper()
	if reply := r.try(body); reply.Outcome != Applied {
		r.t.Fatalf("Apply(%T) = %+v, want that it is taken", body, reply)
	}
}

func (r *replicas) try(body any) (reply Reply) {
	r.t.Helper()
	r.index++
	for i, m := range r.all {
		b := m.store.NewBatch()
		var err error
		if reply, err = m.Apply(b, r.index, 1, consensustest.Must(Encode(body))); err != nil {
			r.t.Fatal(err)
		}
		if i == 0 {
			r.last = b.Bytes()
		}
		if err := b.Commit(); err != nil {
			r.t.Fatal(err)
		}
	}
	return reply
}

// plan returns a statement that drops all eligible batches, with a retention of one day.
func (r *replicas) plan(change func(*compaction.Statement)) *Compact {
	r.t.Helper()
	m := r.all[0]
	p := m.View().Provinces[consensustest.Own]
	v := consensustest.Must(m.store.View())
	defer v.Close()
	s := consensustest.Must(compaction.Compact(StoredLog(v, p), &p.List.Evaluated().List, p.Head.Log, later, uint64(dayLong)))
	if s == nil {
		r.t.Fatal("nothing may go")
	}
	if change != nil {
		change(s)
	}
	return &Compact{Now: later, Basis: r.basis(), Raw: consensustest.Must(s.Sign(r.world.Provinces[consensustest.Own].ListKey()))}
}

// change switches to the built generation and sweeps.
func (r *replicas) change() {
	r.t.Helper()
	r.apply(&ChangeGeneration{Province: consensustest.Own, Since: r.all[0].provinces[consensustest.Own].log.next.since})
	for r.all[0].provinces[consensustest.Own].log.next != nil {
		r.apply(&SweepLog{Province: consensustest.Own})
	}
}

func (r *replicas) checkEqual(what string) {
	r.t.Helper()
	want := r.all[0].digestOfAll()
	for i, m := range r.all[1:] {
		if got := m.digestOfAll(); got != want || m.Digest() != r.all[0].Digest() {
			r.t.Errorf("%s: the state of replica %d is %s, want %s as on the first", what, i+1, got.Short(), want.Short())
		}
		m.reload()
	}
}

// One node builds the generation, one restarts after each piece, and one does nothing before the switch. Batches and heads arrive
// meanwhile. All nodes end with the same bytes.
func TestNodesBuildTheSameGeneration(t *testing.T) {
	const batches = 8
	pieces := 0
	for crash := 0; crash <= pieces; crash++ {
		r := newReplicas(t, 4, batches)
		p := r.world.Provinces[consensustest.Own]
		r.apply(r.plan(nil))
		r.apply(&AppendBatches{Now: later, Batches: [][]byte{p.Batch(batches+2, consensustest.Revoked("meanwhile"))}})
		r.cutHead(later)
		for pieces = 0; !r.all[0].advance(1); pieces++ {
		}
		r.all[1].advance(crash)
		r.all[1].reload()
		r.all[3].advance(crash)
		r.apply(&AppendBatches{Now: later, Batches: [][]byte{p.Batch(batches+3, consensustest.Revoked("late"))}})
		r.all[1].advance(crash)
		r.change()
		r.checkEqual(fmt.Sprintf("restarted after %d of %d pieces", crash, pieces))
		log := r.all[0].View().Provinces[consensustest.Own].Log
		if log.Generation != 1 || log.Size != 3 || log.End != batches+3 {
			t.Fatalf("log = %+v, want 3 leaves of generation 1 up to position %d", log, batches+3)
		}
		r.cutHead(later)
		r.apply(&AppendBatches{Now: later, Batches: [][]byte{p.Batch(batches+4, consensustest.Revoked("after"))}})
		r.checkEqual("afterwards")
	}
	if pieces < 5 {
		t.Errorf("the generation was made in %d pieces, want more to show anything", pieces)
	}
}

// The work inside apply does not grow with the log.
func TestCompactionIsCheapToApply(t *testing.T) {
	var sizes [2][2]int
	for i, batches := range []int{20, 400} {
		r := newReplicas(t, 1, batches)
		c := r.plan(nil)
		r.apply(c)
		sizes[i][0] = r.last - len(c.Raw)
		if log := r.all[0].View().Provinces[consensustest.Own].Log; log.Generation != 0 {
			t.Fatalf("log after the statement = %+v, want the old one", log)
		}
		for !r.all[0].advance(100) {
		}
		r.apply(&ChangeGeneration{Province: consensustest.Own, Since: r.index})
		sizes[i][1] = r.last
		if log := r.all[0].View().Provinces[consensustest.Own].Log; log.Generation != 1 || log.Size != 1 {
			t.Fatalf("log after the change = %+v, want 1 leaf of generation 1", log)
		}
	}
	for i, what := range []string{"taking the statement", "changing the generation"} {
		if small, large := sizes[0][i], sizes[1][i]; large > small+200 {
			t.Errorf("%s writes %d bytes for 20 batches and %d for 400, want as much", what, small, large)
		}
	}
}

// A change of log or trust list abandons a build and deletes its output. The build can then start again.
func TestBuildIsAbandoned(t *testing.T) {
	r := newReplicas(t, 2, 8)
	c := r.plan(nil)
	r.apply(c)
	r.all[0].advance(3)
	other := r.plan(func(s *compaction.Statement) { s.Issued, s.HistoryFrom = s.Issued-1, s.HistoryFrom-1 })
	if reply := r.try(other); reply.Code != trust.NotReady {
		t.Errorf("a second statement meanwhile: %+v, want %s", reply, trust.NotReady)
	}
	r.publish(nil, later)
	r.checkEqual("after a new trust list")
	if all, _ := r.all[0].Builders(); len(all) > 0 {
		t.Error("a generation is being made under a list that is no longer in force")
	}
	r.cutHead(later)
	r.apply(c)
	r.all[0].advance(3)
	r.apply(&ChangeGeneration{Province: consensustest.Own, Since: r.index, Code: trust.WrongDrop, Detail: "a test"})
	r.checkEqual("after a refusal")
	if n := r.all[1].View().Provinces[consensustest.Own].Next; n == nil || n.Refusal == nil || n.Refusal.Code != trust.WrongDrop {
		t.Errorf("Next = %+v, want the refusal", n)
	}
	r.apply(c)
	r.change()
	r.checkEqual("after the third attempt")
}

func TestNodeWithDifferentGenerationStops(t *testing.T) {
	r := newReplicas(t, 1, 8)
	r.apply(r.plan(func(s *compaction.Statement) { s.New.Root[0]++ }))
	m := r.all[0]
	for !m.advance(100) {
	}
	b := m.store.NewBatch()
	defer b.Drop()
	command := consensustest.Must(Encode(&ChangeGeneration{Province: consensustest.Own, Since: r.index}))
	if _, err := m.Apply(b, r.index+1, 1, command); err == nil || !strings.Contains(err.Error(), "this one refuses it") {
		t.Errorf("Apply(what most others have made) = %v, want that the node stops", err)
	}
}
