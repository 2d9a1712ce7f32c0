package httpapi

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// Reader provides read access to the registry.
type Reader interface {
	Reading() *consensus.Reading // a consistent pair of view and status events; the caller closes it
	Changed() <-chan struct{}    // closed at the next change of state
	Leader() (id, address string, self bool)
	CaughtUp() bool                                            // whether this node has caught up with the cluster since it started
	NationalChain(from uint64, maxBytes int) ([][]byte, error) // signed envelopes in ascending order
}

// Consistency waits until Readings are as recent as a request demands.
type Consistency interface {
	// Linearize returns once Readings include every write that any node acknowledged before the call.
	Linearize(ctx context.Context) error
	// WaitApplied returns once Readings include the entry at index.
	WaitApplied(ctx context.Context, index uint64) error
}

// A source gives handlers the state of the registry at the consistency that a request demands.
type source struct {
	Reader
	consistency Consistency
}

// linearizable is the value of the consistency parameter that demands every acknowledged write. The other value is "local".
const linearizable = "linearizable"

// catchUpTimeout limits how long a request waits for the consistency that it demands.
const catchUpTimeout = 5 * time.Second

// checkConsistency validates the consistency parameter: local, linearizable or empty.
func checkConsistency(level string) error {
	if level != "" && level != "local" && level != linearizable {
		return trust.Refuse(trust.Malformed, "consistency: want local or linearizable")
	}
	return nil
}

// parseIndex parses the index parameter. An empty one means 0.
func parseIndex(text string) (uint64, error) {
	index, err := strconv.ParseUint(cmp.Or(text, "0"), 10, 53)
	if err != nil {
		return 0, trust.Refuse(trust.Malformed, "index: want the index of a receipt")
	}
	return index, nil
}

// await returns once Readings meet the consistency level and include the entry at index. Until the node has caught up after its start,
// every request consults the leader, because the local state may lack a revocation. Errors (no leader, too far behind) become 503.
// await may take seconds, so callers must not occupy a slot for files or a core.
func (s source) await(ctx context.Context, level string, index uint64) error {
	askLeader := level == linearizable || !s.CaughtUp()
	if !askLeader && index == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if askLeader {
		if err := s.consistency.Linearize(ctx); err != nil {
			return err
		}
	}
	return s.consistency.WaitApplied(ctx, index)
}

// readingAt calls await and returns a Reading, which the caller must close.
func (s source) readingAt(ctx context.Context, level string, index uint64) (*consensus.Reading, error) {
	if err := s.await(ctx, level, index); err != nil {
		return nil, err
	}
	return s.Reading(), nil
}

// An ownLog is the status log of this node's province with the Reading that it belongs to.
type ownLog struct {
	registry.Log
	View *registry.View

	reading *consensus.Reading
}

func (l *ownLog) close() { _ = l.reading.Close() }

// ownLogAt calls await and opens the own log for one request. The caller must close it.
func (s source) ownLogAt(ctx context.Context, level string, index uint64, now trust.Time) (*ownLog, error) {
	reading, err := s.readingAt(ctx, level, index)
	if err != nil {
		return nil, err
	}
	log, err := reading.Log(ctx, reading.View.Own, now)
	if err != nil {
		_ = reading.Close()
		return nil, err
	}
	return &ownLog{Log: log, View: reading.View, reading: reading}, nil
}

// view returns the current View. A View is immutable and outlives its Reading.
func (s source) view() *registry.View {
	reading := s.Reading()
	defer reading.Close()
	return reading.View
}
