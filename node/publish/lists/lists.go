package lists

import (
	"cmp"
	"context"
	"errors"
	"strconv"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Publisher accepts signed lists. A nil error means that the list is durable in the cluster, at the
// returned Raft index.
type Publisher interface {
	PublishNationalLists(ctx context.Context, chain [][]byte) (index uint64, err error)
	PublishTrustListWithIndex(ctx context.Context, raw []byte) (index uint64, err error)
}

func (h *Handler) handleGetNationalList(c *route.Call) error {
	nationalList := h.Registry.View().National
	if nationalList == nil {
		return route.NotFound("No national list has been accepted yet")
	}

	sequenceText := c.R.URL.Query().Get("sequence")
	if sequenceText == "" || sequenceText == strconv.FormatUint(nationalList.List.Sequence, 10) {
		return writeEnvelope(c, nationalList.Digest, nationalList.Raw)
	}

	sequence, err := strconv.ParseUint(sequenceText, 10, 53)
	if err != nil {
		return trust.Refuse(trust.Malformed, "sequence must be a number")
	}

	chain, err := h.Registry.NationalChain(sequence, national.MaxBytes)
	if err != nil {
		return err
	}

	if len(chain) == 0 {
		return route.NotFound("This node has no such national list")
	}

	return c.Write(route.JSONMediaType, chain[0])
}

func (h *Handler) handleGetTrustList(c *route.Call) error {
	province, err := trust.ParseProvince(c.R.PathValue("province"))
	if err != nil {
		return route.Malformed("", err)
	}

	if text := c.R.URL.Query().Get("digest"); text != "" {
		digest, err := trust.ParseDigest(text)
		if err != nil {
			return trust.Refuse(trust.Malformed, "digest must be the digest of a trust list")
		}

		return h.sendTrustList(c, listID{province, digest})
	}

	member := h.Registry.View().Provinces[province]
	if member == nil || member.List == nil {
		return route.NotFound("This node has no trust list for that province")
	}

	return h.sendTrustList(c, listID{province, member.List.Digest})
}

// sendTrustList responds with a stored list, byte for byte. Its digest is the entity tag.
func (h *Handler) sendTrustList(c *route.Call, id listID) error {
	if c.RespondIfNotModified(id.digest.String()) {
		return nil
	}

	trustList, err := h.sharedLists.acquire(c.R, id, func() ([]byte, error) {
		raw, err := h.Registry.ListEnvelope(id.province, id.digest)
		if err != nil {
			return nil, err
		}

		if raw == nil {
			return nil, route.NotFound("This node has no such trust list")
		}

		return raw, nil
	})
	if err != nil {
		c.W.Header().Del("ETag")
		return err
	}
	defer h.sharedLists.release(trustList)

	trustList.Send(c.W, route.JSONMediaType)
	return nil
}

// historyPageSize is the number of heads in a ListHistory.
const historyPageSize = 1000

func (h *Handler) handleHistory(c *route.Call) error {
	province, err := trust.ParseProvince(c.R.PathValue("province"))
	if err != nil {
		return route.Malformed("", err)
	}

	skip, err := strconv.ParseUint(cmp.Or(c.R.URL.Query().Get("skip"), "0"), 10, 31)
	if err != nil {
		return trust.Refuse(trust.Malformed, "skip must be a number")
	}

	tx := h.Registry.ReadTx()
	defer tx.Close()

	entry, _, err := tx.View.Member(province)
	if err != nil {
		return err
	}

	heads, err := state.PastHeads(tx.StoreReader(), province, entry.Epoch, int(skip), historyPageSize)
	if err != nil {
		return err
	}

	return c.WriteJSON(api.ListHistory{Heads: append([][]byte{}, heads...)})
}

// writeEnvelope responds with a signed document, byte for byte. Its digest is the entity tag.
func writeEnvelope(c *route.Call, digest trust.Digest, raw []byte) error {
	if c.RespondIfNotModified(digest.String()) {
		return nil
	}

	return c.Write(route.JSONMediaType, raw)
}

func (h *Handler) handlePublishNationalList(c *route.Call) error {
	raw, err := c.ReadBody(h.ListBodyQuota, national.MaxBytes)
	if err != nil {
		return err
	}

	doc, err := national.ReadTrusted(raw) // the leader verifies the key proofs, after the signatures
	if err != nil {
		return err
	}

	var index uint64
	err = c.RunLongWrite(h.ShutdownCtx, func(ctx context.Context) (err error) {
		index, err = h.publisher.PublishNationalLists(ctx, [][]byte{raw}) // may evaluate every trust list again
		return err
	})
	if err != nil {
		return err
	}

	return c.WriteJSON(api.ListAccepted{Digest: doc.Digest, Number: doc.List.Sequence, Index: index})
}

// admitTrustListSender accepts anybody, because a list is signed, unless the cluster has no list. It may then
// have lost its data, and any copy of a list would make revoked credentials valid.
func (h *Handler) admitTrustListSender(c *route.Call) error {
	if p := h.Registry.View().Provinces[h.Province]; p != nil && p.List != nil {
		return nil
	}

	return route.OperatorOnly(c)
}

func (h *Handler) handlePublishTrustList(c *route.Call) error {
	if err := h.admitTrustListSender(c); err != nil {
		return err
	}

	raw, err := c.ReadBody(h.ListBodyQuota, list.MaxBytes)
	if err != nil {
		return err
	}

	compressed, accepted, err := compressTrustList(raw, h.Registry.View(), h.Province)
	if err != nil {
		return err
	}

	var index uint64
	err = c.RunLongWrite(h.ShutdownCtx, func(ctx context.Context) (err error) {
		for {
			index, err = h.publisher.PublishTrustListWithIndex(ctx, compressed)
			if !errors.Is(err, consensus.ErrCountInProgress) { // each call advances the count
				return err
			}

			if ctx.Err() != nil {
				return consensus.ErrClosed // or the client has gone, and reads no response
			}
		}
	})
	if err != nil {
		return err
	}

	accepted.Index = index
	return c.WriteJSON(accepted)
}

// compressTrustList returns the compressed form of a list, and the response for the case that the
// registry accepts it. It does not parse the anchors, which the leader does for one large list at a
// time. Anybody may send a list, so a large one must be signed by the list keys of province before it
// may take that turn.
func compressTrustList(raw []byte, view *registry.View, province trust.Province) ([]byte, api.ListAccepted, error) {
	envelope, err := list.ParseEnvelope(raw)
	if err != nil {
		return nil, api.ListAccepted{}, err
	}

	if len(raw) > state.LargeListBytes {
		entry, _, err := view.Member(province)
		if err != nil {
			return nil, api.ListAccepted{}, err
		}

		if err := list.CheckSignatures(envelope, entry); err != nil {
			return nil, api.ListAccepted{}, err
		}
	}

	var header struct {
		Number uint64 `json:"version"`
	}
	_ = strictjson.UnmarshalResponse(envelope.Payload, &header) // if this fails, the registry refuses the list

	return list.Compress(envelope), api.ListAccepted{Digest: envelope.Digest(), Number: header.Number}, nil
}
