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

// A LogPrefix names the first Size leaves of the local status log.
type LogPrefix struct {
	_           struct{} `cbor:",toarray"`
	Epoch, Size uint64
}

// ConfirmationSource reports how far the local status log has spread.
type ConfirmationSource interface {
	// ConfirmationTimes returns the provinces that have confirmed the prefix, each with a time by
	// which it had done so, in Unix milliseconds.
	ConfirmationTimes(context.Context, LogPrefix) (map[trust.Province]int64, error)
}

// Progress tells which provinces have a batch of this province's status log.
type Progress struct {
	Position uint64     `json:"position"`
	Recorded trust.Time `json:"recorded"`
	// Provinces lists the other provinces that have nodes and are not withdrawn, sorted by code.
	Provinces []ProvinceProgress `json:"provinces"`
}

// ProvinceProgress tells whether a province has confirmed a head that pins the batch.
type ProvinceProgress struct {
	Province  trust.Province `json:"province"`
	Confirmed bool           `json:"confirmed"`
	// WithinMillis is an upper bound on the delay, because the recording time is rounded down to a
	// second.
	WithinMillis int64 `json:"withinMillis,omitzero"`
}

func (h *Handler) handleProgress(c *route.Call) error {
	position, err := strconv.ParseUint(c.R.PathValue("position"), 10, 53)
	if err != nil {
		return trust.Refuse(trust.Malformed, "position must be the position from a receipt")
	}

	tx := h.Registry.ReadTx()
	defer tx.Close()

	notFoundErr := route.NotFound("This node's log has no batch at this position")
	localProvince := tx.View.Provinces[h.Province]
	if localProvince == nil || localProvince.Head == nil {
		return notFoundErr
	}

	index, leaf, err := state.LeafAtPosition(tx.StoreReader(), localProvince, position)
	if err != nil {
		return err
	} else if leaf == nil {
		return notFoundErr
	}

	prefix := LogPrefix{Epoch: localProvince.Head.Epoch, Size: index + 1}
	confirmationTimes, err := h.cfg.Confirmations.ConfirmationTimes(c.R.Context(), prefix)
	if err != nil {
		return err
	}

	resp := Progress{Position: position, Recorded: leaf.Recorded, Provinces: []ProvinceProgress{}}
	for _, province := range slices.Sorted(maps.Keys(tx.View.Provinces)) {
		entry := tx.View.Provinces[province].Entry
		canConfirm := entry != nil && len(entry.Peers) > 0 && entry.Status != national.Withdrawn
		if province == h.Province || !canConfirm {
			continue
		}

		p := ProvinceProgress{Province: province}
		if confirmedAt, ok := confirmationTimes[province]; ok {
			p.Confirmed = true
			p.WithinMillis = max(1, confirmedAt-1000*int64(leaf.Recorded))
		}

		resp.Provinces = append(resp.Provinces, p)
	}

	return c.WritePrivateJSON(resp)
}
