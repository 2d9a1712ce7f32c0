package state

import "errors"

// Errors for requests that could not be decided. A refusal (trust.Refusal, BatchNumberError) is a
// decision.
var (
	// ErrNoLeader is returned when the cluster has no leader that this node can reach. Nothing was
	// changed.
	ErrNoLeader = errors.New("the cluster has no leader")
	// ErrUnknownOutcome is returned when the leader was lost or the caller timed out after a write
	// was submitted. The write may still take effect.
	ErrUnknownOutcome = errors.New("the outcome of the write is unknown")
	// ErrBusy is returned when too many writes are in flight, or the state changed during every
	// attempt. Nothing was changed.
	ErrBusy = errors.New("the cluster is busy")
	// ErrCountInProgress is returned when a log is not yet completely counted under a new trust
	// list. Nothing was changed, and repeating the request continues the count.
	ErrCountInProgress = errors.New("the status log is still being counted under the new trust list")
	// ErrClosed is returned after the registry was closed.
	ErrClosed = errors.New("the registry is closed")
	// ErrStopped is returned when the node has stopped itself.
	ErrStopped = errors.New("the node has stopped")
)
