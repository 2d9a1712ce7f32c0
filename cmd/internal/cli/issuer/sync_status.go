package issuer

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/sdnotify"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/trust/phrase"
)

// reportEachPass makes `systemctl status` show the result of the latest pass. A connector that
// waits for a person keeps running, so "active" alone would suggest that all is well. It also keeps
// the spreadsheet of a store up to date.
func (f *syncFlags) reportEachPass(c *cobra.Command) error {
	notifier, err := sdnotify.Connect(f.Log)
	if err != nil {
		return err
	}

	printer := cli.Stderr(c)
	lastStatus := ""
	sheet := authoritySheet{path: f.sheetPath(), language: printer.Language}
	var sheetErr error
	f.OnOutcome = func(outcome connector.PassOutcome, passErr error) {
		if outcome.Store != nil {
			err := sheet.update(outcome.Store)
			if err != nil && sheetErr == nil {
				f.Log.Error("cannot update the list of authorities", "error", err)
			}

			sheetErr = err
		}

		if status := printer.Sprintf("%s", f.serviceStatus(outcome, passErr)); status != lastStatus {
			notifier.NotifyStatus(status)
			lastStatus = status
		}
	}

	return nil
}

func (f *syncFlags) serviceStatus(outcome connector.PassOutcome, passErr error) phrase.Text {
	switch {
	case passErr != nil:
		return phrase.New("NOT UP TO DATE: %v", passErr)
	case outcome.Store != nil:
		return f.storeStatus(&outcome)
	case outcome.Hold != nil:
		return phrase.New("WAITING FOR CONFIRMATION: read the service's log, and if the change is intended, run `hutong issuer confirm --state %s %s`",
			f.StateDir, outcome.Hold.Code)
	case outcome.Stale:
		return phrase.New("NOT UP TO DATE: the rows are older than the heartbeat interval; read the service's log")
	case outcome.IsListing:
		return phrase.New("listing licences; rows read: %d; statuses sent: %d", outcome.Rows, outcome.Sent)
	case outcome.Reported > 0:
		return phrase.New("rows that need manual review: %d, listed in %s",
			outcome.Reported, filepath.Join(f.StateDir, connector.ReportFile))
	}

	return phrase.New("up to date; rows read: %d; statuses sent: %d", outcome.Rows, outcome.Sent)
}
