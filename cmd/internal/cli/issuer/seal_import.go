package issuer

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// importSeals sends those rows of a list of invalidated seals that are missing from the log.
func (s *sender) importSeals(c *cobra.Command, rows []authority.EndedSeal, assumeYes bool) error {
	if err := s.chooseSigner(c); err != nil {
		return err
	}

	s.warnUnlessSealMaker()
	var out submitOutput
	events, previews, missingReasonCount, err := s.missingSealEvents(c, rows, &out)
	if err != nil {
		return err
	}

	if missingReasonCount > 0 {
		cli.Stderr(c).Printf("%d seals have no invalidType. Their licences will become indeterminate unless there is proof of their age.\n",
			missingReasonCount)
		if err := cli.Confirm(c, assumeYes, "Import them as lost?"); err != nil {
			return err
		}
	}

	for chunk := range slices.Chunk(events, statuslog.MaxEvents) {
		if err := s.submitBatch(c.Context(), chunk, previews[out.Events:][:len(chunk)], &out); err != nil {
			return err
		}

		out.Events += len(chunk)
		cli.Stderr(c).Printf("%d of %d events sent\n", out.Events, len(events))
	}

	if len(out.BadRows) > 0 {
		err = fmt.Errorf("%d rows were rejected; the rest were sent", len(out.BadRows))
	}

	return errors.Join(err, out.emit(c))
}

// missingSealEvents returns the events of the rows that are missing from the log, with their
// previews. It reports invalid rows.
func (s *sender) missingSealEvents(
	c *cobra.Command,
	rows []authority.EndedSeal,
	out *submitOutput,
) (events []statuslog.Event, previews []api.EventPreview, missingReasonCount int, _ error) {
	rejectRow := func(rowNumber int, reason any) {
		out.BadRows = append(out.BadRows, rowNumber)
		cli.Stderr(c).Printf("row %d: %v\n", rowNumber, reason)
	}

	type sealEventKey struct {
		subject     trust.Subject
		effectiveAt trust.Time
	}
	var validRows []authority.EndedSeal
	indexByKey := map[sealEventKey]int{} // a batch may contain only one event per key
	for _, r := range rows {
		key := sealEventKey{r.Event.Subject, r.Event.Effective}
		switch i, isDuplicate := indexByKey[key]; {
		case r.Err != nil:
			rejectRow(r.RowNumber, r.Err)
		case !isDuplicate:
			indexByKey[key] = len(validRows)
			validRows = append(validRows, r)
		case r.Event.Status == statuslog.StatusRevoked:
			validRows[i] = r
		}
	}

	for chunk := range slices.Chunk(validRows, statuslog.MaxEvents) {
		chunkEvents := make([]statuslog.Event, len(chunk))
		for i := range chunk {
			chunkEvents[i] = chunk[i].Event
		}

		chunkPreviews, err := s.previewEvents(c.Context(), chunkEvents)
		if err != nil {
			return nil, nil, 0, err
		}

		for i, p := range chunkPreviews {
			switch {
			case p.Fault != "":
				rejectRow(chunk[i].RowNumber, p.Fault)
			case p.Logged:
				out.Known++
			default:
				events = append(events, chunkEvents[i])
				previews = append(previews, p)
				if chunk[i].IsReasonMissing() {
					missingReasonCount++
				}
			}
		}
	}

	return events, previews, missingReasonCount, nil
}
