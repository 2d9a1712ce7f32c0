package lists

import (
	"cmp"
	"context"
	"strconv"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Lists accepts signed lists. A nil error means that the list is durable in the cluster, at the
// returned Raft index.
type Lists interface {
	PublishNational(ctx context.Context, chain [][]byte) (index uint64, err error)
	PublishListWithIndex(ctx context.Context, raw []byte) (index uint64, err error)
}

func (h *Handler) nationalList(c *route.Call) error {
	n := h.Source.View().National
	if n == nil {
		return route.NotFound("No national list has been accepted yet")
	}

	number := c.R.URL.Query().Get("sequence")
	if number == "" || number == strconv.FormatUint(n.List.Sequence, 10) {
		return writeEnvelope(c, n.Digest, n.Raw)
	}

	from, err := strconv.ParseUint(number, 10, 53)
	if err != nil {
		return trust.Refuse(trust.Malformed, "sequence: want a number")
	}

	chain, err := h.Source.NationalChain(from, national.MaxBytes)
	if err != nil {
		return err
	}

	if len(chain) == 0 {
		return route.NotFound("This node has no such national list")
	}

	return c.Write(route.JSONType, chain[0])
}

func (h *Handler) trustList(c *route.Call) error {
	code, err := trust.ParseProvince(c.R.PathValue("province"))
	if err != nil {
		return route.Malformed("", err)
	}

	if text := c.R.URL.Query().Get("digest"); text != "" {
		return h.earlierList(c, code, text)
	}

	p := h.Source.View().Provinces[code]
	if p == nil || p.List == nil {
		return route.NotFound("This node has no trust list of that province")
	}

	if c.NotModified(p.List.Digest.String()) {
		return nil
	}

	raw, done, err := h.sending.open(code, p.List.Digest, func() ([]byte, error) {
		raw := p.List.ReadRaw()
		return raw, p.List.CorruptionErr()
	})

	defer done()

	if err != nil {
		return err
	}

	if raw == nil { // the answer to a request by digest that began before the list arrived
		return route.NotFound("This node has no trust list of that province")
	}

	return c.Write(route.JSONType, raw)
}

// earlierList responds with any trust list that the cluster has stored.
func (h *Handler) earlierList(c *route.Call, code trust.Province, text string) error {
	digest, err := trust.ParseDigest(text)
	if err != nil {
		return trust.Refuse(trust.Malformed, "digest: want the digest of a trust list")
	}

	raw, done, err := h.sending.open(code, digest, func() ([]byte, error) {
		tx := h.Source.ReadTx()
		defer tx.Close()
		return state.ListEnvelope(tx.Store(), code, digest)
	})

	defer done()

	if err != nil {
		return err
	}

	if raw == nil {
		return route.NotFound("This node has no such trust list")
	}

	return writeEnvelope(c, digest, raw)
}

// historyPage is the number of heads in a ListHistory.
const historyPage = 1000

func (h *Handler) history(c *route.Call) error {
	code, err := trust.ParseProvince(c.R.PathValue("province"))
	if err != nil {
		return route.Malformed("", err)
	}

	skip, err := strconv.ParseUint(cmp.Or(c.R.URL.Query().Get("skip"), "0"), 10, 31)
	if err != nil {
		return trust.Refuse(trust.Malformed, "skip: want a number")
	}

	tx := h.Source.ReadTx()
	defer tx.Close()

	entry, _, err := tx.View.Member(code)
	if err != nil {
		return err
	}

	heads, err := state.PastHeads(tx.Store(), code, entry.Epoch, int(skip), historyPage)
	if err != nil {
		return err
	}

	return c.WriteJSON(api.ListHistory{Heads: append([][]byte{}, heads...)})
}

// writeEnvelope responds with a signed document, byte for byte. Its digest is the entity tag.
func writeEnvelope(c *route.Call, digest trust.Digest, raw []byte) error {
	if c.NotModified(digest.String()) {
		return nil
	}

	return c.Write(route.JSONType, raw)
}

func (h *Handler) acceptNational(c *route.Call) error {
	raw, err := c.ReadBody(h.ListBodies, national.MaxBytes)
	if err != nil {
		return err
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	doc, err := national.ReadTrusted(raw) // the leader verifies the key proofs, after the signatures
	if err != nil {
		return err
	}

	index, err := h.lists.PublishNational(ctx, [][]byte{raw})
	if err != nil {
		return err
	}

	return c.WriteJSON(api.ListAccepted{Digest: doc.Digest, Number: doc.List.Sequence, Index: index})
}

func (h *Handler) publish(c *route.Call) error {
	raw, err := c.ReadBody(h.ListBodies, list.MaxBytes)
	if err != nil {
		return err
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	doc, err := list.Read(raw)
	if err != nil {
		return err
	}

	index, err := h.lists.PublishListWithIndex(ctx, raw)
	if err != nil {
		return err
	}

	return c.WriteJSON(api.ListAccepted{Digest: doc.Digest, Number: doc.List.Number, Index: index})
}
