package issuer

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/tools/connector/samples"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// checkSampleFlags refuses the flags that --samples would ignore.
func (f *syncFlags) checkSampleFlags(c *cobra.Command) error {
	if f.sampleDir == "" || looksLikeAddress(f.sampleDir) {
		return errors.New("--samples needs the name of a folder")
	}

	for _, name := range []string{"profiles", "state", "source", "once", "dry-run", "poll", "compare", "limit"} {
		if c.Flags().Changed(name) {
			return fmt.Errorf("--samples sends nothing and keeps no state, so omit --%s", name)
		}
	}

	if f.database.Timeout <= 0 {
		return errors.New("--poll, --compare and --timeout must be positive")
	}

	return nil
}

// collectSamples is the action of sync with --samples.
func (f *syncFlags) collectSamples(c *cobra.Command) (err error) {
	if f.StatusByWord, err = parseStatusMappings(f.statusMappings); err != nil {
		return err
	}

	if err := os.MkdirAll(f.sampleDir, 0o700); err != nil {
		return fmt.Errorf("creating a directory: %w", err)
	}

	f.StateDir = f.sampleDir // takes the temporary copy of a large table
	f.isWholeTable = true    // a part of the table only yields fewer samples
	closeSource, err := f.openSource(c, "")
	if err != nil {
		return err
	}

	defer closeSource()

	progress := cli.NewProgress(c)
	result, err := samples.Collect(c.Context(), samples.Config{
		Source:       f.Source,
		Dir:          f.sampleDir,
		StatusByWord: f.StatusByWord,
		Zone:         cmp.Or(f.Zone, trust.ChinaZone),
		OnRead:       progress.TrackItems(phrase.New("reading the source")),
		OnSample:     progress.TrackItems(phrase.New("collecting samples")),
	})
	progress.Stop()
	if err != nil {
		return err
	}

	if result.Groups == 0 {
		return errors.New("the table has no valid licence to take a sample of; check the query or the file")
	}

	if err := cli.Emit(c, result, func(w i18n.Printer) { f.printSamples(w, result) }); err != nil {
		return err
	}

	if result.Wanted > 0 {
		return cli.ExitCodeError(cli.ExitIndeterminate)
	}

	return nil
}

func (f *syncFlags) printSamples(w i18n.Printer, result samples.Result) {
	w.Printf("rows read: %d; combinations of authority and type: %d\n", result.Rows, result.Groups)
	w.Printf("files read: %d; missing or not intact: %d; new samples in %s: %d\n",
		result.FilesRead, result.Unusable, f.sampleDir, result.Copied)
	if result.Wanted > 0 {
		cli.PrintHangingIndent(w, 0,
			"Combinations without a sample: %d. Return the paths of their files in the column sample, or have the files of the licences in %s exported into that folder.",
			result.Wanted, filepath.Join(f.sampleDir, samples.WantedFile))
	}
}
