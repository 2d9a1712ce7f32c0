package replica

import "github.com/hashicorp/raft"

// clampCommitIndex lowers the commit index of a request to the last entry that the request
// confirms, as figure 2 of the Raft paper requires. A follower of hashicorp/raft v1.7.3 bounds it
// by its own last entry instead. After a snapshot, a request without entries could make it apply
// entries that were never committed (see onSnapshotInstalled).
func clampCommitIndex(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	if lastIndex := req.PrevLogEntry + uint64(len(req.Entries)); req.LeaderCommitIndex > lastIndex {
		req.LeaderCommitIndex = lastIndex
	}

	return req
}

// fullTransport includes the optional methods that Raft looks for.
type fullTransport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// A commitClampingTransport applies clampCommitIndex to all requests.
type commitClampingTransport struct{ fullTransport }

// AppendEntries implements raft.Transport.
func (t commitClampingTransport) AppendEntries(
	id raft.ServerID,
	target raft.ServerAddress,
	req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	return t.fullTransport.AppendEntries(id, target, clampCommitIndex(req), resp)
}

// AppendEntriesPipeline implements raft.Transport.
func (t commitClampingTransport) AppendEntriesPipeline(
	id raft.ServerID,
	target raft.ServerAddress,
) (raft.AppendPipeline, error) {
	p, err := t.fullTransport.AppendEntriesPipeline(id, target)
	return commitClampingPipeline{p}, err
}

type commitClampingPipeline struct{ raft.AppendPipeline }

// AppendEntries implements raft.AppendPipeline.
func (p commitClampingPipeline) AppendEntries(
	req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	return p.AppendPipeline.AppendEntries(clampCommitIndex(req), resp)
}
