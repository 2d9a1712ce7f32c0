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
	either      prediction = iota // no expectation
	applied                       // it takes effect
	refused                       // a check fails
	moved                         // it was verified against another state
	wrongNumber                   // of a batch
)

// orMoved adjusts a prediction for a command that was verified against another state.
func (p prediction) orMoved() prediction {
	if p == applied {
		return moved
	}

	return either // it depends on the order of the checks
}

func (p prediction) fits(o state.Outcome) bool {
	switch p {
	case applied:
		return o == state.Applied
	case refused:
		return o == state.Refused
	case moved:
		return o == state.Stale
	case wrongNumber:
		return o == state.WrongNumber
	}

	return true
}

// A driver generates valid and invalid commands and compares their outcomes with a small model.
// Replica a applies each entry alone. Replica b applies batches with repetitions, restarts, power
// losses and snapshots.
type driver struct {
	t     *rapid.T
	world *consensustest.World
	clock trust.Time
	index uint64
	log   []*raft.Log
	seen  map[string]int // commands, by kind and outcome

	a, b    *bareReplica
	given   int // entries of log that b was given
	replies map[uint64]string

	now_   belief // of a
	newest trust.Time
	known  signatures
	folds  map[trust.Province]folded

	batches       [][]byte
	signed        map[trust.Province][]*head.Document
	foreignNumber uint64
	lost          *head.Document
	lostLeaves    [][]byte
	lostList      []byte
	tokens        map[trust.Digest]*tokenModel
	members       map[string]state.Member
}

func newDriver(t *rapid.T, seen map[string]int) *driver {
	d := &driver{
		t:       t,
		world:   consensustest.NewWorld(),
		clock:   consensustest.StartTime,
		seen:    seen,
		a:       openReplica(t, vfs.NewMem()),
		b:       openReplica(t, vfs.NewCrashableMem()),
		replies: map[uint64]string{},
		known:   signatures{},
		folds:   map[trust.Province]folded{},
		signed:  map[trust.Province][]*head.Document{},
		tokens:  map[trust.Digest]*tokenModel{},
		members: map[string]state.Member{},
	}
	d.now_ = beliefOf(t, d.a)
	return d
}

func (d *driver) view() *registry.View { return d.now_.view }

func (d *driver) basis(code trust.Province) state.VerificationBasis {
	v := d.view()
	return state.VerificationBasis{NationalDigest: v.National.Digest, LogSize: v.Provinces[code].Log.Size}
}

// tick lets some time pass, at least so many seconds, and now and then more than a week.
func (d *driver) tick(t *rapid.T, least int) trust.Time {
	d.clock += trust.Time(max(least, rapid.IntRange(0, 20).Draw(t, "seconds")))
	if rapid.IntRange(0, 200).Draw(t, "pause") == 0 {
		d.clock += week + 1
	}

	return d.clock
}

// propose applies the command and checks the invariants.
func (d *driver) propose(body any, want prediction) state.Reply {
	if reply, decided := d.complete(body); decided {
		d.seen[fmt.Sprintf("%T %v", body, reply.Outcome == state.Applied)]++
		if !want.fits(reply.Outcome) {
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
	settled := d.view().Recovery == nil
	reply, ok := d.a.apply([]*raft.Log{l})[d.index]
	if !ok || reply.Index != d.index {
		d.t.Fatalf("entry %d, a %T, got the reply %+v", d.index, body, reply)
	}

	d.replies[d.index] = string(reply.Encode())
	d.seen[fmt.Sprintf("%T %v", body, reply.Outcome == state.Applied)]++
	if !want.fits(reply.Outcome) {
		d.t.Fatalf("entry %d, %T: outcome %d (%s %s), want %v",
			d.index, body, reply.Outcome, reply.Code, reply.Detail, want)
	}

	if _, sign := body.(*state.SignHead); !sign {
		d.newest = max(d.newest, d.clock)
	}

	d.look()

	// uses of the join tokens may be lost, so the start of a recovery ends them all
	if settled && d.view().Recovery != nil {
		clear(d.tokens)
	}

	return reply
}

// complete evaluates the lists in a command like a leader. It returns the reply if that already
// decides the outcome.
func (d *driver) complete(body any) (reply state.Reply, decided bool) {
	tx := d.a.core.StateSource().ReadTx()
	defer tx.Close()

	var err error
	switch c := body.(type) {
	case *state.AcceptNationalLists:
		var docs []*national.Document
		for _, raw := range c.Envelopes {
			docs = append(docs, consensustest.Must(national.Read(raw)))
		}

		var news any
		news, err = d.verifier(c.Pin).VerifyNationalLists(context.Background(), tx, docs)
		if err == nil && news == nil {
			return reply, true
		}

		if err == nil {
			*c = *news.(*state.AcceptNationalLists)
		}
	case *state.PublishTrustList:
		c.VerifiedIndexes, c.Metadata, err = d.newList(tx, c.Raw)
		c.Raw = consensustest.Must(list.CompressEnvelope(c.Raw))
	case *state.AcceptUpdate:
		c.VerifiedIndexes, c.Metadata, err = d.newList(tx, c.List)
		c.List = consensustest.Must(list.CompressEnvelope(c.List))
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

// newList returns a leader's findings about a trust list.
func (d *driver) newList(tx *ReadTx, raw []byte) (verified []uint64, n *state.ListMetadata, err error) {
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

// look compares the state of a with its previous state and its logs.
func (d *driver) look() {
	after := beliefOf(d.t, d.a)
	checkStep(d.t, d.now_, after)
	if after.view.LatestCommandTime != d.newest {
		d.t.Fatalf("newest time %s, want %s", after.view.LatestCommandTime, d.newest)
	}

	for _, code := range after.view.ProvinceCodes() {
		before := d.view().Provinces[code]
		if p := after.view.Provinces[code]; p != before {
			d.folds[code] = checkLog(d.t, d.known, d.a, p, after.leaves[code])
		}
	}

	d.now_ = after
}

// follow gives b its missing entries in random batches, some twice.
func (d *driver) follow(t *rapid.T) {
	for d.given < len(d.log) && rapid.IntRange(0, 5).Draw(t, "more") > 0 {
		d.give(rapid.IntRange(1, 8).Draw(t, "entries"), rapid.IntRange(0, 3).Draw(t, "again"))
	}

	if d.given == len(d.log) {
		checkSame(t, "following", d.a, d.b)
	}
}

func (d *driver) give(n, again int) {
	from := max(0, d.given-again)
	to := min(len(d.log), d.given+n)
	before := d.b.applied()
	for index, reply := range d.b.apply(d.log[from:to]) {
		if index <= before {
			d.t.Fatalf("entry %d was applied twice", index)
		}

		if string(reply.Encode()) != d.replies[index] {
			d.t.Fatalf("the replicas answered entry %d differently", index)
		}
	}

	d.given = max(d.given, to)
}

func (d *driver) configuration(t *rapid.T) {
	d.index++
	var c raft.Configuration
	for i := range rapid.IntRange(1, 3).Draw(t, "servers") {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(fmt.Sprint("n", i)), Address: "a"})
	}

	l := &raft.Log{Index: d.index, Term: 1 + d.index/50, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)}
	d.log = append(d.log, l)
	d.a.apply([]*raft.Log{l})
	d.look()
}

// disturb restarts or crashes a replica, or installs a snapshot.
func (d *driver) disturb(t *rapid.T) {
	switch rapid.SampledFrom([]string{"restart a", "restart b", "power", "snapshot"}).Draw(t, "what") {
	case "restart a":
		d.a = d.a.reopened()
	case "restart b":
		d.b = d.b.reopened()
	case "power":
		d.b = d.b.crashed(rapid.SampledFrom([]int{0, 100}).Draw(t, "kept"), uint64(d.index))
		d.given = 0
		for d.given < len(d.log) && d.log[d.given].Index <= d.b.applied() {
			d.given++
		}
	case "snapshot":
		d.b.restore(d.a.archive())
		d.given = len(d.log)
		checkSame(t, "a snapshot", d.a, d.b)
	}
}

// For any sequence of commands, nothing is rolled back, positions are unique, times increase and
// statuses follow from list and log. The same log gives the same bytes despite batching and faults.
// For a longer run use -rapid.checks=5000. The seed is fixed, so that a run of an unchanged build
// repeats its commands; -rapid.seed or the tag long explores others.
func TestRandomCommands(t *testing.T) {
	if seed := flag.Lookup("rapid.seed").Value; seed.String() == "0" && !tier.Long {
		defer seed.Set("0")
		if err := seed.Set("1"); err != nil {
			t.Fatal(err)
		}
	}

	seen := map[string]int{}
	total := 0
	rapid.Check(t, func(t *rapid.T) {
		d := newDriver(t, seen)
		defer func() {
			d.a.shut()
			d.b.shut()
		}()

		if rapid.IntRange(0, 9).Draw(t, "empty") > 0 {
			d.start(t)
		}

		t.Repeat(d.actions())
		for d.given < len(d.log) {
			d.give(rapid.IntRange(1, 20).Draw(t, "entries"), 0)
		}

		checkSame(t, "the end", d.a, d.b)
		d.b = d.b.reopened()
		checkSame(t, "a restart", d.a, d.b)
		total += len(d.log)
	})

	if t.Failed() || total < 1000 {
		return
	}

	for _, body := range []any{
		&state.AcceptNationalLists{}, &state.PublishTrustList{}, &state.AppendBatches{}, &state.PrepareHead{},
		&state.SignHead{}, &state.AcceptUpdate{}, &state.StageLeaves{}, &state.RecordEquivocation{},
		&state.StartRecovery{}, &state.FinishRecovery{}, &state.AddJoinToken{}, &state.EnrollMember{},
		&state.RemoveMember{},
	} {
		if seen[fmt.Sprintf("%T true", body)] == 0 {
			t.Errorf("of %d commands no %T was applied: the test shows nothing of it", total, body)
		}
	}

	t.Logf("%d commands: %v", total, seen)
}

// actions returns the possible steps by name.
func (d *driver) actions() map[string]func(*rapid.T) {
	return map[string]func(*rapid.T){
		"national":       d.acceptNational,
		"list":           d.publishList,
		"batches":        d.appendBatches,
		"more batches":   d.appendBatches,
		"prepare":        d.prepareHead,
		"sign":           d.signHead,
		"sign again":     d.signHead,
		"foreign":        d.foreignGrows,
		"update":         d.acceptUpdate,
		"another update": d.acceptUpdate,
		"stage":          d.stageLeaves,
		"equivocation":   d.recordEquivocation,
		"unsettle":       d.unsettle,
		"take back":      d.takeBack,
		"settle":         d.settleCluster,
		"settle again":   d.settleCluster,
		"third batches":  d.appendBatches,
		"token":          d.addToken,
		"enroll":         d.enroll,
		"retire":         d.retire,
		"configuration":  d.configuration,
		"follow":         d.follow,
		"disturb":        d.disturb,
	}
}

// start prepares a state in which most commands have an effect.
func (d *driver) start(t *rapid.T) {
	d.propose(
		&state.AcceptNationalLists{
			Now:       d.tick(t, 0),
			Pin:       d.world.NationalLists[0].Digest,
			Envelopes: d.world.RawNationalLists(),
		},
		applied,
	)
	d.propose(&state.PublishTrustList{
		Now:   d.tick(t, 0),
		Basis: d.basis(own),
		Raw:   d.world.Provinces[own].NextList(nil).Raw,
	}, applied)
}

func (d *driver) verifier(pin trust.Digest) *accept.Verifier {
	return accept.New(accept.Config{
		LocalProvince: own,
		Pin:           pin,
		Now:           func() trust.Time { return d.clock },
		Source:        d.a.core.StateSource(),
	})
}
