package bulk

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// A Sender sends batches to the cluster.
type Sender interface {
	// Last returns the number of the last batch that the cluster accepted.
	Last() (uint64, error)
	// Subject returns the subject for an identifier. It is not called if the cluster signs.
	Subject(ctx context.Context, identifier string) (trust.Subject, error)
	// Find looks for the batch among those numbered above s.After. It returns nil if the batch was not accepted.
	Find(ctx context.Context, s Sending, rows []Row) (*api.Receipt, error)
	// Send sends a batch and returns its receipt. After an error the outcome is unknown.
	Send(ctx context.Context, s Sending, rows []Row) (api.Receipt, error)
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
		if receipt.Last != nil {
			progress(receipt)
		}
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
		got, err := to.Find(ctx, *s, pick(rows, s.sent()))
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
	for sent := s.sent(); len(sent) > 0; sent = s.sent() {
		got, err := to.Send(ctx, *s, pick(rows, sent))
		if err == nil {
			return receipt.Sent(Sent{From: s.From, Count: s.Count, Receipt: got})
		}
		full, _ := errors.AsType[TooManyEvents](err)
		if len(full) == 0 || slices.Min(full) < 0 || slices.Max(full) >= len(sent) {
			return err
		}
		s.Omitted = append(s.Omitted, pick(sent, full)...)
		if err := receipt.Sending(*s); err != nil {
			return err
		}
	}
	return receipt.Sent(Sent{From: s.From, Count: s.Count})
}

func pick[T any](all []T, indexes []int) []T {
	picked := make([]T, len(indexes))
	for i, at := range indexes {
		picked[i] = all[at]
	}
	return picked
}

// TooManyEvents is the error of Sender.Send for a rejected batch. It lists the rows, by index, whose credential has too many events.
type TooManyEvents []int

// Error counts the rows.
func (e TooManyEvents) Error() string {
	return fmt.Sprintf("%d credentials have too many events", len(e))
}

// Omitted returns the sorted numbers of the lines that were left out, in any run, because their credential has too many events.
func (f *File) Omitted(receipt *Receipt) []int { return f.lineNumbers(receipt.omitted) }

// Overruled returns the sorted numbers of the lines that were sent, in any run, for a credential whose status was already final.
func (f *File) Overruled(receipt *Receipt) []int { return f.lineNumbers(receipt.overruled) }

func (f *File) lineNumbers(indexes []int) (lines []int) {
	for _, i := range indexes {
		lines = append(lines, int(f.order[i].line))
	}
	slices.Sort(lines)
	return lines
}
