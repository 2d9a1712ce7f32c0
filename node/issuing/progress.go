package issuing

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A LogPrefix names the first Size leaves of the own status log.
type LogPrefix struct {
	_           struct{} `cbor:",toarray"`
	Epoch, Size uint64
}

// Confirmations reports how far the own status log has spread.
type Confirmations interface {
	// Confirmed returns the provinces that have confirmed the prefix, each with a time by which it
	// had, in Unix milliseconds.
	Confirmed(context.Context, LogPrefix) (map[trust.Province]int64, error)
}

// Progress tells which provinces have a batch of this province's status log.
type Progress struct {
	Position uint64     `json:"position"`
	Recorded trust.Time `json:"recorded"`
	// the other provinces that have nodes and have not withdrawn, by code
	Provinces []ProvinceProgress `json:"provinces"`
}

// ProvinceProgress tells whether a province has confirmed a head that pins the batch.
type ProvinceProgress struct {
	Province  trust.Province `json:"province"`
	Confirmed bool           `json:"confirmed"`
	// upper bound of the delay, because recorded is rounded down to a second
	Within int64 `json:"withinMillis,omitzero"`
}

func (h *Handler) progress(c *route.Call) error {
	position, err := strconv.ParseUint(c.R.PathValue("position"), 10, 53)
	if err != nil {
		return trust.Refuse(trust.Malformed, "position: want the position of a receipt")
	}

	tx := h.Source.ReadTx()
	defer tx.Close()

	missing := route.NotFound("This node's log has no batch at this position")
	own := tx.View.Provinces[h.Province]
	if own == nil || own.Head == nil {
		return missing
	}

	index, leaf, err := state.LeafAtPosition(tx.Store(), own, position)
	if err != nil {
		return err
	} else if leaf == nil {
		return missing
	}

	prefix := LogPrefix{Epoch: own.Head.Epoch, Size: index + 1}
	confirmed, err := h.cfg.Confirmations.Confirmed(c.R.Context(), prefix)
	if err != nil {
		return err
	}

	resp := Progress{Position: position, Recorded: leaf.Recorded, Provinces: []ProvinceProgress{}}
	for _, code := range slices.Sorted(maps.Keys(tx.View.Provinces)) {
		e := tx.View.Provinces[code].Entry
		canConfirm := e != nil && len(e.Peers) > 0 && e.Status != national.Withdrawn
		if code == h.Province || !canConfirm {
			continue
		}

		p := ProvinceProgress{Province: code}
		if at, ok := confirmed[code]; ok {
			p.Confirmed = true
			p.Within = max(1, at-1000*int64(leaf.Recorded))
		}

		resp.Provinces = append(resp.Provinces, p)
	}

	return c.WritePrivateJSON(resp)
}
