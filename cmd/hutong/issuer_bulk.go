package main

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/bulk"
	"github.com/hutong-project/hutong/node/ceremony/authority"
	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/sm3"
	"github.com/hutong-project/hutong/trust/statuslog"
)

type bulkOutput struct {
	Events   int    `json:"events"`            // of the file
	Repeated int    `json:"repeated,omitzero"` // lines left out, as an earlier one says the same
	Resumed  int    `json:"resumed"`           // of them with a receipt before this run
	Batches  int    `json:"batches"`           // that they stand in
	Position uint64 `json:"position"`          // of the last one in the status log
	Receipt  string `json:"receipt"`           // file with the receipts of all
}

// issuerBulk sends a whole file of changes.
func (a *app) issuerBulk() *cobra.Command {
	var change statusChange
	var file, receipt string
	c := &cobra.Command{
		Use: "status --dir DIR --node URL --file EVENTS.csv|.ndjson", Args: cobra.NoArgs,
		Short: "Push the changes of status that stand in a file; cut off, the same command goes on where it was",
		RunE: func(c *cobra.Command, _ []string) error {
			if receipt == "" {
				receipt = file + ".receipt"
			}
			return a.pushFile(c.Context(), &change, file, receipt)
		},
	}
	flags := c.Flags()
	flags.StringVar(&change.dir, "dir", "", "the authority's folder")
	flags.StringVar(&change.node, "node", "", "address of a node of the own province, such as http://127.0.0.1:8101")
	flags.StringVar(&change.tokenFile, "token-file", "", "file with the access token (else the environment's "+tokenVariable+")")
	flags.StringVar(&file, "file", "", "events: comma-separated values under a line of column names, or one JSON object a line (docs/formats/events.md)")
	flags.StringVar(&receipt, "receipt", "", "file for the receipts, which says where to go on (default: the events' name and .receipt)")
	flags.BoolVar(&change.operator, "operator", false, "have the cluster sign with its operator key, for an authority that cannot")
	return require(c, "dir", "node", "file")
}

func (a *app) pushFile(ctx context.Context, change *statusChange, file, receiptFile string) error {
	format, err := bulk.FormatOf(file)
	if err != nil {
		return err
	}
	events, err := os.Open(file)
	if err != nil {
		return err
	}
	defer events.Close()
	begun, err := bulk.Begun(receiptFile, a.now())
	if err != nil {
		return err
	}
	read, err := bulk.Open(events, format, begun)
	if err != nil {
		return fmt.Errorf("reading %s: %w", file, err)
	}
	var passphrase []byte
	if !change.operator {
		if passphrase, err = a.passphrase(); err != nil {
			return err
		}
	}
	f, err := authority.Load(change.dir, passphrase)
	if err != nil {
		return err
	}
	access, node, err := change.connect()
	if err != nil {
		return err
	}
	defer node.Close()
	receipt, err := bulk.OpenReceipt(receiptFile, bulk.Header{
		File: read.Digest, Events: read.Events, Province: f.Province, Authority: f.Authority, Operator: change.operator, Begun: begun,
	})
	if err != nil {
		return err
	}
	err = a.sendFile(ctx, read, receipt, receiptFile, pusher{f: f, node: node, access: access, operator: change.operator, file: read.Digest, begun: begun, app: a})
	return errors.Join(err, receipt.Close())
}

func (a *app) sendFile(ctx context.Context, file *bulk.File, receipt *bulk.Receipt, receiptFile string, to pusher) error {
	out := bulkOutput{Events: receipt.Header.Events, Repeated: file.Repeated, Resumed: receipt.Done, Receipt: receiptFile}
	if out.Resumed > 0 {
		fmt.Fprintf(a.err, "%d of %d events have their receipt already\n", out.Resumed, out.Events)
	}
	err := bulk.Send(ctx, file, receipt, to, func(r *bulk.Receipt) {
		fmt.Fprintf(a.err, "%d of %d events, batch %d at position %d\n", r.Done, r.Header.Events, r.Batches, r.Last.Receipt.Position)
	})
	if err != nil {
		fmt.Fprintf(a.err, "%d of %d events have their receipt; the same command goes on from there\n", receipt.Done, out.Events)
		return err
	}
	out.Batches = receipt.Batches
	if receipt.Last != nil {
		out.Position = receipt.Last.Receipt.Position
	}
	return a.emit(out, func(w io.Writer) {
		if out.Repeated > 0 {
			fmt.Fprintf(w, "%d lines say what an earlier line says; it was sent once\n", out.Repeated)
		}
		fmt.Fprintf(w, "%d events in %d batches, the last at position %d; receipts in %s\n", out.Events, out.Batches, out.Position, out.Receipt)
	})
}

// A pusher sends batches of one file: signed by the authority, or for the cluster to sign.
type pusher struct {
	f        *authority.Authority
	node     *client.Client
	access   string
	operator bool
	file     trust.Digest
	begun    trust.Time
	app      *app
}

// Last is bulk.Sender.Last.
func (p pusher) Last() (uint64, error) {
	if p.operator {
		return 0, nil
	}
	return p.f.Last()
}

// Subject is bulk.Sender.Subject.
func (p pusher) Subject(ctx context.Context, identifier string) (trust.Subject, error) {
	return askSubject(ctx, p.node, p.access, p.f, identifier)
}

// Find is bulk.Sender.Find. What the cluster signs need not be looked for: sent again under its key, it counts once.
func (p pusher) Find(ctx context.Context, s bulk.Sending, rows []bulk.Row) (*httpapi.Receipt, error) {
	if p.operator {
		return nil, nil
	}
	var got httpapi.Receipt
	done, err := p.f.Repeat(s.After, stated(rows), p.app.now(), p.push(ctx, &got)) // the same bytes get the same receipt
	p.app.tellRestored(done)
	if err != nil || done.Number == 0 {
		return nil, err
	}
	return &got, nil
}

// Send is bulk.Sender.Send.
func (p pusher) Send(ctx context.Context, s bulk.Sending, rows []bulk.Row) (got httpapi.Receipt, err error) {
	if p.operator {
		in := httpapi.Events{Authority: p.f.Authority}
		for i := range rows {
			in.Events = append(in.Events, rows[i].In)
		}
		return p.node.PushEventsOnce(ctx, p.access, p.key(s), in)
	}
	done, err := p.f.Push(stated(rows), p.app.now(), p.push(ctx, &got))
	p.app.tellRestored(done)
	return got, err
}

func (p pusher) push(ctx context.Context, got *httpapi.Receipt) func([]byte) error {
	return func(signed []byte) error {
		var err error
		*got, err = p.node.PushBatch(ctx, p.access, signed)
		return authority.Answer(err)
	}
}

// key is the idempotency key of a batch for the cluster to sign: the same in each run over the file with this receipt.
func (p pusher) key(s bulk.Sending) string {
	sum := sm3.Sum([]byte(fmt.Sprintf("%s %s %s %d %d", p.file, p.f.Authority, p.begun, s.From, s.Count)))
	return hex.EncodeToString(sum[:])
}

func stated(rows []bulk.Row) []statuslog.Event {
	events := make([]statuslog.Event, len(rows))
	for i := range rows {
		events[i] = rows[i].Event
	}
	return events
}
