package compare

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/node/tools/connector/memo"
)

// An Audit holds the result of a comparison beside that of one which has skipped nothing, from the same snapshots of
// the table and the store. The two must be equal. It names licences and takes much memory, so it is only for tests.
type Audit struct {
	SkippedRows int
	Got, Want   string
}

// audit repeats the comparison that has used m and found d, and passes both results to cfg.OnAudit.
func (cfg *Config) audit(ctx context.Context, m *memo.Memo, d *Differences) error {
	empty := memo.NewEmpty(m.Config)
	defer empty.Close()

	quietCfg := *cfg
	quietCfg.Parse.OnParsed = func(int) {}
	full, err := quietCfg.findDifferences(ctx, empty)
	if err != nil {
		return err
	}
	defer full.Rows.Close()

	audit := Audit{SkippedRows: m.Skipped().Rows}
	if audit.Got, err = d.describe(ctx); err != nil {
		return err
	}

	if audit.Want, err = full.describe(ctx); err != nil {
		return err
	}

	cfg.OnAudit(audit)
	return nil
}

// describe spells out all that the authority goes on to use, with a line for each row.
func (d *Differences) describe(ctx context.Context) (string, error) {
	read := d.Read
	text := fmt.Appendln(nil, read.Counts, d.OrphanCount, d.BacklogCount)
	text = fmt.Appendln(text, read.Census.Summary(), read.CheckStatusWords())
	for group, err := range d.Rows.Groups(ctx) {
		if err != nil {
			return "", err
		}

		text = fmt.Appendf(text, "%+v\n", group)
	}

	return string(text), nil
}
