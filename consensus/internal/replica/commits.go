package replica

import "github.com/hashicorp/raft"

// boundCommit lowers the commit index of a request to the last entry that the request confirms, as
// figure 2 of the Raft paper requires. A follower of hashicorp/raft v1.7.3 bounds it by its own
// last entry instead. After a snapshot, a request without entries could make it apply entries that
// were never committed (see snapshotInstalled).
func boundCommit(q *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	if confirmed := q.PrevLogEntry + uint64(len(q.Entries)); q.LeaderCommitIndex > confirmed {
		q.LeaderCommitIndex = confirmed
	}

	return q
}

// fullTransport includes the optional methods that Raft looks for.
type fullTransport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// A boundedTransport applies boundCommit to all requests.
type boundedTransport struct{ fullTransport }

// AppendEntries implements raft.Transport.
func (t boundedTransport) AppendEntries(
	id raft.ServerID,
	to raft.ServerAddress,
	q *raft.AppendEntriesRequest,
	r *raft.AppendEntriesResponse,
) error {
	return t.fullTransport.AppendEntries(id, to, boundCommit(q), r)
}

// AppendEntriesPipeline implements raft.Transport.
func (t boundedTransport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.fullTransport.AppendEntriesPipeline(id, to)
	return boundedPipeline{p}, err
}

type boundedPipeline struct{ raft.AppendPipeline }

// AppendEntries implements raft.AppendPipeline.
func (p boundedPipeline) AppendEntries(
	q *raft.AppendEntriesRequest,
	r *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	return p.AppendPipeline.AppendEntries(boundCommit(q), r)
}
