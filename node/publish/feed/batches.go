package feed

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// maxBatchPageBytes is the total batch size after which a page of an authority's batches ends.
const maxBatchPageBytes = 2 << 20

// handleBatches serves a page of the calling authority's batches. The read is linearizable, because
// the authority uses it to decide what to send.
func (h *handler) handleBatches(c *route.Call) error {
	page, err := h.readBatchPage(c)
	if err != nil {
		return err
	}

	if len(page.Batches) == 0 { // a connector asks every second
		c.Audit.SkipOnSuccess()
	}

	return c.WritePrivateJSON(page)
}

func (h *handler) readBatchPage(c *route.Call) (*api.AuthorityBatchPage, error) {
	cur, err := parseCursor(c.R.URL.Query().Get("after"))
	if err != nil {
		return nil, err
	}

	var page *api.AuthorityBatchPage
	err = h.withLocalLog(c.R, func(tx *state.ReadTx, log *Log) (err error) {
		page, err = log.batchesOf(tx, h.leafIndex, c.Principal.Authority, cur)
		return err
	})

	return page, err
}

// withLocalLog waits for the request's turn, and calls read with a linearizable snapshot of this
// province's log.
func (h *handler) withLocalLog(r *http.Request, read func(*state.ReadTx, *Log) error) error {
	ctx, cancel := context.WithTimeout(r.Context(), route.QueueTimeout)
	defer cancel()

	if err := h.Registry.AwaitConsistency(ctx, route.Linearizable, 0); err != nil {
		return err
	}

	if h.readQueue.Acquire(ctx, limit.AddressGroup(r.RemoteAddr)) != nil {
		return fmt.Errorf("%w: other pages are being read", consensus.ErrBusy)
	}

	defer h.readQueue.Release()

	tx := h.Registry.ReadTx()
	defer tx.Close()

	log, err := OpenLog(r.Context(), tx, h.Province, h.Now())
	if err != nil {
		return err
	}

	return read(tx, log)
}

// batchesOf returns the authority's batches after the cursor that count or are void.
func (l *Log) batchesOf(
	tx *state.ReadTx,
	leafIndex *authorityIndex,
	authority string,
	cur cursor,
) (*api.AuthorityBatchPage, error) {
	nextIndex, resetReason, err := l.resolveCursor(cur)
	if err != nil {
		return nil, err
	}

	if resetReason == "" && cur.checksum != 0 {
		nextIndex++
	}

	province := l.province
	bytesRead := 0
	page := &api.AuthorityBatchPage{
		Province:  province.Code,
		Standing:  l.standing,
		TrustList: province.List.Digest,
		Reset:     resetReason,
		Batches:   []api.AuthorityBatch{},
		Next:      cur.String(),
	}
	page.Overdue = slices.Contains(l.overdueAuthorities, authority)
	if resetReason == "" && nextIndex == province.Log.Size {
		return page, nil
	}

	nextIndex, err = leafIndex.searchForward(
		storedLog{tx: tx, province: province},
		authority,
		nextIndex,
		func(index uint64) error {
			if bytesRead >= maxBatchPageBytes {
				return errPageFull
			}

			leaf, err := l.leaves.leafAtIndex(index)
			if err != nil {
				return err
			}

			reason := province.IgnoredLeaves.Reason(leaf.Position)
			if reason == statuslog.NotIgnored || reason.VoidsEntries() {
				page.Batches = append(page.Batches, api.AuthorityBatch{
					Position: leaf.Position,
					Recorded: leaf.Recorded,
					Void:     reason.VoidsEntries(),
					Signed:   leaf.RawBatch,
				})
			}

			bytesRead += len(leaf.RawBatch)
			return nil
		},
	)
	if err != nil {
		return nil, err
	}

	var lastLeaf *statuslog.Leaf
	if nextIndex > 0 {
		if lastLeaf, err = l.leaves.leafAtIndex(nextIndex - 1); err != nil {
			return nil, err
		}
	}

	page.Next = l.cursorAt(lastLeaf, allEventsRead).String()
	page.More = nextIndex < province.Log.Size
	return page, nil
}
