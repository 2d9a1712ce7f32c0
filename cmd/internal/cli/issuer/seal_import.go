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

// importSeals sends the rows of a list of ended seals that the log lacks.
func (s *sender) importSeals(c *cobra.Command, rows []authority.EndedSeal, yes bool) error {
	if err := s.chooseSigner(c); err != nil {
		return err
	}

	s.warnUnlessSealMaker()
	var out submitOutput
	events, previews, untyped, err := s.newEndings(c, rows, &out)
	if err != nil {
		return err
	}

	if untyped > 0 {
		cli.Stderr(c).Printf(
			"%d seals have no invalidType. Their licences become indeterminate unless something proves their age.\n",
			untyped,
		)
		if err := cli.Confirm(c, yes, "Import them as lost?"); err != nil {
			return err
		}
	}

	for chunk := range slices.Chunk(events, statuslog.MaxEvents) {
		if err := s.submit(c.Context(), chunk, previews[out.Events:][:len(chunk)], &out); err != nil {
			return err
		}

		out.Events += len(chunk)
		cli.Stderr(c).Printf("%d of %d events sent\n", out.Events, len(events))
	}

	if len(out.BadRows) > 0 {
		err = fmt.Errorf("%d rows were rejected; the rest was sent", len(out.BadRows))
	}

	return errors.Join(err, out.emit(c))
}

// newEndings returns the events of the rows that the log lacks, with their previews. It reports bad
// rows.
func (s *sender) newEndings(
	c *cobra.Command,
	rows []authority.EndedSeal,
	out *submitOutput,
) (events []statuslog.Event, previews []api.EventPreview, untyped int, _ error) {
	reject := func(row int, why any) {
		out.BadRows = append(out.BadRows, row)
		cli.Stderr(c).Printf("row %d: %v\n", row, why)
	}

	type moment struct {
		subject trust.Subject
		time    trust.Time
	}
	var good []authority.EndedSeal
	seen := map[moment]int{} // a batch can have one event for each
	for _, r := range rows {
		key := moment{r.Event.Subject, r.Event.Effective}
		switch i, repeated := seen[key]; {
		case r.Err != nil:
			reject(r.Row, r.Err)
		case !repeated:
			seen[key] = len(good)
			good = append(good, r)
		case r.Event.Status == statuslog.StatusRevoked:
			good[i] = r
		}
	}

	for chunk := range slices.Chunk(good, statuslog.MaxEvents) {
		asked := make([]statuslog.Event, len(chunk))
		for i := range chunk {
			asked[i] = chunk[i].Event
		}

		answers, err := s.preview(c.Context(), asked)
		if err != nil {
			return nil, nil, 0, err
		}

		for i, p := range answers {
			switch {
			case p.Fault != "":
				reject(chunk[i].Row, p.Fault)
			case p.Logged:
				out.Known++
			default:
				events = append(events, asked[i])
				previews = append(previews, p)
				if chunk[i].IsReasonMissing() {
					untyped++
				}
			}
		}
	}

	return events, previews, untyped, nil
}
