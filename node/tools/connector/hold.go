package connector

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// Files in the state directory.
const (
	heldCodesFile     = "held"      // the codes of the change that is held, one per line, the newest last
	confirmedCodeFile = "confirmed" // the code that a person has confirmed
)

// A Hold is something that waits for a person's confirmation: a mass change, unless one of the
// fields after Contained is set.
type Hold struct {
	Code string `json:"code"` // for ConfirmHold
	Rows int    `json:"rows"` // the current number of rows in the source
	ChangeCounts

	// Contained is set if only the changed licences wait. During any other hold, the log may leave a
	// licence wrongly valid, so no issuer heartbeat is sent.
	Contained bool `json:"contained,omitzero"`

	// Replaces is set if another state directory has used the source's name. The first load then
	// sends nothing.
	Replaces bool `json:"replaces,omitzero"`
	// TakenOver is set, with Replaces, if that directory has replaced this one. Nothing is sent.
	TakenOver bool `json:"takenOver,omitzero"`
	// AddsSource is set if the source's name is new and the authority has other sources. The first load
	// then sends nothing, because the name may be mistyped, and a source's first heartbeat makes all
	// verdicts about earlier times indeterminate for good.
	AddsSource bool `json:"addsSource,omitzero"`
	// WithoutRow counts the valid files and licences in the log for which a new state directory has
	// found no row. They become indeterminate after the confirmation. Unless Replaces is set too, they
	// hold back only the heartbeats.
	WithoutRow int `json:"withoutRow,omitzero"`

	hasTooManyMarks bool // the table as a whole has no room for the hold marks of this change
}

// stopsHeartbeat reports whether h, which may be nil, withholds the issuer heartbeat.
func (h *Hold) stopsHeartbeat() bool { return h != nil && !h.Contained }

// mayEndWithRepair reports whether h, which may be nil, is likely to end when the table is loaded again.
func (h *Hold) mayEndWithRepair() bool {
	return h.stopsHeartbeat() && h.WithoutRow == 0
}

// confirmationCode returns the code that confirms a change in this state directory.
func (t *tenant) confirmationCode(description string) string {
	sum := sm3.Sum([]byte(t.store.Salt), []byte(description))
	return fmt.Sprintf("%x", sum[:5])
}

// recordHold logs the hold and records its code so that ConfirmHold accepts it. Earlier codes stay
// valid: each covers only the rows that were held when it was shown.
func (t *tenant) recordHold(hold *Hold) error {
	path := filepath.Join(t.dir, heldCodesFile)
	codes, err := readConfirmationCodes(path)
	if err != nil {
		return err
	}

	if t.cfg.DryRun || slices.Contains(codes, hold.Code) {
		return nil
	}

	switch {
	case hold.TakenOver:
		t.log.Error("another connector has taken over the source, so this connector sends nothing; stop this connector, or confirm that it should take the source back",
			"code", hold.Code, "source", t.cfg.SourceName)
	case hold.Replaces:
		t.log.Warn("the authority already has a source with this name; specify a different name with --source, or confirm that this source is a replacement",
			"code", hold.Code, "source", t.cfg.SourceName, "withoutRow", hold.WithoutRow)
	case hold.AddsSource:
		t.log.Warn("adding a source permanently makes the authority's verdicts about earlier times indeterminate; correct --source, or confirm that this is an additional table",
			"code", hold.Code, "source", t.cfg.SourceName)
	case hold.WithoutRow > 0:
		t.log.Warn("some valid files or licences have no row, and become indeterminate once a person confirms it; no issuer heartbeat is sent until then; if they are in another table, name this one with --source, and if officers manage the files manually, run `hutong issuer affirm --unlisted` for those that are still in force, but never for cancelled or replaced files",
			"code", hold.Code, "withoutRow", hold.WithoutRow)
	case hold.Contained:
		t.log.Warn("a mass change is held until a person confirms it", "code", hold.Code, "rows", hold.Rows,
			"adverse", hold.Adverse, "lifted", hold.Lifted, "flawed", hold.Flawed)
	default:
		t.log.Warn("the table looks incomplete or corrupt; no issuer heartbeat is sent until a person repairs it or confirms the mass change",
			"code", hold.Code, "rows", hold.Rows,
			"adverse", hold.Adverse, "lifted", hold.Lifted, "missing", hold.Missing, "flawed", hold.Flawed)
	}

	codes = append(codes[max(0, len(codes)-maxHeldCodes):], hold.Code)
	return atomicfile.Write(path, func(f *os.File) error {
		_, err := f.WriteString(strings.Join(codes, "\n") + "\n")
		return err
	})
}

const maxHeldCodes = 10_000

// refreshConfirmedCode reads the code that a person has confirmed.
func (t *tenant) refreshConfirmedCode() error {
	codes, err := readConfirmationCodes(filepath.Join(t.dir, confirmedCodeFile))
	if code := strings.Join(codes, ""); code != t.confirmedCode {
		t.confirmedCode = code
		t.needsReconcile = true
	}

	return err
}

// hasNewConfirmation reports whether a person has confirmed a code since refreshConfirmedCode last ran.
func (t *tenant) hasNewConfirmation() bool {
	if t.outcome.Hold == nil || !t.canPoll() || t.hasDroppedOut {
		return false
	}

	codes, _ := readConfirmationCodes(filepath.Join(t.dir, confirmedCodeFile)) // refreshConfirmedCode reports it
	return strings.Join(codes, "") != t.confirmedCode
}

// clearHold deletes the held and confirmed codes.
func (t *tenant) clearHold() error {
	if t.cfg.DryRun {
		return nil
	}

	return errors.Join(
		os.RemoveAll(filepath.Join(t.dir, heldCodesFile)),
		os.RemoveAll(filepath.Join(t.dir, confirmedCodeFile)),
	)
}

func readConfirmationCodes(path string) ([]string, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	return strings.Fields(string(text)), err
}

// HasHold reports whether the connector that uses dir is holding a change with the given code.
func HasHold(dir, code string) bool {
	codes, _ := readConfirmationCodes(filepath.Join(dir, heldCodesFile))
	return slices.Contains(codes, code)
}

// UnconfirmedCode returns the code for which the connector that uses dir is waiting, or "".
func UnconfirmedCode(dir string) string {
	codes, _ := readConfirmationCodes(filepath.Join(dir, heldCodesFile))
	confirmedCodes, _ := readConfirmationCodes(filepath.Join(dir, confirmedCodeFile))
	if len(codes) == 0 || slices.Contains(confirmedCodes, codes[len(codes)-1]) {
		return ""
	}

	return codes[len(codes)-1]
}

// ConfirmHold lets the change with the given code go ahead at the next pass of the connector that
// uses dir. That connector may be running. For an authority of a store, dir is its AuthorityDir.
func ConfirmHold(dir, code string) error {
	codes, err := readConfirmationCodes(filepath.Join(dir, heldCodesFile))
	if err != nil {
		return err
	}

	if !slices.Contains(codes, code) {
		return fmt.Errorf("no change with the code %.40q is held in %s", code, dir)
	}

	if err := checkStateVersion(dir, singleStateVersion); err != nil && !IsStoreStateDir(filepath.Join(dir, "..")) {
		return err
	}

	return atomicfile.Write(filepath.Join(dir, confirmedCodeFile), func(f *os.File) error {
		_, err := f.WriteString(code + "\n")
		return errors.Join(err, f.Chmod(0o644)) // the connector may run as another user
	})
}

func (t *tenant) massChangeConfirmationCode(pass uint64) string {
	return fmt.Sprint(pass, "-", t.confirmationCode(strconv.FormatUint(pass, 10)))
}

// passOfCode returns the pass up to which a confirmation code covers rows, or 0 if it covers none.
func passOfCode(code string) uint64 {
	passText, _, hasPass := strings.Cut(code, "-")
	if !hasPass {
		return 0
	}

	pass, _ := strconv.ParseUint(passText, 10, 64) // zero after an error
	return pass
}

// applyConfirmation clears the rows that a person has confirmed.
//
// A confirmation code covers the rows up to a pass, not a digest of the change. A table that changes
// all day would invalidate a digest before anybody had read the report. A row that changes gets a
// later pass, so the rows up to a pass are among those that the person saw.
func (t *tenant) applyConfirmation(rowCount int) error {
	s := t.store
	pass := passOfCode(t.confirmedCode)
	if t.confirmedCode != t.massChangeConfirmationCode(pass) || pass <= s.Cleared {
		return nil
	}

	if pass > s.Checked { // otherwise the person has not seen the table's present size
		s.Rows = rowCount
	}

	s.Cleared = pass
	clear(s.Used[:])
	if budget := t.connector.tableBudget; budget != nil {
		return budget.reset()
	}

	return nil
}
