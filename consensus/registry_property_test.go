//go:build integration

package consensus

import (
	"context"
	"flag"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/accept"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// A prediction is the model's expected outcome of a command.
type prediction int

const (
	wantAny         prediction = iota // no expectation
	wantApplied                       // it takes effect
	wantRefused                       // a check fails
	wantStale                         // it was verified against another state
	wantWrongNumber                   // of a batch
)

// withStaleBasis adjusts a prediction for a command that was verified against another state.
func (p prediction) withStaleBasis() prediction {
	if p == wantApplied {
		return wantStale
	}

	return wantAny // it depends on the order of the checks
}

func (p prediction) matches(o state.Outcome) bool {
	switch p {
	case wantApplied:
		return o == state.Applied
	case wantRefused:
		return o == state.Refused
	case wantStale:
		return o == state.Stale
	case wantWrongNumber:
		return o == state.WrongNumber
	}

	return true
}

// A driver generates valid and invalid commands and compares their outcomes with a small model. The
// reference replica applies one entry at a time. The follower applies batches with repetitions,
// restarts, power losses and snapshots.
type driver struct {
	t             *rapid.T
	world         *consensustest.World
	clock         trust.Time
	index         uint64
	log           []*raft.Log
	outcomeCounts map[string]int // commands, by kind and outcome

	reference, follower *bareReplica
	deliveredCount      int // entries of log that follower has received
	replies             map[uint64]string

	observed   observedState // of reference
	newest     trust.Time
	signatures signatureCache
	derived    map[trust.Province]derivedState

	batches       [][]byte
	signed        map[trust.Province][]*head.Document
	foreignNumber uint64
	lost          *head.Document
	lostLeaves    [][]byte
	lostList      []byte
	tokens        map[trust.Digest]*tokenModel
	members       map[string]state.Member
}

func newDriver(t *rapid.T, outcomeCounts map[string]int) *driver {
	d := &driver{
		t:             t,
		world:         consensustest.NewWorld(),
		clock:         consensustest.StartTime,
		outcomeCounts: outcomeCounts,
		reference:     openReplica(t, vfs.NewMem()),
		follower:      openReplica(t, vfs.NewCrashableMem()),
		replies:       map[uint64]string{},
		signatures:    signatureCache{},
		derived:       map[trust.Province]derivedState{},
		signed:        map[trust.Province][]*head.Document{},
		tokens:        map[trust.Digest]*tokenModel{},
		members:       map[string]state.Member{},
	}
	d.observed = observeState(t, d.reference)
	return d
}

func (d *driver) view() *registry.View { return d.observed.view }

func (d *driver) basis(code trust.Province) state.VerificationBasis {
	v := d.view()
	return state.VerificationBasis{NationalDigest: v.National.Digest, LogSize: v.Provinces[code].Log.Size}
}

// advanceClock advances the clock by at least minSeconds, and occasionally by more than a week.
func (d *driver) advanceClock(t *rapid.T, minSeconds int) trust.Time {
	d.clock += trust.Time(max(minSeconds, rapid.IntRange(0, 20).Draw(t, "seconds")))
	if rapid.IntRange(0, 200).Draw(t, "pause") == 0 {
		d.clock += secondsPerWeek + 1
	}

	return d.clock
}

// propose applies the command and checks the invariants.
func (d *driver) propose(body any, want prediction) state.Reply {
	if reply, decided := d.evaluateAsLeader(body); decided {
		d.outcomeCounts[fmt.Sprintf("%T %v", body, reply.Outcome == state.Applied)]++
		if !want.matches(reply.Outcome) {
			d.t.Fatalf("a %T: the leader answers %d (%s %s), want %v",
				body, reply.Outcome, reply.Code, reply.Detail, want)
		}

		return reply
	}

	d.index += 1 + uint64(len(d.log)+1)%3/2 // some of Raft's own entries lie between
	data, err := state.EncodeCommand(body)
	if err != nil {
		d.t.Fatalf("Encode(%T) = %v", body, err)
	}

	l := &raft.Log{Index: d.index, Term: 1 + d.index/50, Type: raft.LogCommand, Data: data}
	d.log = append(d.log, l)
	wasNotRecovering := d.view().Recovery == nil
	reply, ok := d.reference.apply([]*raft.Log{l})[d.index]
	if !ok || reply.Index != d.index {
		d.t.Fatalf("entry %d, a %T, got the reply %+v", d.index, body, reply)
	}

	d.replies[d.index] = string(reply.Encode())
	d.outcomeCounts[fmt.Sprintf("%T %v", body, reply.Outcome == state.Applied)]++
	if !want.matches(reply.Outcome) {
		d.t.Fatalf("entry %d, %T: outcome %d (%s %s), want %v",
			d.index, body, reply.Outcome, reply.Code, reply.Detail, want)
	}

	switch body.(type) {
	case *state.SignHead, *state.RaiseClusterVersion, *state.PutListBlocks, *state.ConvertTrustList:
		// These commands carry no time.
	default:
		d.newest = max(d.newest, d.clock)
	}

	d.assertInvariants()

	// uses of the join tokens may be lost, so the start of a recovery ends them all
	if wasNotRecovering && d.view().Recovery != nil {
		clear(d.tokens)
	}

	return reply
}

// evaluateAsLeader evaluates the lists in a command like a leader. It returns the reply if that already
// decides the outcome.
func (d *driver) evaluateAsLeader(body any) (reply state.Reply, decided bool) {
	tx := d.reference.core.StateSource().ReadTx()
	defer tx.Close()

	var err error
	switch c := body.(type) {
	case *state.AcceptNationalLists:
		var docs []*national.Document
		for _, raw := range c.Envelopes {
			docs = append(docs, consensustest.Must(national.Read(raw)))
		}

		var command any
		command, err = d.verifier(c.Pin).VerifyNationalLists(context.Background(), tx, docs)
		if err == nil && command == nil {
			return reply, true
		}

		if err == nil {
			*c = *command.(*state.AcceptNationalLists)
		}
	case *state.PublishTrustList:
		c.VerifiedIndexes, c.Metadata, err = d.evaluateList(tx, c.Raw)
		c.Raw = d.prepareList(c.Raw)
	case *state.AcceptUpdate:
		c.VerifiedIndexes, c.Metadata, err = d.evaluateList(tx, c.List)
		c.List = d.prepareList(c.List)
	}

	refusal, refused := trust.AsRefusal(err)
	switch {
	case err == nil:
		return reply, false
	case refused:
		return state.Reply{Outcome: state.Refused, Code: refusal.Code, Detail: refusal.Detail}, true
	}

	d.t.Fatalf("completing a %T: %v", body, err)
	return reply, true
}

// evaluateList returns a leader's findings about a trust list.
func (d *driver) evaluateList(tx *ReadTx, raw []byte) (verified []uint64, n *state.ListMetadata, err error) {
	doc := consensustest.Must(list.Read(raw))
	p := tx.View.Provinces[doc.Province]
	if err := doc.CheckSigned(p.Entry); err != nil {
		return nil, nil, err
	}

	_, verified, err = d.verifier(d.world.NationalLists[0].Digest).ReverifyStoredLeaves(tx, p, doc)
	if err == nil {
		n, err = d.verifier(d.world.NationalLists[0].Digest).EvaluateNewList(context.Background(), tx, p, doc, verified)
	}

	return verified, n, err
}

// assertInvariants compares the state of the reference replica with its previous state and its
// logs.
func (d *driver) assertInvariants() {
	after := observeState(d.t, d.reference)
	assertMonotonic(d.t, d.observed, after)
	if after.view.LatestCommandTime != d.newest {
		d.t.Fatalf("newest time %s, want %s", after.view.LatestCommandTime, d.newest)
	}

	for _, code := range after.view.ProvinceCodes() {
		before := d.view().Provinces[code]
		if p := after.view.Provinces[code]; p != before {
			d.derived[code] = assertLogConsistent(d.t, d.signatures, d.reference, p, after.leaves[code])
		}
	}

	d.observed = after
}

// catchUpFollower delivers missing entries to the follower in random batches, some of them twice.
func (d *driver) catchUpFollower(t *rapid.T) {
	for d.deliveredCount < len(d.log) && rapid.IntRange(0, 5).Draw(t, "more") > 0 {
		d.deliverEntries(rapid.IntRange(1, 8).Draw(t, "entries"), rapid.IntRange(0, 3).Draw(t, "again"))
	}

	if d.deliveredCount == len(d.log) {
		assertReplicasEqual(t, "following", d.reference, d.follower)
	}
}

func (d *driver) deliverEntries(n, repeatCount int) {
	from := max(0, d.deliveredCount-repeatCount)
	to := min(len(d.log), d.deliveredCount+n)
	before := d.follower.appliedIndex()
	for index, reply := range d.follower.apply(d.log[from:to]) {
		if index <= before {
			d.t.Fatalf("entry %d was applied twice", index)
		}

		if string(reply.Encode()) != d.replies[index] {
			d.t.Fatalf("the replicas answered entry %d differently", index)
		}
	}

	d.deliveredCount = max(d.deliveredCount, to)
}

func (d *driver) changeConfiguration(t *rapid.T) {
	d.index++
	var c raft.Configuration
	for i := range rapid.IntRange(1, 3).Draw(t, "servers") {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(fmt.Sprint("n", i)), Address: "a"})
	}

	l := &raft.Log{Index: d.index, Term: 1 + d.index/50, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)}
	d.log = append(d.log, l)
	d.reference.apply([]*raft.Log{l})
	d.assertInvariants()
}

// restartOrRestoreReplica restarts or crashes a replica, or installs a snapshot.
func (d *driver) restartOrRestoreReplica(t *rapid.T) {
	switch rapid.SampledFrom([]string{"restart a", "restart b", "power", "snapshot"}).Draw(t, "what") {
	case "restart a":
		d.reference = d.reference.reopen()
		d.observed = observeState(t, d.reference) // the old view would read its lists from the closed store
	case "restart b":
		d.follower = d.follower.reopen()
	case "power":
		d.follower = d.follower.crashAndReopen(rapid.SampledFrom([]int{0, 100}).Draw(t, "kept"), uint64(d.index))
		d.deliveredCount = 0
		for d.deliveredCount < len(d.log) && d.log[d.deliveredCount].Index <= d.follower.appliedIndex() {
			d.deliveredCount++
		}
	case "snapshot":
		d.follower.restore(d.reference.takeSnapshot())
		d.deliveredCount = len(d.log)
		assertReplicasEqual(t, "a snapshot", d.reference, d.follower)
	}
}

// A reference state machine applies random commands: lists, batches, heads, foreign updates,
// recoveries and membership changes. The driver checks that nothing is rolled back, positions are
// unique, times increase and statuses follow from list and log. A follower gets the same log in
// random groups, with restarts and restores, and must give the same replies and store the same
// bytes. For a longer run use -rapid.checks=5000. The seed is fixed; -rapid.seed or the tag long
// explores others.
func TestRandomCommands(t *testing.T) {
	if seed := flag.Lookup("rapid.seed").Value; seed.String() == "0" && !tier.Long {
		defer seed.Set("0")
		if err := seed.Set("1"); err != nil {
			t.Fatal(err)
		}
	}

	outcomeCounts := map[string]int{}
	total := 0
	rapid.Check(t, func(t *rapid.T) {
		d := newDriver(t, outcomeCounts)
		defer func() {
			d.reference.close()
			d.follower.close()
		}()

		if rapid.IntRange(0, 9).Draw(t, "empty") > 0 {
			d.publishInitialLists(t)
		}

		t.Repeat(d.actions())
		const repeatedEntries = 0
		for d.deliveredCount < len(d.log) {
			d.deliverEntries(rapid.IntRange(1, 20).Draw(t, "entries"), repeatedEntries)
		}

		assertReplicasEqual(t, "the end", d.reference, d.follower)
		d.follower = d.follower.reopen()
		assertReplicasEqual(t, "a restart", d.reference, d.follower)
		total += len(d.log)
	})

	if t.Failed() || total < 1000 {
		return
	}

	for _, body := range []any{
		&state.AcceptNationalLists{}, &state.PublishTrustList{}, &state.AppendBatches{}, &state.PrepareHead{},
		&state.SignHead{}, &state.AcceptUpdate{}, &state.StageLeaves{}, &state.RecordEquivocation{},
		&state.StartRecovery{}, &state.FinishRecovery{}, &state.AddJoinToken{}, &state.EnrollMember{},
		&state.RemoveMember{}, &state.PutListBlocks{}, &state.ConvertTrustList{},
	} {
		if outcomeCounts[fmt.Sprintf("%T true", body)] == 0 {
			t.Errorf("of %d commands no %T was applied: the test shows nothing of it", total, body)
		}
	}

	t.Logf("%d commands: %v", total, outcomeCounts)
}

// actions returns the possible steps by name.
func (d *driver) actions() map[string]func(*rapid.T) {
	return map[string]func(*rapid.T){
		"national":       d.acceptNational,
		"list":           d.publishList,
		"conversion":     d.advanceConversion,
		"batches":        d.appendBatches,
		"more batches":   d.appendBatches,
		"prepare":        d.prepareHead,
		"sign":           d.signHead,
		"sign again":     d.signHead,
		"foreign":        d.growForeignLog,
		"update":         d.acceptUpdate,
		"another update": d.acceptUpdate,
		"stage":          d.stageLeaves,
		"equivocation":   d.recordEquivocation,
		"unsettle":       d.startRecovery,
		"take back":      d.acceptLostHead,
		"settle":         d.finishRecovery,
		"settle again":   d.finishRecovery,
		"third batches":  d.appendBatches,
		"token":          d.addToken,
		"enroll":         d.enrollMember,
		"retire":         d.removeMember,
		"configuration":  d.changeConfiguration,
		"follow":         d.catchUpFollower,
		"disturb":        d.restartOrRestoreReplica,
	}
}

// publishInitialLists prepares a state in which most commands have an effect.
func (d *driver) publishInitialLists(t *rapid.T) {
	d.propose(
		&state.AcceptNationalLists{
			Now:       d.advanceClock(t, 0),
			Pin:       d.world.NationalLists[0].Digest,
			Envelopes: d.world.RawNationalLists(),
		},
		wantApplied,
	)
	d.propose(&state.PublishTrustList{
		Now:   d.advanceClock(t, 0),
		Basis: d.basis(local),
		Raw:   d.world.Provinces[local].NextList(nil).Raw,
	}, wantApplied)
}

func (d *driver) verifier(pin trust.Digest) *accept.Verifier {
	return accept.New(accept.Config{
		LocalProvince: local,
		Pin:           pin,
		Now:           func() trust.Time { return d.clock },
		Source:        d.reference.core.StateSource(),
	})
}
