package httpapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/revocation"
	"github.com/hutong-project/hutong/trust/sm3"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// CRLType is the media type of a CRL in DER (RFC 5280, section 4.2.1.13; RFC 2585).
const CRLType = "application/pkix-crl"

// maxCRLEvents limits the events that one request appends or returns. The client repeats a large import until it is complete.
const maxCRLEvents = 4 * statuslog.MaxEvents

// A CRLImport is the response to a CRL. It lists the batches appended under the operator key or, with plan=true, the events to sign.
// The client repeats the request until Complete is true.
type CRLImport struct {
	Authority  string       `json:"authority"`
	Issuer     string       `json:"issuer"` // the CA's name, for display
	Number     string       `json:"number,omitzero"`
	ThisUpdate trust.Time   `json:"thisUpdate"`
	NextUpdate trust.Time   `json:"nextUpdate"`
	Content    trust.Digest `json:"content"` // SM3 of the signed part
	Entries    int          `json:"entries"`
	Defects    []string     `json:"defects"` // tolerated deviations from the format
	CA         []byte       `json:"ca"`      // DER of the certificate that verified the CRL

	New      int  `json:"new"`      // certificates in this response that were neither revoked nor on hold before
	Changed  int  `json:"changed"`  // certificates whose status became worse
	Lifted   int  `json:"lifted"`   // certificates whose hold was lifted
	Kept     int  `json:"kept"`     // certificates that keep a worse status from the log
	Complete bool `json:"complete"` // no events remain after this response

	Events   []Event   `json:"events"`   // with plan=true: the events to sign, in order
	Receipts []Receipt `json:"receipts"` // without plan=true: one per appended batch
}

// importCRL turns a CRL into status events. The CA's signature authenticates the CRL; the token names the authority of the events.
func (h *eventHandler) importCRL(c *call) error {
	if c.mediaType() != CRLType {
		return errMediaType
	}
	plan := c.r.URL.Query().Get("plan")
	if plan != "" && plan != "true" {
		return trust.Refuse(trust.Malformed, "plan: want true, or nothing")
	}
	if !h.importing.TryLock() {
		return fmt.Errorf("%w: another CRL is being imported", consensus.ErrBusy)
	}
	defer h.importing.Unlock()
	body, err := c.readBody(h.crlBodies, certs.MaxCRLSize)
	if err != nil {
		return err
	}
	crl, err := certs.ParseCRL(body)
	if err != nil {
		return err
	}
	reading, err := h.source.ownLogAt(c.r.Context(), linearizable, 0, h.now())
	if err != nil {
		return err
	}
	defer reading.close()
	events, resp, err := h.planCRL(reading, crl, c.principal.Authority, maxCRLEvents)
	if err != nil {
		return err
	}
	if plan != "" {
		resp.Events = make([]Event, len(events))
		for i := range events {
			resp.Events[i] = eventOf(&events[i])
		}
		return c.writeJSON(resp)
	}
	receipts, err := h.appendCRL(c.r.Context(), c.principal.Authority, events)
	if errors.Is(err, consensus.ErrBusy) && len(receipts) > 0 { // busy means that nothing changed, so report the appended part
		_, resp, err = h.planCRL(reading, crl, c.principal.Authority, len(receipts)*statuslog.MaxEvents)
	}
	if err != nil {
		return err
	}
	resp.Receipts = receipts
	return c.writeJSON(resp)
}

// planCRL compares the CRL with the authority's events in reading, and returns at most limit missing events.
func (h *eventHandler) planCRL(reading *ownLog, crl *certs.CRL, authority string, limit int) ([]statuslog.Event, *CRLImport, error) {
	whole, err := reading.View.Log(reading.reading, h.province, h.now(), nil) // the size of the CRL bounds the work
	if err != nil {
		return nil, nil, err
	}
	own, log := whole.Province, authorityLog{reading.reading, &whole, authority}
	skew := time.Duration(reading.View.National.Policy.Skew) * time.Second
	in, err := revocation.Check(crl, own.List.Evaluated().Anchors, authority, log, h.now(), skew)
	if err != nil {
		return nil, nil, err
	}
	p, err := in.Plan(log, limit)
	if err != nil {
		return nil, nil, err
	}
	return p.Events, &CRLImport{
		Authority: authority, Issuer: crl.IssuerText, Number: crl.Number, ThisUpdate: crl.ThisUpdate, NextUpdate: crl.NextUpdate,
		Content: crl.Content(), Entries: crl.Len, Defects: append([]string{}, crl.Defects...), CA: in.CA.Raw,
		New: p.New, Changed: p.Changed, Lifted: p.Lifted, Kept: p.Kept, Complete: p.Complete,
		Events: []Event{}, Receipts: []Receipt{},
	}, nil
}

// appendCRL has the cluster sign and append the events in order, so that the crl event is last. Idempotency keys prevent duplicates
// after an unknown outcome. After a crash, importing the same CRL again appends the rest. An error comes with the earlier receipts.
func (h *eventHandler) appendCRL(ctx context.Context, authority string, events []statuslog.Event) ([]Receipt, error) {
	receipts := []Receipt{}
	for batch := range slices.Chunk(events, statuslog.MaxEvents) {
		ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
		receipt, err := h.statusLog.AppendOnce(ctx, authority, keyOf(batch), batch)
		cancel()
		if err != nil {
			return receipts, err
		}
		receipts = append(receipts, receiptOf(receipt))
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

// An authorityLog presents one authority's events to package revocation.
type authorityLog struct {
	reading   *consensus.Reading
	log       *registry.Log
	authority string
}

func (l authorityLog) Events(kind statuslog.Kind, subject trust.Subject) ([]statuslog.Entry, error) {
	return l.log.Events(l.authority, kind, subject)
}

func (l authorityLog) Certificates(f func(s trust.Subject, entries []statuslog.Entry) error) error {
	return l.reading.Subjects(l.log.Province.Code, statuslog.KindCertificate, trust.Subject{}, func(s trust.Subject, all []statuslog.Entry) error {
		if own := l.own(all); len(own) > 0 {
			return f(s, own)
		}
		return nil
	})
}

// own returns the authority's entries. It never modifies all, which may be shared.
func (l authorityLog) own(all []statuslog.Entry) []statuslog.Entry {
	foreign := func(e statuslog.Entry) bool { return e.Authority != l.authority }
	if !slices.ContainsFunc(all, foreign) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), foreign)
}
