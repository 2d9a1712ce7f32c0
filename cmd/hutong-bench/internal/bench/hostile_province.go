package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/federation/files/filestest"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	hostileProvince = trust.Province("320000")
	hostileForeign  = 2000 // anchors in its trust list
	hostileBatches  = 4000 // new batches per head
)

// An attacker controls the keys of another admitted province. Its updates reach the cluster in a
// directory, and are checked like updates from peers.
type attacker struct {
	*trusttest.Province
	national *national.Document
	clock    trust.Time // starts days in the past, because each head is a second later than the last
}

// newAttacker admits the province and signs the next national list.
func newAttacker(w *trusttest.World, anchors int) *attacker {
	a := &attacker{Province: w.Admit(hostileProvince), clock: now() - 10*trusttest.Day}
	a.CA = w.Root.NewSubordinate("attacker")
	for i, g := range grants("anchor-", anchors) {
		a.AddAuthority(g)
		a.NewAnchors[i].StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	}

	w.NextNational(nil)
	a.national = w.National()
	return a
}

// publish signs the next trust list, which makes the receiver evaluate all certificates again.
func (a *attacker) publish() {
	a.NextList(func(l *list.List) {
		l.Issued = a.clock
		l.NextUpdate = now() + trusttest.Day
	})
}

// appendBatches appends n batches of one event each.
func (a *attacker) appendBatches(n int) {
	by := a.Authorities[0]
	for range n {
		by.Number++
		b := by.DraftBatch(by.Number, revocation(by.Number))
		b.Time = a.clock
		b.Events[0].Effective = a.clock
		leaf := statuslog.Leaf{Position: by.Number - 1, Recorded: a.clock, RawBatch: must(b.Sign(by.StatusKey))}.Marshal()
		a.Leaves = append(a.Leaves, leaf)
		a.Tree.Append(leaf)
	}
}

// next signs a head and returns it with all that it pins.
func (a *attacker) next() filestest.Province {
	a.clock++
	return filestest.Province{
		National: a.national,
		Head:     a.NextHead(a.clock, nil),
		List:     a.Lists[len(a.Lists)-1].Raw,
		Leaves:   a.Leaves,
	}
}

// foreign builds attacks that apply change to the attacker's province and put the result into the
// directory that one node follows.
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
