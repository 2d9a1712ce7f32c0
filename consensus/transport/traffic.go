package transport

import (
	"log/slog"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/wire"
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
		Timeout:                 wire.StepTimeout,
		Logger:                  Logger(log),
		MsgpackUseNewTimeFormat: true,
		ServerAddressProvider:   members,
	})}
}

// maxExchange bounds the bytes of the entries in one request, which always has at least one. Heartbeats use their own connection but
// share the link.
const maxExchange = 256 << 10

// AppendEntries implements raft.Transport. It may shorten q; Raft continues after the last entry that remains.
func (t Traffic) AppendEntries(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	size := 0
	for i, e := range q.Entries {
		if size += len(e.Data); size > maxExchange && i > 0 {
			q.Entries = q.Entries[:i]
			break
		}
	}
	return t.NetworkTransport.AppendEntries(id, to, q, a)
}
