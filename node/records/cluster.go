package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node/records/ledger"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/server/feature"
)

// The calls between the nodes; see docs/formats/cluster-calls.md.
const (
	callUses    = "uses"
	callLedger  = "uses-ledger"
	callBatches = "uses-batches"
	callPush    = "uses-push"
	callRows    = "uses-rows"
	callLeave   = "uses-leave"
)

// maxResponse is the size in bytes after which a response takes no more records.
const maxResponse = 1 << 20

// Members are the other nodes of the cluster.
type Members interface {
	transport.Link    // bounds the time of each call
	Others() []string // their ids
	Leads() bool      // whether this node is the leader; it does no harm if two believe so
}

type alone struct{ transport.Link }

func (alone) Others() []string { return nil }
func (alone) Leads() bool      { return true }

// Calls returns what a node answers to the other nodes. keeper returns nil if records are off; the calls then fail.
func Calls(keeper func() *Keeper) []feature.Call {
	return []feature.Call{
		serve(keeper, callUses, (*Keeper).held),
		serve(keeper, callLedger, (*Keeper).serveLedger),
		serve(keeper, callBatches, (*Keeper).serveBatches),
		serve(keeper, callPush, (*Keeper).servePush),
		serve(keeper, callRows, (*Keeper).serveRows),
		serve(keeper, callLeave, (*Keeper).serveLeave),
	}
}

func serve[Q, A any](keeper func() *Keeper, kind string, handle func(*Keeper, context.Context, Q) (A, error)) feature.Call {
	return feature.Serve(kind, func(ctx context.Context, q Q) (none A, _ error) {
		k := keeper()
		if k == nil || !k.begin() {
			return none, errClosed
		}
		defer k.running.Done()
		return handle(k, ctx, q)
	})
}

func (k *Keeper) serveLedger(_ context.Context, after local.Version) (local.Changes, error) {
	return k.store.Changes(after)
}

// A logPart has batches that a store lacks.
type logPart[B local.Encoded | ledger.Batch] struct {
	_       struct{} `cbor:",toarray"`
	Batches []B
	Trimmed []ledger.Stream // the log no longer has their next batch
}

// serveBatches returns some of the batches that follow the marks.
func (k *Keeper) serveBatches(_ context.Context, after ledger.Marks) (part logPart[local.Encoded], _ error) {
	bytes := 0
	for s, m := range after {
		batches, err := k.store.Log(s, m.Held)
		if err != nil {
			return part, err
		} else if len(batches) == 0 {
			part.Trimmed = append(part.Trimmed, s)
		}
		for _, b := range batches {
			bytes += len(b.Uses)
			if part.Batches = append(part.Batches, b); bytes > maxResponse {
				return part, nil
			}
		}
	}
	return part, nil
}

// servePush durably stores another node's batches, and returns the marks of their streams.
func (k *Keeper) servePush(_ context.Context, batches []ledger.Batch) (ledger.Marks, error) {
	for _, b := range batches {
		if err := b.Check(); err != nil {
			return nil, err
		}
	}
	marks, err := k.store.Append(batches)
	return marks, cmp.Or(err, k.store.Sync())
}

// A rowsRequest asks for the next rows of a shelf.
type rowsRequest struct {
	_     struct{} `cbor:",toarray"`
	Shelf ledger.Shelf
	First ledger.Key
}

type rowsResponse struct {
	_    struct{} `cbor:",toarray"`
	Rows []ledger.Row
	Next ledger.Key // ledger.EndKey after the last row
}

func (k *Keeper) serveRows(_ context.Context, q rowsRequest) (rowsResponse, error) {
	page, bytes := rowsResponse{Next: ledger.EndKey}, 0
	for row, err := range k.store.Rows(q.Shelf, q.First, ledger.EndKey) {
		if bytes += ledger.KeySize + len(row.Texts[0]) + len(row.Texts[1]) + len(row.Texts[2]); err != nil || bytes > maxResponse {
			page.Next = row.Key
			return page, err
		}
		page.Rows = append(page.Rows, row)
	}
	return page, nil
}

// allRows yields the rows of a shelf, page by page. It ends with the first error.
func allRows(ctx context.Context, shelf ledger.Shelf, read func(context.Context, rowsRequest) (rowsResponse, error)) ledger.Rows {
	return func(yield func(ledger.Row, error) bool) {
		for q := (rowsRequest{Shelf: shelf}); q.First != ledger.EndKey; {
			page, err := read(ctx, q)
			if err == nil && page.Next.Compare(q.First) <= 0 {
				err = errors.New("the pages do not advance")
			}
			if err != nil {
				yield(ledger.Row{}, fmt.Errorf("reading the records of %.10s: %v", shelf.Day.First(), err)) // not %w: no more rows follow
				return
			}
			for _, row := range page.Rows {
				if !yield(row, nil) {
					return
				}
			}
			q.First = page.Next
		}
	}
}
