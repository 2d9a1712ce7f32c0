package transport

import (
	"log/slog"
	"time"

	"github.com/hashicorp/raft"
)

// Traffic is Raft's transport, with requests small enough for a slow link.
type Traffic struct{ *raft.NetworkTransport }

// NewTraffic returns Raft's transport over a port.
func NewTraffic(port raft.StreamLayer, members raft.ServerAddressProvider, log *slog.Logger) Traffic {
	return Traffic{raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  port,
		MaxPool: 3,
		// No pipeline: after a follower has stalled, Raft's pipeline may never send to it again.
		MaxRPCsInFlight:         1,
		Timeout:                 StepTimeout,
		Logger:                  Logger(log),
		MsgpackUseNewTimeFormat: true,
		ServerAddressProvider:   members,
	})}
}

// maxExchange bounds the bytes of the entries in one request, which always has at least one.
// Heartbeats use their own connection but share the link.
const maxExchange = 256 << 10

// Raft reads up to 64 entries for each request. If a follower lacks at least lagEntries, they are
// sent in several exchanges for up to lagBurst. Otherwise the leader would read each large entry 64
// times, and the follower could fall out of the log.
const (
	lagEntries = 16
	lagBurst   = 100 * time.Millisecond
)

// AppendEntries implements raft.Transport. It may shorten q; Raft continues after the last entry
// that remains.
func (t Traffic) AppendEntries(
	id raft.ServerID,
	to raft.ServerAddress,
	q *raft.AppendEntriesRequest,
	a *raft.AppendEntriesResponse,
) error {
	return exchange(q, func(part *raft.AppendEntriesRequest) (bool, error) {
		err := t.NetworkTransport.AppendEntries(id, to, part, a)
		return a.Success, err
	})
}

// exchange sends q in parts until one fails, and shortens q to the entries that it sent.
func exchange(q *raft.AppendEntriesRequest, send func(*raft.AppendEntriesRequest) (accepted bool, err error)) error {
	part := *q
	sent := 0
	start := time.Now()
	for {
		part.Entries = fitting(q.Entries[sent:])
		sent += len(part.Entries)
		part.LeaderCommitIndex = min(q.LeaderCommitIndex, q.PrevLogEntry+uint64(sent))
		accepted, err := send(&part)
		if err != nil ||
			!accepted ||
			sent == len(q.Entries) ||
			len(q.Entries) < lagEntries ||
			time.Since(start) >= lagBurst {
			q.Entries = q.Entries[:sent]
			return err
		}

		part.PrevLogEntry = q.Entries[sent-1].Index
		part.PrevLogTerm = q.Entries[sent-1].Term
	}
}

// fitting returns the first entries that fit one exchange.
func fitting(entries []*raft.Log) []*raft.Log {
	size := 0
	for i, e := range entries {
		if size += len(e.Data); size > maxExchange && i > 0 {
			return entries[:i]
		}
	}

	return entries
}
