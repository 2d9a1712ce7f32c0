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
	attackerAnchors = 2000 // anchors in the attacker's trust list
	hostileBatches  = 4000 // new batches per head
)

// An attacker controls the keys of another admitted province. Its updates reach the cluster in a
// directory, and are checked like updates from peers.
type attacker struct {
	*trusttest.Province
	nationalList *national.Document
	clock        trust.Time // starts days in the past, because each head is a second later than the last
}

// newAttacker admits the province and signs the next national list.
func newAttacker(w *trusttest.World, anchorCount int) *attacker {
	a := &attacker{Province: w.Admit(hostileProvince), clock: now() - 10*trusttest.Day}
	a.CA = w.Root.NewSubordinate("attacker")
	for i, g := range newGrants("anchor-", anchorCount) {
		a.AddAuthority(g)
		a.NewAnchors[i].StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	}

	w.NextNational(nil)
	a.nationalList = w.National()
	return a
}

// signNextList signs the next trust list, which makes the receiver evaluate all certificates again.
func (a *attacker) signNextList() {
	a.NextList(func(l *list.List) {
		l.Issued = a.clock
		l.NextUpdate = now() + trusttest.Day
	})
}

// appendBatches appends n batches of one event each.
func (a *attacker) appendBatches(n int) {
	authority := a.Authorities[0]
	for range n {
		authority.Number++
		b := authority.DraftBatch(authority.Number, newRevocation(authority.Number))
		b.Time = a.clock
		b.Events[0].Effective = a.clock
		leaf := statuslog.Leaf{
			Position: authority.Number - 1,
			Recorded: a.clock,
			RawBatch: must(b.Sign(authority.StatusKey)),
		}.Marshal()
		a.Leaves = append(a.Leaves, leaf)
		a.Tree.Append(leaf)
	}
}

// signUpdate signs a head and returns it with all that it pins.
func (a *attacker) signUpdate() filestest.Province {
	a.clock++
	return filestest.Province{
		National: a.nationalList,
		Head:     a.NextHead(a.clock, nil),
		List:     a.Lists[len(a.Lists)-1].Raw,
		Leaves:   a.Leaves,
	}
}

// remoteProvinceAttacks builds attacks that apply change to the attacker's province and put the
// result into the directory that one node follows.
func remoteProvinceAttacks(change func(*attacker)) func(*hostileRun) attack {
	return func(h *hostileRun) attack {
		change(h.attacker)
		update := h.attacker.signUpdate()
		base := filestest.NewBase(update)
		return attack{base.Size(), func(ctx context.Context) (string, error) {
			if err := base.Write(h.inboxDir); err != nil {
				return "", err
			}

			return "accepted", localnet.Retry(ctx, "the attacker's head", time.Minute, func(ctx context.Context) error {
				provinceState, _, err := h.localCluster.Nodes[0].ProvinceState(ctx, hostileProvince)
				if err != nil {
					return err
				}

				if provinceState.Sequence < update.Head.Sequence {
					return fmt.Errorf("the node has head %d, expected %d", provinceState.Sequence, update.Head.Sequence)
				}

				return nil
			})
		}}
	}
}
