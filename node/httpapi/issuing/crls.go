package issuing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/httpapi/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/revocation"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// maxCRLEvents limits the events that one request appends. The client repeats a large import until it is complete.
const maxCRLEvents = 4 * statuslog.MaxEvents

// importCRL turns a CRL into status events. The CA's signature authenticates the CRL; the caller only delivers it.
func (h *Handler) importCRL(c *route.Call) error {
	if c.MediaType() != api.CRLType {
		return errMediaType
	}
	if !h.importing.TryLock() {
		return fmt.Errorf("%w: another CRL is being imported", consensus.ErrBusy)
	}
	defer h.importing.Unlock()
	body, err := c.ReadBody(h.crlBodies, certs.MaxCRLSize)
	if err != nil {
		return err
	}
	crl, err := certs.ParseCRL(body)
	if err != nil {
		return err
	}
	reading, err := h.Source.OwnLogAt(c.R.Context(), route.Linearizable, 0, h.Now())
	if err != nil {
		return err
	}
	defer reading.Close()
	events, resp, err := h.planCRL(reading, crl, c.Principal.Authority, maxCRLEvents)
	if err != nil {
		return err
	}
	receipts, err := h.appendCRL(c.R.Context(), c.Log, events)
	if errors.Is(err, consensus.ErrBusy) && len(receipts) > 0 { // busy means that nothing changed, so report the appended part
		_, resp, err = h.planCRL(reading, crl, c.Principal.Authority, len(receipts)*statuslog.MaxEvents)
	}
	if err != nil {
		return err
	}
	resp.Receipts = receipts
	return c.WriteJSON(resp)
}

// planCRL verifies a CRL that the authority delivered, compares it with the log, and returns at most limit missing events.
func (h *Handler) planCRL(reading *route.OwnLog, crl *certs.CRL, authority string, limit int) ([]statuslog.Event, *api.CRLImport, error) {
	whole, err := reading.View.Log(reading.Reading, h.Province, h.Now(), nil) // the size of the CRL bounds the work
	if err != nil {
		return nil, nil, err
	}
	own, log := whole.Province, importLog{reading.Reading, &whole}
	skew := time.Duration(reading.View.National.Policy.Skew) * time.Second
	in, err := revocation.Check(crl, reading.View.National, own.List.Evaluated().Anchors, authority, log, h.Now(), skew)
	if err != nil {
		return nil, nil, err
	}
	p, err := in.Plan(log, limit)
	if err != nil {
		return nil, nil, err
	}
	return p.Events, &api.CRLImport{
		Issuer: crl.IssuerText, Number: crl.Number, ThisUpdate: crl.ThisUpdate, NextUpdate: crl.NextUpdate,
		Content: crl.Content(), Entries: crl.Len, Defects: append([]string{}, crl.Defects...),
		New: p.New, Changed: p.Changed, Lifted: p.Lifted, Kept: p.Kept, Complete: p.Complete,
		Receipts: []api.Receipt{},
	}, nil
}

// appendCRL has the cluster sign and append the events in order, so that the crl event is last. Idempotency keys prevent duplicates
// after an unknown outcome. After a crash, importing the same CRL again appends the rest. An error comes with the earlier receipts.
func (h *Handler) appendCRL(ctx context.Context, log *slog.Logger, events []statuslog.Event) ([]api.Receipt, error) {
	receipts := []api.Receipt{}
	for batch := range slices.Chunk(events, statuslog.MaxEvents) {
		ctx, cancel := context.WithTimeout(ctx, route.ProposeTimeout)
		receipt, err := h.cfg.StatusLog.AppendOnce(ctx, statuslog.CRLAuthority, keyOf(batch), batch)
		cancel()
		if err != nil {
			return receipts, err
		}
		receipts = append(receipts, h.receiptOf(log, receipt))
	}
	return receipts, nil
}

// keyOf derives an idempotency key from the events.
func keyOf(events []statuslog.Event) string {
	var b []byte
	for i := range events {
		e := &events[i]
		b = fmt.Appendf(b, "%x %d %d %d %d %q %q", e.Subject, e.Kind, e.Status, e.Effective, e.Expires, e.Reason, e.SourceCode)
		if e.Corrects != nil {
			b = fmt.Appendf(b, " %d %d", e.Corrects.Position, e.Corrects.Index)
		}
		b = append(b, 0)
	}
	sum := sm3.Sum(b)
	return fmt.Sprintf("crl-%x", sum[:20])
}

// An importLog presents the province's log to package revocation.
type importLog struct {
	reading *consensus.Reading
	log     *registry.Log
}

func (l importLog) Events(authority string, kind statuslog.Kind, subject trust.Subject) ([]statuslog.Entry, error) {
	return l.log.Events(authority, kind, subject)
}

func (l importLog) Certificates(f func(s trust.Subject, entries []statuslog.Entry) error) error {
	return l.reading.Subjects(l.log.Province.Code, statuslog.KindCertificate, trust.Subject{}, func(s trust.Subject, all []statuslog.Entry) error {
		imported := slices.DeleteFunc(slices.Clone(all), func(e statuslog.Entry) bool { return e.Authority != statuslog.CRLAuthority })
		if len(imported) == 0 {
			return nil
		}
		return f(s, imported)
	})
}
