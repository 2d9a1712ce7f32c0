package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/statuslog"
	"github.com/hutong-project/hutong/trust/strictjson"
)

// BatchType is the media type of a batch that the authority signed.
const BatchType = "application/cose"

// A Receipt says where a batch stands. It is given when the batch is durable in the cluster; the same batch sent again
// gets the same one, apart from Index.
type Receipt struct {
	Province  trust.Province `json:"province"`
	Authority string         `json:"authority"`
	Number    uint64         `json:"number"`
	Position  uint64         `json:"position"`
	Recorded  trust.Time     `json:"recorded"`
	Index     uint64         `json:"index"`  // of the Raft log: a node that has applied it knows the batch
	Digest    trust.Digest   `json:"digest"` // SM3 of the signed batch
	First     uint32         `json:"first"`  // index in the batch of the request's first event
	Count     uint32         `json:"count"`  // events of the request; of a signed batch all
}

// StatusLog takes status batches. A receipt means durable in the cluster.
type StatusLog interface {
	AppendSigned(ctx context.Context, batch *statuslog.SignedBatch) (consensus.Receipt, error)
	AppendOnce(ctx context.Context, authority, key string, events []statuslog.Event) (consensus.Receipt, error) // key "": none
}

// Publication tells when a status batch survives the loss of the whole cluster.
type Publication interface {
	// AwaitPublished returns nil once a cluster of another province has confirmed that it holds a head which pins the
	// receipt's batch. Until ctx ends it waits; any error means that nobody has confirmed it so far.
	AwaitPublished(ctx context.Context, receipt consensus.Receipt) error
}

// eventHandler appends the status events of authorities to the log, from batches and from CRLs.
type eventHandler struct {
	province          trust.Province
	source            source
	keys              keyring
	statusLog         StatusLog
	publication       Publication // may be nil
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
	receipt, err := h.appendBatch(c)
	if err != nil {
		return err
	}
	if wait {
		if err := h.awaitPublished(c.r.Context(), receipt); err != nil {
			c.log.Info("a batch is durable but no other province has confirmed it", "position", receipt.Position, "error", err)
			return notPublished(receiptOf(receipt))
		}
	}
	return c.writeJSON(receiptOf(receipt))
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

// notPublished is the answer for a batch that stands in the log and that no other province is known to hold. It holds
// the receipt: the batch is not to be sent under another number. Sending the same bytes again waits again.
func notPublished(receipt Receipt) error {
	p := problem(http.StatusGatewayTimeout, "not-published", "Durable in the cluster; no other province has confirmed it in time",
		fmt.Sprintf("the batch stands at position %d; send the same again to go on waiting", receipt.Position))
	p.Receipt = &receipt
	return p
}

func receiptOf(r consensus.Receipt) Receipt {
	return Receipt{
		Province: r.Province, Authority: r.Authority, Number: r.Number, Position: r.Position,
		Recorded: r.Recorded, Index: r.Index, Digest: r.Digest, First: r.First, Count: r.Count,
	}
}

func (h *eventHandler) appendBatch(c *call) (none consensus.Receipt, err error) {
	body, err := c.readBody(h.bodies, statuslog.MaxBatchBytes)
	if err != nil {
		return none, err
	}
	ctx, cancel := c.proposing()
	defer cancel()
	key, err := idempotencyKey(c.r)
	if err != nil {
		return none, err
	}
	switch c.mediaType() {
	case BatchType:
		batch, err := statuslog.ReadBatch(body)
		if err != nil {
			return none, err
		}
		if batch.Authority != c.principal.Authority {
			return none, errOtherAuthority
		}
		return h.statusLog.AppendSigned(ctx, batch)
	case jsonType:
		var in Events
		if err := strictjson.Unmarshal(body, &in); err != nil {
			return none, malformed("", err)
		}
		if in.Authority != c.principal.Authority {
			return none, errOtherAuthority
		}
		reading := h.source.Reading()
		defer reading.Close()
		events, err := in.read(func(identifier string) (trust.Subject, error) {
			subjects, err := h.keys.subjects(reading.View, h.province, identifier)
			if err != nil {
				return trust.Subject{}, err
			}
			return subjectInUse(reading, h.province, in.Authority, subjects)
		})
		if err != nil {
			return none, err
		}
		return h.statusLog.AppendOnce(ctx, in.Authority, key, events)
	}
	return none, errMediaType
}

// IdempotencyKey is the header under which a request for the operator's signature may be sent again without counting
// twice: 1 to 64 visible ASCII characters, the authority's own.
const IdempotencyKey = "Idempotency-Key"

// idempotencyKey returns a request's key, or "" where it has none. A batch that the authority signed needs none: its
// bytes are known by their digest.
func idempotencyKey(r *http.Request) (string, error) {
	values := r.Header.Values(IdempotencyKey)
	if len(values) == 0 {
		return "", nil
	}
	if len(values) > 1 || values[0] == "" || len(values[0]) > consensus.MaxKeyBytes {
		return "", trust.Refuse(trust.Malformed, "%s: want one of 1 to %d visible ASCII characters", IdempotencyKey, consensus.MaxKeyBytes)
	}
	return values[0], nil
}
