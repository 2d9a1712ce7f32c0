package replica

import (
	"errors"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/disk"
)

// Exit codes of a node that cannot continue, in the spirit of sysexits.h. docs/operate/runbook.md
// lists them.
const (
	ExitStorage         = 74 // a write or sync failed; the content of the disk is unknown until the node restarts
	ExitDiskFull        = 75 // the disk is full
	ExitDiskHung        = 76 // a write did not return
	ExitCorruptState    = 77 // the state fails verification, or a file of the state or the Raft log is corrupt
	ExitWiped           = 78 // the cluster knows this node with a different data directory
	ExitRemoved         = 79 // the node was removed from its cluster
	ExitDuplicate       = 80 // another process runs under this node's id
	ExitDiverged        = 81 // the node's state diverged from that of the majority
	ExitFileLimit       = 82 // the process or the machine reached its limit of open files; a restart helps
	ExitUpgradeRequired = 83 // the data directory or the cluster needs a newer release
)

// Remedies for disk failures. They are logged when the node stops and printed when it cannot start.
const (
	remedyDiskFull = "free up space on the disk that holds the data directory (as a last resort delete DATADIR/records, the usage records, which no " +
		"verdict needs), or release the reserve with `hutong node compact --free-reserve --config FILE` " +
		"(or rm DATADIR/reserve), then restart the node; no acknowledged write is lost"
	remedyDiskHung = "check the disk and its controller (dmesg, smartctl, iostat -x), move the data directory if necessary, and restart " +
		"the node; no acknowledged write is lost"
	remedyStorage = "check the disk (dmesg, smartctl) and restart the node; if it then reports a corrupt file, replace it with a new node " +
		"that has an empty directory and a new id"
	remedyFileLimit = "the disk is not at fault: restart the node (systemd does so automatically) and raise the open file limit: LimitNOFILE in the " +
		"unit, `ulimit -n` elsewhere, or fs.file-max if the error says \"in system\"; no acknowledged write is lost"
	remedyCorrupt = "check the disk (dmesg, smartctl), wipe this node and join it under a new id (docs/operate/runbook.md, \"Replacing a node after data loss\"); " +
		"nothing is lost while a majority of the nodes have their data"
)

const remedyUpgradeRequired = "install the release that the other nodes run and start the node again; its data is intact (docs/reference/nodes.md)"

// A StopError is the reason why a node stopped permanently or could not start.
type StopError struct {
	Code   int // exit code of the process
	Err    error
	Remedy string // what the operator should do
}

// Error returns the reason and the remedy.
func (e *StopError) Error() string { return e.Err.Error() + "; " + e.Remedy }

// Unwrap returns the reason.
func (e *StopError) Unwrap() error { return e.Err }

// newDiskStopError classifies a disk error.
func newDiskStopError(err error) *StopError {
	switch {
	case disk.IsFull(err):
		return &StopError{ExitDiskFull, err, remedyDiskFull}
	case errors.Is(err, disk.ErrHung):
		return &StopError{ExitDiskHung, err, remedyDiskHung}
	case disk.IsOutOfFiles(err):
		return &StopError{ExitFileLimit, err, remedyFileLimit}
	case disk.IsCorrupt(err):
		return &StopError{ExitCorruptState, err, remedyCorrupt}
	}

	return &StopError{ExitStorage, err, remedyStorage}
}

// WithRemedy wraps err in a StopError if it reports a full disk, a corrupt file, too many open
// files or newer data. Other errors are returned as they are.
func WithRemedy(err error) error {
	if errors.Is(err, state.ErrNeedsNewerRelease) {
		return &StopError{ExitUpgradeRequired, err, remedyUpgradeRequired}
	}

	if err != nil && (disk.IsFull(err) || disk.IsCorrupt(err) || disk.IsOutOfFiles(err)) {
		return newDiskStopError(err)
	}

	return err
}
