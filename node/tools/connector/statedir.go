package connector

import (
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/node/tools/connector/report"
	"github.com/hutong-project/hutong/node/tools/connector/spill"
	"github.com/hutong-project/hutong/node/tools/connector/state"
)

// The files in an authority's directory; see package report.
const (
	ReportFile          = report.File
	DryRunReportFile    = report.DryRunFile
	DroppedStatusesFile = report.DroppedFile
	UnlistedSignersFile = report.UnlistedSignersFile
)

// TempPrefix starts the names of the scratch files and directories in the state directory that a
// crash may leave behind.
const TempPrefix = spill.TempPrefix

// IsStoreStateDir reports whether dir is the state directory of a store's connector.
func IsStoreStateDir(dir string) bool { return state.CheckVersion(dir, state.StoreVersion) == nil }

// AuthorityDir returns the directory for the report and the confirmation codes of a store's authority.
func AuthorityDir(stateDir, authority string) string { return report.Dir(stateDir, authority) }

// HasHold reports whether the connector that uses dir is holding a change with the given code.
func HasHold(dir, code string) bool { return report.HasHold(dir, code) }

// UnconfirmedCode returns the code for which the connector that uses dir is waiting, or "".
func UnconfirmedCode(dir string) string { return report.UnconfirmedCode(dir) }

// ConfirmHold lets the change with the given code go ahead at the next pass of the connector that
// uses dir. That connector may be running. For an authority of a store, dir is its AuthorityDir.
func ConfirmHold(dir, code string) error { return report.Confirm(dir, code) }

// stateLocation returns the host and the path of a state directory, which distinguish it from a
// copy.
func stateLocation(dir string) (string, error) {
	host, err := os.Hostname()
	if err != nil {
		return "", err
	}

	path, err := filepath.Abs(dir)
	return host + ":" + path, err
}
