package transport

import (
	"log/slog"
	"time"

	"github.com/hashicorp/raft"
)

// RaftTransport is Raft's transport, with requests small enough for a slow link.
type RaftTransport struct{ *raft.NetworkTransport }

// NewRaftTransport returns Raft's transport over a port.
func NewRaftTransport(port raft.StreamLayer, members raft.ServerAddressProvider, log *slog.Logger) RaftTransport {
	return RaftTransport{raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  port,
		MaxPool: 3,
		// No pipeline: after a follower has stalled, Raft's pipeline may never send to it again.
		MaxRPCsInFlight:         1,
		Timeout:                 StepTimeout,
		Logger:                  NewRaftLogger(log),
		MsgpackUseNewTimeFormat: true,
		ServerAddressProvider:   members,
	})}
}

// maxAppendBytes bounds the bytes of the entries in one request, which always has at least one
// entry. Heartbeats use their own connection but share the link.
const maxAppendBytes = 256 << 10

// Raft reads up to 64 entries for each request. If a follower is missing at least minBurstEntries
// entries, they are sent in several exchanges for up to maxBurstDuration. Otherwise the leader
// would read each large entry 64 times, and the follower could fall out of the log.
const (
	minBurstEntries  = 16
	maxBurstDuration = 100 * time.Millisecond
)

// AppendEntries implements raft.Transport. It may shorten req; Raft continues after the last entry
// that remains.
func (t RaftTransport) AppendEntries(
	id raft.ServerID,
	addr raft.ServerAddress,
	req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	return sendInParts(req, func(part *raft.AppendEntriesRequest) (bool, error) {
		err := t.NetworkTransport.AppendEntries(id, addr, part, resp)
		return resp.Success, err
	})
}

// sendInParts sends req in parts until one fails, and shortens req to the entries that it sent.
func sendInParts(
	req *raft.AppendEntriesRequest,
	send func(*raft.AppendEntriesRequest) (accepted bool, err error),
) error {
	part := *req
	sentCount := 0
	start := time.Now()
	for {
		part.Entries = entriesThatFit(req.Entries[sentCount:])
		sentCount += len(part.Entries)
		part.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(sentCount))
		accepted, err := send(&part)
		if err != nil {
			req.Entries = req.Entries[:sentCount]
			return err
		}

		isComplete := sentCount == len(req.Entries)
		isBurstOver := len(req.Entries) < minBurstEntries || time.Since(start) >= maxBurstDuration
		if !accepted || isComplete || isBurstOver {
			req.Entries = req.Entries[:sentCount]
			return nil // Raft handles the response, and sends any remaining entries later
		}

		part.PrevLogEntry = req.Entries[sentCount-1].Index
		part.PrevLogTerm = req.Entries[sentCount-1].Term
	}
}

// entriesThatFit returns the first entries that fit one exchange.
func entriesThatFit(entries []*raft.Log) []*raft.Log {
	size := 0
	for i, e := range entries {
		if size += len(e.Data); size > maxAppendBytes && i > 0 {
			return entries[:i]
		}
	}

	return entries
}
