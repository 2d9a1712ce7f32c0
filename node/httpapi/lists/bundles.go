package lists

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/httpapi/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/bundle"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// Bundles is the part of the registry that exports read and imports write. Imported data passes the same checks as data from peers.
type Bundles interface {
	AdoptNational(ctx context.Context, chain [][]byte) error
	AdoptUpdate(ctx context.Context, u registry.Update) error
	StageLeaves(ctx context.Context, u registry.Update) error
	AdoptCompaction(ctx context.Context, u registry.Update) error
	Leaves(p trust.Province, generation, from, to uint64, maxBytes int) ([][]byte, error)
	Compaction(p trust.Province, generation uint64) ([]byte, error)
	StatusListRaw(p trust.Province, address string) ([]byte, trust.Digest, error)
	AdoptStatusList(ctx context.Context, p trust.Province, address string, raw []byte) error
}

// export streams all signed data of the node, in the order in which another site can import it.
func (h *Handler) export(c *route.Call) error {
	reading, err := h.Source.ReadingAt(c.R.Context(), "", 0)
	if err != nil {
		return err
	}
	v := reading.Published()
	cuts, err := unsettledCuts(reading)
	if err := cmp.Or(err, reading.Close(), v.CheckState()); err != nil {
		return err
	}
	c.W.Header().Set("Content-Type", route.BundleType)
	out := c.Download()
	if err := h.writeExport(out, v, cuts); err != nil { // the client notices that the last line is missing
		c.Log.Warn("an export was interrupted", "bytes", out.Written, "error", err)
	}
	return nil
}

func (h *Handler) writeExport(w io.Writer, v *registry.View, cuts []bundle.Cut) error {
	lines := 0
	put := func(l *bundle.Line) error {
		lines++
		raw, err := l.Marshal()
		if err == nil {
			_, err = w.Write(append(raw, '\n'))
		}
		return err
	}
	if err := put(&bundle.Line{Header: &bundle.Header{Version: bundle.FormatVersion, Province: h.Province, Exported: h.Now()}}); err != nil {
		return err
	}
	if v.National == nil {
		return put(&bundle.Line{End: &bundle.End{Lines: lines}})
	}
	chain, err := h.Source.NationalChain(1, 1<<30)
	if err != nil {
		return err
	}
	for _, raw := range chain {
		if err := put(&bundle.Line{NationalList: raw}); err != nil {
			return err
		}
	}
	for i := range cuts {
		if err := put(&bundle.Line{Cut: &cuts[i]}); err != nil {
			return err
		}
	}
	for _, code := range v.Codes() {
		if v.CheckLog(code, h.Now()) != nil {
			continue
		}
		if err := h.exportProvince(v.Provinces[code], put); err != nil {
			return fmt.Errorf("exporting %s: %w", code, err)
		}
	}
	for _, code := range v.Codes() {
		if err := h.exportStatusLists(v.Provinces[code], put); err != nil {
			return fmt.Errorf("exporting status lists of %s: %w", code, err)
		}
	}
	return put(&bundle.Line{End: &bundle.End{Lines: lines}})
}

// unsettledCuts returns the events that new sessions removed and that leave a status in doubt.
func unsettledCuts(reading *consensus.Reading) (cuts []bundle.Cut, err error) {
	db, err := reading.Database()
	if err != nil {
		return nil, err
	}
	for _, code := range reading.View.Codes() {
		p, events := reading.View.Provinces[code], []bundle.CutEvent(nil)
		err := state.EachCut(db, p, 0, func(e *statuslog.Entry) error {
			open, err := state.InDoubt(db, p, e)
			if open {
				events = append(events, bundle.NewCutEvent(e))
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		for part := range slices.Chunk(events, bundle.MaxCutEvents) {
			cuts = append(cuts, bundle.Cut{Province: code, Events: part})
		}
	}
	return cuts, nil
}

func (h *Handler) exportProvince(p *registry.Province, put func(*bundle.Line) error) error {
	if p.Head == nil || p.Head.Session != p.Entry.Session || p.List == nil || p.List.Digest != p.Head.TrustList.Digest || p.Log.Generation != p.Head.Log.Generation {
		return nil // no head pins this data
	}
	log := p.Head.Log
	earlier, err := h.earlierStatements(p.Code, log.Generation)
	if err != nil {
		return err
	}
	for from := uint64(0); ; {
		var leaves [][]byte
		if from < log.Size {
			var err error
			if leaves, err = h.cfg.Bundles.Leaves(p.Code, log.Generation, from, log.Size, bundle.MaxLeafBytes); err != nil {
				return err
			}
			if len(leaves) == 0 {
				return fmt.Errorf("leaf %d of %d is no longer stored", from, log.Size)
			}
		}
		u := &bundle.Update{
			Province: p.Code, Head: p.Head.Raw, List: p.List.Raw(), Generation: log.Generation, From: from, Leaves: leaves,
			Last: from+uint64(len(leaves)) == log.Size,
		}
		if p.Compaction != nil {
			u.Compaction, u.Earlier = p.Compaction.Raw, earlier
		}
		if err := put(&bundle.Line{Update: u}); err != nil || u.Last {
			return err
		}
		from += uint64(len(leaves))
	}
}

// exportStatusLists writes the stored copies of the status lists that a trust list names.
func (h *Handler) exportStatusLists(p *registry.Province, put func(*bundle.Line) error) error {
	for _, address := range p.StatusLists() {
		raw, _, err := h.cfg.Bundles.StatusListRaw(p.Code, address)
		if err != nil {
			return err
		}
		if raw == nil {
			continue
		}
		if err := put(&bundle.Line{StatusList: &bundle.StatusList{Province: p.Code, Token: raw}}); err != nil {
			return err
		}
	}
	return nil
}

// importLine imports one line per request, so that a rejection identifies its line and does not block later ones.
func (h *Handler) importLine(c *route.Call) error {
	// A line can be large, so the body gets the longer of the two timeouts.
	if err := route.IfSupported(http.NewResponseController(c.W).SetReadDeadline(time.Now().Add(route.WriteTimeout))); err != nil {
		return err
	}
	body, err := c.ReadBody(nil, bundle.MaxLineBytes)
	if err != nil {
		return err
	}
	c.Trail.NoteDocument(body)
	l, err := bundle.Read(body)
	if err != nil {
		return err
	}
	ctx, cancel := c.Proposing()
	defer cancel()
	out, err := h.adoptLine(ctx, l)
	if err != nil {
		return err
	}
	return c.WriteJSON(out)
}

func (h *Handler) adoptLine(ctx context.Context, l *bundle.Line) (api.Imported, error) {
	switch {
	case l.Header != nil:
		return api.Imported{Item: "header"}, nil
	case l.End != nil:
		return api.Imported{Item: "end"}, nil
	case l.Cut != nil: // nothing proves these events
		return api.Imported{Item: "cut events"}, nil
	case l.NationalList != nil:
		before := h.nationalSequence()
		if err := h.cfg.Bundles.AdoptNational(ctx, [][]byte{l.NationalList}); err != nil {
			return api.Imported{}, err
		}
		return api.Imported{Item: "national list", Adopted: h.nationalSequence() > before}, nil
	case l.StatusList != nil:
		return h.adoptStatusList(ctx, l.StatusList)
	}
	u := l.Update.Registry()
	out := api.Imported{Item: fmt.Sprintf("%s from leaf %d", u.Province, u.From)}
	held := h.Source.View().Provinces[u.Province]
	if held == nil {
		return out, trust.Refuse(trust.UnknownProvince, "%s is not in the national list", u.Province)
	}
	if held.Local && h.Source.View().Recovering == nil { // a recovering cluster may need its own data back
		return out, nil
	}
	if u.Compaction != nil && (held.Compaction == nil || held.Log.Generation != u.Generation) {
		followed, err := h.followCompactions(ctx, l.Update, held)
		if err != nil || !followed {
			out.Adopted = err == nil
			return out, err
		}
		held = h.Source.View().Provinces[u.Province]
	}
	if l.Update.Last {
		before := held.Head
		if err := h.cfg.Bundles.AdoptUpdate(ctx, u); err != nil {
			return out, err
		}
		out.Adopted = h.Source.View().Provinces[u.Province].Head != before
		return out, nil
	}
	have := uint64(0)
	if held.Log.Generation == u.Generation {
		have = held.Log.Size
	}
	if end := u.From + uint64(len(u.Leaves)); end <= have {
		return out, nil
	}
	if u.From < have {
		u.From, u.Leaves = have, u.Leaves[have-u.From:]
	}
	out.Adopted = true
	return out, h.cfg.Bundles.StageLeaves(ctx, u)
}

// adoptStatusList adopts a status list as if it had been fetched. It ignores a list older than the stored copy.
func (h *Handler) adoptStatusList(ctx context.Context, l *bundle.StatusList) (api.Imported, error) {
	token, err := tokenstatus.Parse(l.Token)
	if err != nil {
		return api.Imported{}, err
	}
	out := api.Imported{Item: fmt.Sprintf("status list %s of %s", token.Address, l.Province)}
	_, before, err := h.cfg.Bundles.StatusListRaw(l.Province, token.Address)
	if err != nil {
		return out, err
	}
	err = h.cfg.Bundles.AdoptStatusList(ctx, l.Province, token.Address, l.Token)
	if refusal, refused := trust.AsRefusal(err); refused && refusal.Code == trust.Rollback {
		return out, nil
	}
	if err != nil {
		return out, err
	}
	_, after, err := h.cfg.Bundles.StatusListRaw(l.Province, token.Address)
	out.Adopted = after != before
	return out, err
}

func (h *Handler) nationalSequence() uint64 {
	if n := h.Source.View().National; n != nil {
		return n.Sequence
	}
	return 0
}
