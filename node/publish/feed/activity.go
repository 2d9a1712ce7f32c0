package feed

import (
	"slices"
	"strconv"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A page of activity ends with the batch that brings it to this many entries, or after
// maxBatchPageBytes.
const maxActivityEntries = 20

// handleActivity responds with a summary of the calling authority's latest batches.
func (h *handler) handleActivity(c *route.Call) (err error) {
	endIndex := uint64(statuslog.MaxNumber)
	if query := c.R.URL.Query(); query.Has("before") {
		if endIndex, err = strconv.ParseUint(query.Get("before"), 10, 53); err != nil {
			return trust.BadField("before", "must be the value of next in the previous page")
		}
	}

	var page *api.Activity
	err = h.withLocalLog(c.R, func(tx *state.ReadTx, log *Log) (err error) {
		page, err = log.activityOf(tx, h.leafIndex, c.Principal.Authority, endIndex)
		return err
	})
	if err != nil {
		return err
	}

	return c.WritePrivateJSON(page)
}

// activityOf summarizes the authority's newest leaves below endIndex.
func (l *Log) activityOf(
	tx *state.ReadTx,
	leafIndex *authorityIndex,
	authority string,
	endIndex uint64,
) (*api.Activity, error) {
	changes := []api.ActivityEntry{}
	bytesRead := 0
	nextEndIndex, err := leafIndex.searchBackward(
		storedLog{tx: tx, province: l.province},
		authority,
		endIndex,
		func(index uint64) error {
			if len(changes) >= maxActivityEntries || bytesRead >= maxBatchPageBytes {
				return errPageFull
			}

			leaf, err := l.leaves.leafAtIndex(index)
			if err != nil {
				return err
			}

			batch, err := statuslog.ReadBatch(leaf.RawBatch)
			if err != nil {
				return err
			}

			attributions, err := state.LoadAttributions(tx.StoreReader(), batch.Digest)
			if err != nil {
				return err
			}

			bytesRead += len(leaf.RawBatch)
			isVoid := l.province.IgnoredLeaves.Reason(leaf.Position) != statuslog.NotIgnored
			for _, event := range batch.Entries(leaf.Position, leaf.Recorded) {
				if statement.IsPin(&event) {
					continue // a pin only prepares a link, and changes no status
				}

				attribution := attributions.OfEvent(event.Ref.Index)
				changes = countEvent(changes, api.ActivityEntry{
					Recorded:   leaf.Recorded,
					Position:   leaf.Position,
					Kind:       event.Kind.String(),
					Status:     event.Status.String(),
					Events:     1,
					Correction: event.Corrects != nil,
					Submitter:  attribution.Submitter.Name,
					Machine:    attribution.Submitter.IsMachine,
					Approver:   attribution.Approver,
					Connector:  statement.IsFromConnector(event.SourceStatusCode),
					Void:       isVoid,
				})
			}

			return nil
		},
	)

	return &api.Activity{Changes: changes, Next: nextEndIndex}, err
}

// countEvent adds the entry of a single event to the entry that it belongs to, or appends it.
func countEvent(changes []api.ActivityEntry, event api.ActivityEntry) []api.ActivityEntry {
	groupKey := groupKeyOf(event)
	i := slices.IndexFunc(changes, func(change api.ActivityEntry) bool { return groupKeyOf(change) == groupKey })
	if i < 0 {
		return append(changes, event)
	}

	changes[i].Events++
	return changes
}

// groupKeyOf returns a value that is equal for the entries that are counted together.
func groupKeyOf(entry api.ActivityEntry) api.ActivityEntry {
	entry.Events = 0
	if entry.Connector {
		year, month, day := time.Unix(int64(entry.Recorded), 0).In(trust.ChinaZone).Date()
		entry.Recorded = trust.Time(time.Date(year, month, day, 0, 0, 0, 0, trust.ChinaZone).Unix())
		entry.Position = 0
	}

	return entry
}
