package httpapi

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/revocation"
	"github.com/hutong-project/hutong/trust/sm3"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// CRLType is the media type of a CRL in DER (RFC 5280, section 4.2.1.13; RFC 2585).
const CRLType = "application/pkix-crl"

// maxCRLEvents limits the events that one request appends or returns. The client repeats a large import until it is complete.
const maxCRLEvents = 4 * statuslog.MaxEvents

// A CRLImport is the answer to a CRL: what was appended for it under the operator's key, or, with plan=true, what is to be
// signed. The same CRL is sent again until Complete.
type CRLImport struct {
	Authority  string       `json:"authority"`
	Issuer     string       `json:"issuer"` // the CA's name, for people
	Number     string       `json:"number,omitzero"`
	ThisUpdate trust.Time   `json:"thisUpdate"`
	NextUpdate trust.Time   `json:"nextUpdate"`
	Content    trust.Digest `json:"content"` // SM3 of what the CA signed
	Entries    int          `json:"entries"`
	Defects    []string     `json:"defects"` // odd, and tolerated
	CA         []byte       `json:"ca"`      // DER of the certificate that the list was verified under

	New      int  `json:"new"`      // of this answer: certificates that were neither revoked nor on hold before
	Changed  int  `json:"changed"`  // of which worse is said than before
	Lifted   int  `json:"lifted"`   // whose hold is lifted
	Kept     int  `json:"kept"`     // of which the log says worse, which stands
	Complete bool `json:"complete"` // with this answer's events nothing is left

	Events   []Event   `json:"events"`   // with plan=true: to be signed, in this order
	Receipts []Receipt `json:"receipts"` // without: of the batches that were appended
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
	reading, err := h.source.readingAt(c.r.Context(), linearizable, 0)
	if err != nil {
		return err
	}
	defer reading.Close()
	events, answer, err := h.planCRL(reading, crl, c.principal.Authority)
	if err != nil {
		return err
	}
	if plan != "" {
		answer.Events = make([]Event, len(events))
		for i := range events {
			answer.Events[i] = eventOf(&events[i])
		}
	} else if answer.Receipts, err = h.appendCRL(c.r.Context(), c.principal.Authority, events); err != nil {
		return err
	}
	return c.writeJSON(answer)
}

// planCRL compares the CRL with what the authority has said by this reading.
func (h *eventHandler) planCRL(reading *consensus.Reading, crl *certs.CRL, authority string) ([]statuslog.Event, *CRLImport, error) {
	own := reading.View.Provinces[h.province]
	if reading.View.National == nil || own == nil || own.List == nil {
		return nil, nil, trust.Refuse(trust.NotReady, "%s has no trust list yet", h.province)
	}
	log := authorityLog{reading, h.province, authority}
	skew := time.Duration(reading.View.National.Policy.Skew) * time.Second
	in, err := revocation.Check(crl, own.List.Evaluated().Anchors, authority, log, h.now(), skew)
	if err != nil {
		return nil, nil, err
	}
	p, err := in.Plan(log, maxCRLEvents)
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

// appendCRL has the cluster sign and append the events, in their order, so that the crl event comes last. The keys make
// a batch whose outcome is unknown count once; what a crash leaves undone the same CRL, sent again, says then.
func (h *eventHandler) appendCRL(ctx context.Context, authority string, events []statuslog.Event) ([]Receipt, error) {
	receipts := []Receipt{}
	for batch := range slices.Chunk(events, statuslog.MaxEvents) {
		ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
		receipt, err := h.statusLog.AppendOnce(ctx, authority, keyOf(batch), batch)
		cancel()
		if err != nil {
			return nil, err
		}
		receipts = append(receipts, receiptOf(receipt))
	}
	return receipts, nil
}

// keyOf makes an idempotency key of the events themselves: the same again is the same request.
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

// An authorityLog is what one authority has said in the own log, as revocation reads it.
type authorityLog struct {
	reading   *consensus.Reading
	province  trust.Province
	authority string
}

func (l authorityLog) Events(kind statuslog.Kind, subject trust.Subject) ([]statuslog.Entry, error) {
	return l.reading.Events(l.province, l.authority, kind, subject)
}

func (l authorityLog) Certificates(f func(s trust.Subject, entries []statuslog.Entry) error) error {
	return l.reading.Subjects(l.province, statuslog.KindCertificate, func(s trust.Subject, all []statuslog.Entry) error {
		if own := l.own(all); len(own) > 0 {
			return f(s, own)
		}
		return nil
	})
}

// own picks the authority's entries. The entries may be shared, so they are copied where others' are among them.
func (l authorityLog) own(all []statuslog.Entry) []statuslog.Entry {
	foreign := func(e statuslog.Entry) bool { return e.Authority != l.authority }
	if !slices.ContainsFunc(all, foreign) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), foreign)
}
