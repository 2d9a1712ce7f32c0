package httpapi

import (
	"cmp"
	"context"
	"strconv"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Lists adopts signed lists. A nil error means that the list is durable in the cluster, at the returned Raft index.
type Lists interface {
	Adopt(ctx context.Context, chain [][]byte) (index uint64, err error)
	Publish(ctx context.Context, raw []byte) (index uint64, err error)
}

// listHandler serves and accepts the national list and trust lists.
type listHandler struct {
	source source
	lists  Lists
	bodies *bodyQuota
}

func (h *listHandler) nationalList(c *call) error {
	n := h.source.view().National
	if n == nil {
		return notFound("No national list has been adopted yet")
	}
	number := c.r.URL.Query().Get("sequence")
	if number == "" || number == strconv.FormatUint(n.List.Sequence, 10) {
		return writeEnvelope(c, n.Digest, n.Raw)
	}
	from, err := strconv.ParseUint(number, 10, 53)
	if err != nil {
		return trust.Refuse(trust.Malformed, "sequence: want a number")
	}
	chain, err := h.source.NationalChain(from, national.MaxBytes)
	if err != nil {
		return err
	}
	if len(chain) == 0 {
		return notFound("This node has no such national list")
	}
	return c.write(jsonType, chain[0])
}

func (h *listHandler) trustList(c *call) error {
	code, err := trust.ParseProvince(c.r.PathValue("province"))
	if err != nil {
		return malformed("", err)
	}
	if text := c.r.URL.Query().Get("digest"); text != "" {
		return h.earlierList(c, code, text)
	}
	p := h.source.view().Provinces[code]
	if p == nil || p.List == nil {
		return notFound("This node has no trust list of that province")
	}
	return writeEnvelope(c, p.List.Digest, p.List.Raw())
}

// earlierList responds with any trust list that the cluster has stored.
func (h *listHandler) earlierList(c *call, code trust.Province, text string) error {
	digest, err := trust.ParseDigest(text)
	if err != nil {
		return trust.Refuse(trust.Malformed, "digest: want the digest of a trust list")
	}
	reading := h.source.Reading()
	raw, err := state.ListRaw(reading.Store(), code, digest)
	reading.Close()
	if err != nil {
		return err
	}
	if raw == nil {
		return notFound("This node has no such trust list")
	}
	return writeEnvelope(c, digest, raw)
}

// historyPage is the number of heads in a ListHistory.
const historyPage = 1000

func (h *listHandler) history(c *call) error {
	code, err := trust.ParseProvince(c.r.PathValue("province"))
	if err != nil {
		return malformed("", err)
	}
	skip, err := strconv.ParseUint(cmp.Or(c.r.URL.Query().Get("skip"), "0"), 10, 31)
	if err != nil {
		return trust.Refuse(trust.Malformed, "skip: want a number")
	}
	reading := h.source.Reading()
	defer reading.Close()
	entry, _, err := reading.View.Member(code)
	if err != nil {
		return err
	}
	heads, err := state.PastHeads(reading.Store(), code, entry.Session, int(skip), historyPage)
	if err != nil {
		return err
	}
	return c.writeJSON(api.ListHistory{Heads: append([][]byte{}, heads...)})
}

// writeEnvelope responds with a signed document, byte for byte. Its digest is the entity tag.
func writeEnvelope(c *call, digest trust.Digest, raw []byte) error {
	if c.notModified(digest.String()) {
		return nil
	}
	return c.write(jsonType, raw)
}

func (h *listHandler) adoptNational(c *call) error {
	raw, err := c.readBody(h.bodies, national.MaxBytes)
	if err != nil {
		return err
	}
	ctx, cancel := c.proposing()
	defer cancel()
	doc, err := national.ReadTrusted(raw) // the leader verifies the key proofs, after the signatures
	if err != nil {
		return err
	}
	index, err := h.lists.Adopt(ctx, [][]byte{raw})
	if err != nil {
		return err
	}
	return c.writeJSON(api.Adopted{Digest: doc.Digest, Number: doc.List.Sequence, Index: index})
}

func (h *listHandler) publish(c *call) error {
	raw, err := c.readBody(h.bodies, list.MaxBytes)
	if err != nil {
		return err
	}
	ctx, cancel := c.proposing()
	defer cancel()
	doc, err := list.Read(raw)
	if err != nil {
		return err
	}
	index, err := h.lists.Publish(ctx, raw)
	if err != nil {
		return err
	}
	return c.writeJSON(api.Adopted{Digest: doc.Digest, Number: doc.List.Number, Index: index})
}
