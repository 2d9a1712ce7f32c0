package issuer

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"reflect"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/bulk"
	"github.com/hutong-project/hutong/cmd/internal/ceremony/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/httpapi/issuing"
	"github.com/hutong-project/hutong/node/ops/words"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

type bulkOutput struct {
	Events    int    `json:"events"`            // of the file
	Repeated  int    `json:"repeated,omitzero"` // duplicate lines that were skipped
	Resumed   int    `json:"resumed"`           // events that had a receipt before this run
	Batches   int    `json:"batches"`
	Position  uint64 `json:"position"`                // of the last batch in the status log
	Receipt   string `json:"receipt"`                 // file with all receipts
	Overruled []int  `json:"overruledLines,omitzero"` // lines without effect, because the status was already final
	Omitted   []int  `json:"omittedLines,omitzero"`   // lines that were not sent, because the credential has too many events
}

func issuerStatus() *cobra.Command {
	c := cli.Command("status --dir DIR --node URL --file EVENTS.csv|.ndjson", cobra.NoArgs, "Push the status changes in a file; the same command resumes an interrupted run")
	file := cli.RequiredFlag(c, "file", "events as CSV with a header line, or as one JSON object per line (docs/formats/events.md)")
	receiptFlag := c.Flags().String("receipt", "", "file for the receipts, from which a run resumes (default: the events file plus .receipt)")
	return withSender(c, func(s *sender, _ []string) error {
		format, err := bulk.FormatOf(*file)
		if err != nil {
			return err
		}
		events, err := os.Open(*file)
		if err != nil {
			return err
		}
		defer events.Close()
		receiptFile := cmp.Or(*receiptFlag, *file+".receipt")
		begun, err := bulk.Begun(receiptFile, cli.Now())
		if err != nil {
			return err
		}
		read, err := bulk.Open(events, format, begun)
		if err != nil {
			return fmt.Errorf("reading %s: %w", *file, err)
		}
		if err := s.connect(); err != nil {
			return err
		}
		receipt, err := bulk.OpenReceipt(receiptFile, bulk.Header{
			File: read.Digest, Events: read.Events, Province: s.authority.Province, Authority: s.authority.Authority, Operator: s.operator, Begun: begun,
		})
		if err != nil {
			return err
		}
		err = sendFile(c, read, receipt, receiptFile, pusher{s, read.Digest, begun})
		return errors.Join(err, receipt.Close())
	})
}

func sendFile(c *cobra.Command, file *bulk.File, receipt *bulk.Receipt, receiptFile string, to pusher) error {
	out := bulkOutput{Events: receipt.Header.Events, Repeated: file.Repeated, Resumed: receipt.Done, Receipt: receiptFile}
	if out.Resumed > 0 {
		cli.Stderr(c).Printf("%d of %d events already have a receipt\n", out.Resumed, out.Events)
	}
	err := bulk.Send(c.Context(), file, receipt, to, func(r *bulk.Receipt) {
		cli.Stderr(c).Printf("%d of %d events, batch %d at position %d\n", r.Done, r.Header.Events, r.Batches, r.Last.Receipt.Position)
	})
	if err != nil {
		cli.Stderr(c).Printf("%d of %d events have a receipt; run the same command to resume\n", receipt.Done, out.Events)
		return err
	}
	out.Batches = receipt.Batches
	if receipt.Last != nil {
		out.Position = receipt.Last.Receipt.Position
	}
	if out.Overruled = file.Overruled(receipt); len(out.Overruled) > 0 {
		err = fmt.Errorf("%d lines had no effect because the credential's status is final, starting with lines %v; the whole file was sent. "+
			"To reverse a final status: hutong issuer reinstate --corrects", len(out.Overruled), out.Overruled[:min(len(out.Overruled), 20)])
	}
	if out.Omitted = file.Omitted(receipt); len(out.Omitted) > 0 {
		err = errors.Join(err, fmt.Errorf("%d lines were rejected because the credential has %d events, starting with lines %v; the rest was sent. "+
			"Only a final status is accepted for such a credential", len(out.Omitted), statuslog.MaxHistory, out.Omitted[:min(len(out.Omitted), 20)]))
	}
	return errors.Join(err, cli.Emit(c, out, func(w words.Printer) {
		if out.Repeated > 0 {
			w.Printf("%d duplicate lines were skipped\n", out.Repeated)
		}
		w.Printf("%d events in %d batches, the last at position %d; receipts in %s\n", out.Events, out.Batches, out.Position, out.Receipt)
	}))
}

// A pusher is the bulk.Sender for one file.
type pusher struct {
	*sender
	file  trust.Digest
	begun trust.Time
}

// Last implements bulk.Sender.
func (p pusher) Last() (uint64, error) {
	if p.operator {
		return 0, nil
	}
	return p.authority.Last()
}

// Find implements bulk.Sender. Batches that the cluster signs need no lookup, because their idempotency key makes a resend safe.
func (p pusher) Find(ctx context.Context, s bulk.Sending, rows []bulk.Row) (*api.Receipt, error) {
	if p.operator {
		return nil, nil
	}
	var got api.Receipt
	done, err := p.authority.Repeat(s.After, eventsOf(rows), cli.Now(), p.post(ctx, &got)) // the same bytes get the same receipt
	p.reportRestored(done)
	if err != nil || done.Number == 0 {
		return nil, err
	}
	return &got, nil
}

// Send implements bulk.Sender.
func (p pusher) Send(ctx context.Context, s bulk.Sending, rows []bulk.Row) (got api.Receipt, err error) {
	if p.operator {
		in := api.Events{Authority: p.authority.Authority}
		for i := range rows {
			in.Events = append(in.Events, rows[i].In)
		}
		got, err = p.postEvents(ctx, p.key(s), in)
		return got, cmp.Or(tooManyEvents(err), err)
	}
	var full error
	events := eventsOf(rows)
	_, err = p.push(events, func(signed []byte) error {
		var err error
		got, err = p.postBatch(ctx, signed)
		if full = tooManyEvents(err); full != nil && !hasEvents(signed, events) { // an earlier batch from the outbox
			full = nil
		}
		return authority.Outcome(err)
	})
	return got, cmp.Or(full, err)
}

// tooManyEvents returns the bulk.TooManyEvents for a node's error, or nil.
func tooManyEvents(err error) error {
	if problem, ok := errors.AsType[*client.ProblemError](err); ok && problem.Code == issuing.TooManyEvents {
		return bulk.TooManyEvents(problem.Events)
	}
	return nil
}

func hasEvents(signed []byte, events []statuslog.Event) bool {
	b, err := statuslog.ReadBatch(signed)
	return err == nil && reflect.DeepEqual(b.Events, events)
}

// key returns a batch's idempotency key. It is the same in every run with this file and receipt.
func (p pusher) key(s bulk.Sending) string {
	sum := sm3.Sum([]byte(fmt.Sprintf("%s %s %s %d %d", p.file, p.authority.Authority, p.begun, s.From, s.Count)))
	return hex.EncodeToString(sum[:])
}

func eventsOf(rows []bulk.Row) []statuslog.Event {
	events := make([]statuslog.Event, len(rows))
	for i := range rows {
		events[i] = rows[i].Event
	}
	return events
}
