package records

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/trust"
)

// leavingFor is how long a node refuses verdicts after its handover. If nobody has removed it by then, it goes on.
const leavingFor = 30 * time.Second

// Leaving reports whether the node is about to be removed. It must then give no verdict, because nobody would copy the record.
func (k *Keeper) Leaving() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return !k.leavingUntil.IsZero()
}

// stay ends Leaving after a handover that was canceled or has expired, once a member knows that this node goes on.
func (k *Keeper) stay() {
	k.mu.Lock()
	until := k.leavingUntil
	k.mu.Unlock()
	if until.IsZero() || time.Now().Before(until) {
		return
	}
	written := k.flush(true)
	disks, own := k.store.Disks()
	peers, silent := k.responding()
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.leavingUntil != until {
		return
	}
	k.stayBeat = cmp.Or(k.stayBeat, disks[own].Beat)
	if !written || len(peers)+len(silent) == 0 || slices.ContainsFunc(peers, func(p peerState) bool { return p.disks[own].Beat >= k.stayBeat }) {
		k.leavingUntil = time.Time{}
	}
}

// HandOver calls remove once two other members, or all that respond, have the records of the member id. It refuses if that takes until ctx
// ends. It does not wait for a member that does not respond; answers then name that node's last moments as a gap.
func (k *Keeper) HandOver(ctx context.Context, id string, remove func() error) (err error) {
	if !k.begin() {
		return errClosed
	}
	defer k.running.Done()
	leave := func(ctx context.Context, leave bool) (bool, error) {
		if id == k.cfg.Node {
			return k.serveLeave(ctx, leave)
		}
		return transport.Ask[bool](ctx, k.cfg.Members, id, callLeave, leave)
	}
	if others := k.cfg.Members.Others(); len(others) == 0 || id != k.cfg.Node && !slices.Contains(others, id) {
		return remove()
	}
	if id != k.cfg.Node {
		// A cheap call tells whether it is alive. The handover itself can time out on a slow disk.
		_, known := k.peer(id)
		if _, err := transport.Ask[local.Changes](ctx, k.cfg.Members, id, callLedger, known.version); err != nil && ctx.Err() == nil {
			k.cfg.Logger.Warn("a node that is being removed cannot hand over its records of use", "node", id, "error", err)
			return remove()
		}
	}
	done := false
	for !done && err == nil && ctx.Err() == nil {
		done, err = leave(ctx, true)
	}
	if err = trust.Refuse(trust.NotReady, "%s is still handing over its records of use; try again, or use --force", id); done {
		err = remove()
	}
	if err != nil {
		_, _ = leave(context.WithoutCancel(ctx), false) // or else it goes on after leavingFor
	}
	return err
}

// serveLeave starts or cancels a handover, and reports whether it was complete within two seconds. The node gives verdicts until the
// others have caught up.
func (k *Keeper) serveLeave(ctx context.Context, leave bool) (done bool, _ error) {
	setLeaving := func(until time.Time) {
		k.mu.Lock()
		k.leavingUntil, k.stayBeat = until, 0
		k.mu.Unlock()
		k.flush(true)
	}
	if !leave {
		if k.Leaving() {
			setLeaving(time.Now())
		}
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	open := k.store.Marks()
	every(ctx, 100*time.Millisecond, func() {
		peers, _ := k.responding()
		for i := range peers {
			peers[i], _ = k.refresh(ctx, peers[i].id) // one that fails knows no disk
		}
		copies := min(len(peers), 2)
		if done || len(peers) == 0 || len(k.withFewerCopies(open, copies)) > 0 {
			return
		}
		k.flush(false)
		disks, own := k.store.Disks()
		if !disks[own].Settled {
			setLeaving(time.Now().Add(leavingFor))
			return
		}
		knows := !slices.ContainsFunc(peers, func(p peerState) bool { return p.disks[own] != disks[own] })
		if done = knows && len(k.withFewerCopies(k.store.Marks(), copies)) == 0; done {
			cancel()
		}
	})
	return done, k.store.Sync()
}
