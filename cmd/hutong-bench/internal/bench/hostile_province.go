package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/federation/files/filestest"
	"github.com/hutong-project/hutong/node/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/compaction"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	hostileProvince = trust.Province("320000")
	hostileForeign  = 2000 // anchors in its trust list
	hostileBatches  = 4000 // new batches per head
)

// An attacker controls the keys of another admitted province. Its updates reach the cluster in a directory, and are checked like
// updates from peers.
type attacker struct {
	*trusttest.Province
	national   *national.Document
	generation uint64
	statements [][]byte // of its compactions
	compacted  trust.Time
	clock      trust.Time // starts days in the past, so that the events are old enough to be dropped
}

// newAttacker admits the province and signs the next national list.
func newAttacker(w *trusttest.World, anchors int) *attacker {
	a := &attacker{Province: w.Admit(hostileProvince), compacted: now() - trusttest.Day, clock: now() - 10*trusttest.Day}
	a.CA = w.Root.Subordinate("attacker")
	for i, g := range grants("anchor-", anchors) {
		a.AddAuthority(g)
		a.NewAnchors[i].StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	}
	w.NextNational(nil)
	a.national = w.National()
	return a
}

func (a *attacker) log() national.LogState {
	return national.LogState{Generation: a.generation, Size: a.Tree.Size(), Root: a.Tree.Root()}
}

// publish signs the next trust list, which makes the receiver evaluate all certificates again.
func (a *attacker) publish() {
	a.NextList(func(l *list.List) { l.Issued, l.NextUpdate = a.clock, now()+trusttest.Day })
}

// appendBatches appends n batches of one event each. The credentials expired days ago, so a compaction may drop any batch.
func (a *attacker) appendBatches(n int) {
	by := a.Authorities[0]
	for range n {
		by.Number++
		b := by.DraftBatch(by.Number, revocation(by.Number))
		b.Time, b.Events[0].Effective, b.Events[0].Expires = a.clock, a.clock, now()-5*trusttest.Day
		a.appendLeaf(statuslog.Leaf{Position: by.Number - 1, Recorded: a.clock, Signed: must(b.Sign(by.StatusKey))}.Marshal())
	}
}

func (a *attacker) appendLeaf(leaf []byte) {
	a.Leaves = append(a.Leaves, leaf)
	a.Tree.Append(leaf)
}

// compact drops every other batch, which is the most expensive way to drop half of the log.
func (a *attacker) compact() {
	a.compacted += compaction.MinInterval
	a.clock = max(a.clock, a.compacted)
	s := compaction.Statement{
		Version: compaction.FormatVersion, Province: hostileProvince, Session: 1, Issued: a.compacted, Retention: compaction.MinRetention,
		HistoryFrom: a.compacted - compaction.MinRetention, Old: a.log(),
	}
	old := a.Leaves
	a.Restart()
	for i, raw := range old {
		if i%2 == 0 && i+1 < len(old) {
			position := must(statuslog.ReadLeaf(raw)).Position
			s.Dropped = append(s.Dropped, compaction.Range{From: position, Until: position + 1})
		} else {
			a.appendLeaf(raw)
		}
	}
	a.generation++
	s.New = a.log()
	a.statements = append(a.statements, must(s.Sign(a.ListKey())))
}

// next signs a head and returns it with all that it pins.
func (a *attacker) next() filestest.Province {
	a.clock++
	return filestest.Province{
		National: a.national, Head: a.NextHead(a.clock, func(h *head.Head) { h.Log = a.log() }),
		List: a.Lists[len(a.Lists)-1].Raw, Leaves: a.Leaves, Statements: a.statements,
	}
}

// foreign builds attacks that apply change to the attacker's province and put the result into the directory that one node follows.
func foreign(change func(*attacker)) func(*hostileRun) attack {
	return func(h *hostileRun) attack {
		change(h.attacker)
		p := h.attacker.next()
		base := filestest.NewBase(p)
		return attack{base.Size(), func(ctx context.Context) (string, error) {
			if err := base.Write(h.inbox); err != nil {
				return "", err
			}
			return "accepted", localnet.Retry(ctx, "the attacker's head", time.Minute, func(ctx context.Context) error {
				held, _, err := h.own.Nodes[0].ProvinceState(ctx, hostileProvince)
				if err == nil && held.Sequence < p.Head.Sequence {
					err = fmt.Errorf("the node has head %d, want %d", held.Sequence, p.Head.Sequence)
				}
				return err
			})
		}}
	}
}
