package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// StatusLog appends status batches. A receipt means that the batch is durable in the cluster.
type StatusLog interface {
	AppendSigned(ctx context.Context, batch *statuslog.SignedBatch) (consensus.Receipt, error)
	AppendOnce(ctx context.Context, authority, key string, events []statuslog.Event) (consensus.Receipt, error) // key is optional
}

// Publication reports when a status batch would survive the loss of the whole cluster.
type Publication interface {
	// AwaitPublished waits until another province confirms a head that pins the batch. Any error means that none has confirmed it yet.
	AwaitPublished(ctx context.Context, receipt consensus.Receipt) error
}

// eventHandler appends the status events of authorities to the log, from batches and from CRLs.
type eventHandler struct {
	province          trust.Province
	source            source
	keys              keyring
	statusLog         StatusLog
	publication       Publication          // may be nil
	proposals         Proposals            // may be nil
	headKeys          []*sm2sig.PrivateKey // sign receipts
	publishTimeout    time.Duration
	now               func() trust.Time
	stopping          context.Context
	bodies, crlBodies *bodyQuota
	importing         sync.Mutex // held during a CRL import; concurrent imports would append events twice
}

func (h *eventHandler) push(c *call) error {
	wait := c.r.URL.RawQuery != ""
	if wait && c.r.URL.Query().Encode() != "wait=published" {
		return trust.Refuse(trust.Malformed, "the only allowed query is wait=published")
	}
	receipt, events, err := h.appendBatch(c)
	if err != nil {
		return err
	}
	resp := h.receiptOf(c.log, receipt)
	if resp.Overruled, err = h.overruled(c.r.Context(), receipt, events); err != nil {
		// Not wrapped: the client must see an unknown outcome, never a rejection.
		return fmt.Errorf("looking up the effect of the batch at position %d: %v", receipt.Position, err)
	}
	if wait {
		if err := h.awaitPublished(c.r.Context(), receipt); err != nil {
			c.log.Info("a batch is durable but no other province has confirmed it", "position", receipt.Position, "error", err)
			return notPublished(resp)
		}
	}
	return c.writeJSON(resp)
}

// overruled returns the indexes of the appended events that tried to replace a final status with one that is not final. It ignores later
// batches, so a repeated request gets the same result.
func (h *eventHandler) overruled(ctx context.Context, receipt consensus.Receipt, events []statuslog.Event) (indexes []int, err error) {
	reversible := func(e statuslog.Event) bool { return e.Kind == statuslog.KindCredential && !e.Status.Final() }
	if !slices.ContainsFunc(events, reversible) {
		return nil, nil
	}
	log, err := h.source.ownLogAt(ctx, "", receipt.Index, h.now())
	if err != nil {
		return nil, err
	}
	defer log.close()
	for i, e := range events {
		if !reversible(e) {
			continue
		}
		entries, err := log.Events(receipt.Authority, e.Kind, e.Subject)
		if err != nil {
			return nil, err
		}
		end := sort.Search(len(entries), func(n int) bool { return entries[n].Ref.Position > receipt.Position })
		if statuslog.Fold(entries[:end], cmp.Or(e.Effective, receipt.Recorded)).Final {
			indexes = append(indexes, i)
		}
	}
	return indexes, nil
}

// awaitPublished gives up after publishTimeout or at shutdown, so that the client gets a response instead of a broken connection.
func (h *eventHandler) awaitPublished(ctx context.Context, receipt consensus.Receipt) error {
	if h.publication == nil {
		return errors.New("this node has no federation")
	}
	ctx, cancel := context.WithTimeout(ctx, h.publishTimeout)
	defer cancel()
	defer context.AfterFunc(h.stopping, cancel)()
	return h.publication.AwaitPublished(ctx, receipt)
}

// notPublished is the error for a durable batch that no other province has confirmed. It includes the receipt, so that the client does
// not resend the batch under another number.
func notPublished(receipt api.Receipt) error {
	p := problem(http.StatusGatewayTimeout, "not-published", "Durable in the cluster; no other province has confirmed it in time",
		fmt.Sprintf("the batch is at position %d; send it again to keep waiting", receipt.Position))
	p.Receipt = &receipt
	return p
}

// receiptOf returns the signed receipt. A failure to sign is only logged: the batch is durable, and the client must learn that.
func (h *eventHandler) receiptOf(log *slog.Logger, r consensus.Receipt) api.Receipt {
	statement := receipt.Batch{Province: r.Province, Authority: r.Authority, Number: r.Number, Digest: r.Digest, Position: r.Position, Recorded: r.Recorded}
	var envelope []byte
	var err error
	if n := h.source.view().National; n != nil {
		envelope, err = statement.Sign(&n.List, h.headKeys)
	}
	if err != nil && err != receipt.ErrNoKey { // a node without a listed key cannot sign heads either, which has its own alarm
		log.Warn("the receipt of a batch is unsigned", "position", r.Position, "error", err)
	}
	return api.Receipt{
		Province: r.Province, Authority: r.Authority, Number: r.Number, Position: r.Position,
		Recorded: r.Recorded, Index: r.Index, Digest: r.Digest, First: r.First, Count: r.Count, Envelope: string(envelope),
	}
}

func (h *eventHandler) appendBatch(c *call) (none consensus.Receipt, _ []statuslog.Event, err error) {
	body, err := c.readBody(h.bodies, statuslog.MaxBatchBytes)
	if err != nil {
		return none, nil, err
	}
	ctx, cancel := c.proposing()
	defer cancel()
	key, err := idempotencyKey(c.r)
	if err != nil {
		return none, nil, err
	}
	switch c.mediaType() {
	case api.BatchType:
		batch, err := statuslog.ReadBatch(body)
		if err != nil {
			return none, nil, err
		}
		if batch.Authority != c.principal.Authority {
			return none, nil, errOtherAuthority
		}
		c.trail.noteEvents(batch.Events)
		if err := h.checkRoom(ctx, batch.Authority, batch.Events, batch.Digest, ""); err != nil {
			return none, nil, err
		}
		receipt, err := h.statusLog.AppendSigned(ctx, batch)
		return receipt, batch.Events, err
	case jsonType:
		events, key, err := h.readEvents(c, body, key, true)
		if err != nil {
			return none, nil, err
		}
		if err := h.checkRoom(ctx, c.principal.Authority, events, trust.Digest{}, key); err != nil {
			return none, nil, err
		}
		receipt, err := h.statusLog.AppendOnce(ctx, c.principal.Authority, key, events)
		return receipt, events, err
	}
	return none, nil, errMediaType
}

// idempotencyKey returns the request's key, or "". Signed batches need no key, because their digest identifies them.
func idempotencyKey(r *http.Request) (string, error) {
	values := r.Header.Values(api.IdempotencyKey)
	if len(values) == 0 {
		return "", nil
	}
	if len(values) > 1 || values[0] == "" || len(values[0]) > consensus.MaxKeyBytes {
		return "", trust.Refuse(trust.Malformed, "%s: want one value of 1 to %d visible ASCII characters", api.IdempotencyKey, consensus.MaxKeyBytes)
	}
	return values[0], nil
}
