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

// Reader is the registry as the interface reads it.
type Reader interface {
	Reading() *consensus.Reading // a consistent pair of view and status events; the caller closes it
	Leader() (id, address string, self bool)
	CaughtUp() bool                                            // whether this node has held all that its cluster had agreed on, since it started
	NationalChain(from uint64, maxBytes int) ([][]byte, error) // envelopes as carried, in ascending order
}

// Consistency makes readings as new as a question wishes.
type Consistency interface {
	// Linearize returns when readings hold everything that any node had acknowledged before the call.
	Linearize(ctx context.Context) error
	// WaitApplied returns when readings hold the entry at index.
	WaitApplied(ctx context.Context, index uint64) error
}

// A source gives handlers the state of the registry at the consistency that a request demands.
type source struct {
	Reader
	consistency Consistency
}

// linearizable is the value of the consistency parameter that demands every acknowledged write. The other value is "local".
const linearizable = "linearizable"

// catchUpWithin bounds how long a question waits for its wish.
const catchUpWithin = 5 * time.Second

// readWish reads the parameters consistency (local or linearizable) and index; empty ones are absent.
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

// await returns when readings are as new as wished. A node that has not caught up since its start asks the leader for every question:
// its state may be older than what it answered before, and lack a revocation of meanwhile. The error is that of a cluster that cannot be asked, or of a node that
// is too far behind: both are a 503. It may take seconds, so nobody who holds what others wait for calls it.
func (s source) await(ctx context.Context, level string, index uint64) error {
	askLeader := level == linearizable || !s.CaughtUp()
	if !askLeader && index == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpWithin)
	defer cancel()
	if askLeader {
		if err := s.consistency.Linearize(ctx); err != nil {
			return err
		}
	}
	return s.consistency.WaitApplied(ctx, index)
}

// reading returns one that is as new as wished, or await's error.
func (s source) readingAt(ctx context.Context, level string, index uint64) (*consensus.Reading, error) {
	if err := s.await(ctx, level, index); err != nil {
		return nil, err
	}
	return s.Reading(), nil
}

// view returns the current View. A View is immutable and outlives its Reading.
func (s source) view() *registry.View {
	reading := s.Reading()
	defer reading.Close()
	return reading.View
}
