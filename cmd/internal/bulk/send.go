package bulk

import (
	"context"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
)

// A Sender sends batches to the cluster.
type Sender interface {
	// Last returns the number of the last batch that the cluster accepted.
	Last() (uint64, error)
	// Subject returns the subject for an identifier. It is not called if the cluster signs.
	Subject(ctx context.Context, identifier string) (trust.Subject, error)
	// Find looks for the batch among those numbered above s.After. It returns nil if the batch was not accepted.
	Find(ctx context.Context, s Sending, rows []Row) (*httpapi.Receipt, error)
	// Send sends a batch and returns its receipt. After an error the outcome is unknown.
	Send(ctx context.Context, s Sending, rows []Row) (httpapi.Receipt, error)
}

// Send sends the events that the receipt does not cover yet. It calls progress after each batch.
func Send(ctx context.Context, file *File, receipt *Receipt, to Sender, progress func(*Receipt)) error {
	g := batcher{operator: receipt.Header.Operator}
	send := func(rows []Row) error {
		if len(rows) == 0 {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := sendOne(ctx, receipt, to, rows); err != nil {
			return fmt.Errorf("sending %d events, the first of line %d: %w", len(rows), rows[0].Line, err)
		}
		progress(receipt)
		return nil
	}
	for _, p := range file.order[receipt.Done:] {
		row, err := file.at(p)
		if err != nil {
			return err
		}
		if row.In.Identifier != "" && !receipt.Header.Operator {
			if row.Subject, err = to.Subject(ctx, row.In.Identifier); err != nil {
				return fmt.Errorf("looking up the subject of line %d: %w", row.Line, err)
			}
		}
		if err := send(g.add(row)); err != nil {
			return err
		}
		if open := receipt.Open; open != nil && len(g.rows) == open.Count { // keep the interrupted run's batch boundary
			if err := send(g.flush()); err != nil {
				return err
			}
		}
	}
	return send(g.flush())
}

func sendOne(ctx context.Context, receipt *Receipt, to Sender, rows []Row) error {
	s := receipt.Open
	if s != nil && s.Count != len(rows) {
		return fmt.Errorf("the receipt records a batch of %d events, but this batch has %d", s.Count, len(rows))
	}
	if s != nil {
		got, err := to.Find(ctx, *s, rows)
		if err != nil {
			return err
		}
		if got != nil {
			return receipt.Sent(Sent{From: s.From, Count: s.Count, Receipt: *got})
		}
	} else {
		last, err := to.Last()
		if err != nil {
			return err
		}
		s = &Sending{From: receipt.Done, Count: len(rows), After: last}
		if err := receipt.Sending(*s); err != nil {
			return err
		}
	}
	got, err := to.Send(ctx, *s, rows)
	if err != nil {
		return err
	}
	return receipt.Sent(Sent{From: s.From, Count: s.Count, Receipt: got})
}

// Overruled returns the sorted numbers of the lines that were sent, in any run, for a credential whose status was already final.
func (f *File) Overruled(receipt *Receipt) (lines []int) {
	for _, i := range receipt.overruled {
		lines = append(lines, int(f.order[i].line))
	}
	slices.Sort(lines)
	return lines
}
