package state

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	secondsPerDay = trust.Time(24 * 3600)
	later         = consensustest.StartTime + 2*secondsPerDay // the time of the head that newReplicas signs
)

// A replica applies the same commands as the others.
type replica struct {
	t     *testing.T
	store *store.Store
	*Machine
}

// reload simulates a restart.
func (r *replica) reload() {
	r.t.Helper()
	v := consensustest.Must(r.store.View())
	defer v.Close()

	r.Machine = consensustest.Must(Load(consensustest.LocalProvince, v))
}

func (r *replica) databaseDigest() trust.Digest {
	v := consensustest.Must(r.store.View())
	defer v.Close()
	return consensustest.Must(v.Digest())
}

// replicas is a group of state machines that apply the same commands. The recorder in
// .ci/testdata/record/state uses this fixture too, and must compile with the last release's
// version.
type replicas struct {
	t              *testing.T
	world          *consensustest.World
	all            []*replica
	index          uint64
	lastWriteBytes int // bytes that the first replica wrote for the last command
}

// newReplicas starts n machines with a published log: batches that suspend and reinstate in turn,
// and then a revocation.
func newReplicas(t *testing.T, n, batches int) *replicas {
	r := &replicas{t: t, world: consensustest.NewWorld()}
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

	p := r.world.Provinces[consensustest.LocalProvince]
	r.apply(&AcceptNationalLists{
		Now:       consensustest.StartTime,
		Pin:       r.basis().NationalDigest,
		Envelopes: r.world.RawNationalLists(),
	})
	r.publishList(nil, consensustest.StartTime)
	for i := range batches {
		e := consensustest.Revocation(fmt.Sprint("lifted ", i/2))
		e.Status = []statuslog.Status{statuslog.StatusSuspended, statuslog.StatusValid}[i%2]
		e.Effective = e.Effective + trust.Time(i%2)
		r.apply(&AppendBatches{Now: consensustest.StartTime, Batches: [][]byte{p.SignBatch(uint64(i+1), e)}})
	}

	r.apply(&AppendBatches{
		Now:     consensustest.StartTime,
		Batches: [][]byte{p.SignBatch(uint64(batches+1), consensustest.Revocation("stays"))},
	})
	r.issueHead(later)
	return r
}

// newReplicaWithOneBatch starts one machine whose published log has a single revocation.
func newReplicaWithOneBatch(t *testing.T) *replicas { return newReplicas(t, 1, 0) }

func (r *replicas) basis() VerificationBasis {
	return VerificationBasis{NationalDigest: r.world.NationalLists[0].Digest}
}

func (r *replicas) publishList(change func(*list.List), now trust.Time) {
	r.t.Helper()
	stored := r.all[0].View().Provinces[consensustest.LocalProvince]
	basis := r.basis()
	national := r.world.National()
	basis.LogSize = stored.Log.Size
	doc := r.world.Provinces[consensustest.LocalProvince].NextList(change)
	entry, _ := national.Province(consensustest.LocalProvince)
	facts := &ListMetadata{Facts: *EvaluateList(doc, entry, national.Roots)}
	if stored.List != nil {
		facts.PreviousDigest = stored.List.Digest
	}

	r.apply(&PublishTrustList{Now: now, Basis: basis, Raw: doc.Raw, Metadata: facts})
}

func (r *replicas) issueHead(now trust.Time) {
	r.t.Helper()
	r.apply(&PrepareHead{Now: now})
	payload := r.all[0].provinces[consensustest.LocalProvince].pendingHead
	raw := consensustest.Must(head.SignPayload(payload, r.world.Provinces[consensustest.LocalProvince].HeadKey()))
	r.apply(&SignHead{Basis: r.basis(), Raw: raw})
}

// apply applies a command on all replicas and requires success.
func (r *replicas) apply(body any) {
	r.t.Helper()
	if reply := r.try(body); reply.Outcome != Applied {
		r.t.Fatalf("Apply(%T) = %+v, want that it is taken", body, reply)
	}
}

// try applies a command on all replicas and returns the reply, which may be a refusal.
func (r *replicas) try(body any) (reply Reply) {
	r.t.Helper()
	r.index++
	for i, m := range r.all {
		b := m.store.NewBatch()
		var err error
		if reply, err = m.Apply(b, r.index, 1, consensustest.Must(EncodeCommand(body))); err != nil {
			r.t.Fatal(err)
		}

		if i == 0 {
			r.lastWriteBytes = b.SizeBytes()
		}

		if err := b.Commit(); err != nil {
			r.t.Fatal(err)
		}
	}

	return reply
}

func (r *replicas) assertEqualAndReload(what string) {
	r.t.Helper()
	want := r.all[0].databaseDigest()
	for i, m := range r.all[1:] {
		got := m.databaseDigest()
		if got != want {
			r.t.Errorf("%s, replica %d: database digest = %v, want %v", what, i+1, got, want)
		}

		if m.Digest() != r.all[0].Digest() {
			r.t.Errorf("%s, replica %d: Digest() = %v, want %v", what, i+1, m.Digest(), r.all[0].Digest())
		}

		m.reload()
	}
}
