// Package report owns the files that people read and answer in an authority's folder of the state directory:
// the rows that need attention, the codes of a hold and its confirmation, and the signers that are not enrolled.
// It also logs what a person should do about them.
package report

import (
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
)

// The files in a Folder.
const (
	// File lists the rows with a problem. It contains licence identifiers.
	File = "report.csv"
	// DryRunFile is the report of a dry run. It also has a line without a problem for each event that would be sent.
	DryRunFile = "dry-run.csv"
	// DroppedFile lists the adverse statuses that left the table while they were held. It has lines like those of
	// File, and only grows.
	DroppedFile = "dropped.csv"
	// UnlistedSignersFile collects the certificates of signers that the trust list does not have, for the
	// province's operator. It contains no licence.
	UnlistedSignersFile = "unlisted-signers.pem"

	heldCodesFile     = "held"      // the codes of the change that is held, one per line, the newest last
	confirmedCodeFile = "confirmed" // the code that a person has confirmed
)

// Folders is what the folders of all authorities share. It is safe for concurrent use.
type Folders struct {
	StateDir   string
	SourceName string
	IsDryRun   bool // nothing but DryRunFile and UnlistedSignersFile is then written

	adviceLogged [rules.ProblemUnconfirmed + 1]atomic.Bool // by Problem
}

// Dir returns the directory of the authority with the given code. That of a single authority, whose code is
// empty, is the state directory itself.
func Dir(stateDir, code string) string { return filepath.Join(stateDir, code) }

// ReportPath returns the path of an authority's report.
func (s *Folders) ReportPath(code string) string {
	if s.IsDryRun {
		return filepath.Join(Dir(s.StateDir, code), DryRunFile)
	}

	return filepath.Join(Dir(s.StateDir, code), File)
}

// A Folder is the directory of one authority. Calls that write must not run concurrently.
type Folder struct {
	shared *Folders
	code   string
	dir    string
	log    *slog.Logger
}

// Open creates the folder of an authority if it is missing, and removes what a crash has left in it.
func (s *Folders) Open(code string, log *slog.Logger) (*Folder, error) {
	f := &Folder{shared: s, code: code, dir: Dir(s.StateDir, code), log: log}
	if err := os.MkdirAll(f.dir, 0o700); err != nil {
		return nil, err
	}

	// Skip confirmedCodeFile, which another process may be writing.
	for _, name := range []string{File, DryRunFile, heldCodesFile} {
		atomicfile.RemoveTemporary(filepath.Join(f.dir, name))
	}

	return f, nil
}

// Dir returns the path of the folder.
func (f *Folder) Dir() string { return f.dir }

// ReportPath returns the path of the authority's report.
func (f *Folder) ReportPath() string { return f.shared.ReportPath(f.code) }
