package feed

import (
	"context"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A page of an authority's batches ends after this many bytes of them.
const maxOwnBytes = 2 << 20

// own is linearizable, because the authority decides from it what to send.
func (h *handler) own(c *route.Call) error {
	page, err := h.readOwn(c)
	if err != nil {
		return err
	}

	if len(page.Batches) == 0 { // a connector asks every second
		c.Audit.Routine()
	}

	return c.WritePrivateJSON(page)
}

func (h *handler) readOwn(c *route.Call) (*api.OwnBatches, error) {
	at, err := parseCursor(c.R.URL.Query().Get("after"))
	if err != nil {
		return nil, err
	}

	var page *api.OwnBatches
	err = h.withLocalLog(c, func(tx *state.ReadTx, log *Log) (err error) {
		page, err = log.batchesOf(tx, h.index, c.Principal.Authority, at)
		return err
	})

	return page, err
}

// withLocalLog waits for the request's turn, and calls read with a linearizable snapshot of this
// province's log.
func (h *handler) withLocalLog(c *route.Call, read func(*state.ReadTx, *Log) error) error {
	ctx, cancel := context.WithTimeout(c.R.Context(), route.MaxWaiting)
	defer cancel()

	if err := h.Source.Await(ctx, route.Linearizable, 0); err != nil {
		return err
	}

	if h.core.Acquire(ctx, limit.Address(c.R.RemoteAddr)) != nil {
		return fmt.Errorf("%w: other pages are being read", consensus.ErrBusy)
	}

	defer h.core.Release()

	tx := h.Source.ReadTx()
	defer tx.Close()

	log, err := Of(c.R.Context(), tx, h.Province, h.Now())
	if err != nil {
		return err
	}

	return read(tx, log)
}

// batchesOf returns the authority's batches after the cursor that count or are void.
func (l *Log) batchesOf(r *state.ReadTx, x *authorityIndex, authority string, at cursor) (*api.OwnBatches, error) {
	next, reset, err := l.resume(at)
	if err != nil {
		return nil, err
	}

	if reset == "" && at.check != 0 {
		next++
	}

	p := l.province
	size := 0
	page := &api.OwnBatches{
		Province:  p.Code,
		Standing:  l.standing,
		TrustList: p.List.Digest,
		Reset:     reset,
		Batches:   []api.OwnBatch{},
		Next:      at.String(),
	}
	page.Overdue = slices.Contains(l.overdue, authority)
	if reset == "" && next == p.Log.Size {
		return page, nil
	}

	next, err = x.search(stored{r: r, p: p}, authority, next, func(index uint64) error {
		if size >= maxOwnBytes {
			return errFull
		}

		leaf, err := l.leaves.leaf(index)
		if err != nil {
			return err
		}

		if why := p.IgnoredLeaves.Reason(leaf.Position); why == statuslog.NotIgnored || why.VoidsEntries() {
			page.Batches = append(page.Batches, api.OwnBatch{
				Position: leaf.Position,
				Recorded: leaf.Recorded,
				Void:     why.VoidsEntries(),
				Signed:   leaf.RawBatch,
			})
		}

		size += len(leaf.RawBatch)
		return nil
	})
	if err != nil {
		return nil, err
	}

	var last *statuslog.Leaf
	if next > 0 {
		if last, err = l.leaves.leaf(next - 1); err != nil {
			return nil, err
		}
	}

	page.Next = l.cursorAt(last, wholeLeaf).String()
	page.More = next < p.Log.Size
	return page, nil
}
