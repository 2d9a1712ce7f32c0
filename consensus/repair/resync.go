package repair

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

const (
	callStateChunk      = "state"     // the next chunk of the called node's state
	stateChunkBytes     = 512 << 10   // bytes per call; a shorter chunk is the last
	transferIdleTimeout = time.Minute // how long an unfinished transfer is kept
)

type stateRequest struct {
	_      struct{} `cbor:",toarray"`
	Offset uint64   // 0 starts a new transfer
}

type stateResponse struct {
	_     struct{} `cbor:",toarray"`
	Piece []byte
}

// ResyncResult is the result of Resync.
type ResyncResult struct {
	Node  string `json:"node"`
	From  string `json:"from"`  // the source of the state; empty if the node already agreed with the majority
	Entry uint64 `json:"entry"` // the applied index
}

// Resync replaces the state of a stopped node with that of the member sourceID or, if sourceID is
// empty, with that of a majority of the voters. The node keeps its Raft log, term and vote. The new
// state is swapped in once it is complete. The error wraps ErrResyncRefused for a rejection. If
// progress is not nil, it is called with the number of bytes received and their total.
func Resync(
	ctx context.Context,
	cfg replica.Config,
	sourceID string,
	progress func(done, total uint64),
) (ResyncResult, error) {
	result := ResyncResult{Node: cfg.NodeID, From: sourceID}
	if err := cfg.CheckAndSetDefaults(); err != nil {
		return result, err
	}

	err := withReplica(cfg, func(rep *replica.Replica, dir *datadir.Dir) error {
		rep.Supervisor().Drain(cfg.Timeout()) // the node must not serve the others
		meta, err := replica.ReadSnapshotMeta(rep.Store())
		if err != nil {
			return err
		}

		servers, err := new(Inspection).load(rep.Log(), meta)
		if err != nil {
			return err
		}

		defer ServeState(rep, cfg.Logger)() // a port sends only the kinds of calls that are registered

		peers := members.OpenNetwork(rep, members.NetworkConfig{Config: cfg, DataDir: dir, OfflineServers: servers})
		if _, err := peers.Listen(); err != nil {
			return err
		}

		defer peers.Disconnect()

		if sourceID == "" {
			result.From, err = findMajorityMember(ctx, rep.DivergenceDetector(), cfg.NodeID, replica.Voters(servers))
			if err != nil {
				return err
			}
		} else if sourceID == cfg.NodeID || !slices.Contains(replica.ServerIDs(peers.Servers()), sourceID) {
			return fmt.Errorf("%w: %.100q is not one of the other nodes in the cluster", ErrResyncRefused, sourceID)
		}

		if result.From != "" {
			if err := fetchState(ctx, rep, result.From, progress); err != nil {
				return fmt.Errorf("copying the state of %s: %w", result.From, err)
			}
		}

		if err := recordClusterVersion(cfg, dir, rep.Store()); err != nil {
			return err
		}

		if result.Entry, _, err = rep.Store().LastApplied(); err != nil {
			return err
		}

		return dir.UpdateIdentity(func(id *datadir.Identity) { id.Diverged = "" })
	})

	return result, err
}

// findMajorityMember returns a member of the majority, or "" if this node agrees with the majority.
// Members that are far ahead no longer have a digest of this node's last entry. In that case the
// latest entry that they have in common decides.
func findMajorityMember(
	ctx context.Context,
	detector *replica.DivergenceDetector,
	selfID string,
	voters []string,
) (string, error) {
	localDigest, err := detector.DigestAt(replica.LatestIndex)
	if err != nil {
		return "", err
	}

	var digestsByID map[string]state.EntryDigest
	for _, commonIndex := range []uint64{localDigest.Index, replica.LatestIndex} {
		digestsByID = detector.PollDigests(ctx, voters, state.EntryDigest{Index: commonIndex})
		for _, r := range digestsByID {
			commonIndex = min(commonIndex, r.Index)
		}

		if localDigest, err = detector.DigestAt(commonIndex); err != nil {
			return "", err
		}

		votersByDigest := map[state.EntryDigest][]string{}
		for id, r := range detector.PollDigests(ctx, voters, state.EntryDigest{Index: commonIndex}) {
			votersByDigest[r] = append(votersByDigest[r], id)
		}

		if slices.Contains(voters, selfID) {
			votersByDigest[localDigest] = append(votersByDigest[localDigest], selfID)
		}

		if len(votersByDigest[localDigest]) >= replica.QuorumSize(voters) {
			return "", nil
		}

		for _, ids := range votersByDigest {
			if len(ids) >= replica.QuorumSize(voters) {
				return slices.Min(ids), nil
			}
		}
	}

	return "", fmt.Errorf("%w: %d of %d voters responded, and no majority agrees; use --from to choose the node whose state is correct",
		ErrResyncRefused, len(digestsByID), len(voters))
}

// fetchState replaces the state with that of another member, and raises the log's term to that of
// the state.
func fetchState(ctx context.Context, rep *replica.Replica, sourceID string, progress func(done, total uint64)) error {
	archive := rep.Store().ReceiveArchive()
	for offset, hasMore := uint64(0), true; hasMore; offset += stateChunkBytes {
		resp, err := transport.Invoke[stateResponse](
			ctx,
			rep.Endpoint(),
			sourceID,
			callStateChunk,
			stateRequest{Offset: offset},
		)
		if err != nil {
			archive.Discard()
			return err
		}

		if _, err := archive.Write(resp.Piece); err != nil {
			archive.Discard()
			return err
		}

		if progress != nil {
			progress(archive.Progress())
		}

		hasMore = len(resp.Piece) == stateChunkBytes
	}

	header, err := archive.Finish()
	if err != nil {
		return err
	}

	if err := prepareLogForState(rep.Log(), header); err != nil {
		archive.Discard()
		return err
	}

	if err := rep.Store().Install(archive); err != nil {
		return err
	}

	return rep.CheckLog()
}

// prepareLogForState checks that the log leaves no gap after a fetched state, and raises its term.
func prepareLogForState(log *replica.Log, header store.ArchiveHeader) error {
	firstIndex, err := log.FirstIndex()
	if err != nil {
		return err
	}

	if firstIndex > header.Index+1 {
		return fmt.Errorf("%w: the source node is only at entry %d, but the local Raft log begins at entry %d",
			ErrResyncRefused, header.Index, firstIndex)
	}

	return log.RaiseTerm(header.Term)
}

// ServeState lets a running node send its state to one resyncing member at a time. stop releases an
// unfinished transfer.
func ServeState(rep *replica.Replica, log *slog.Logger) (stop func()) {
	s := &stateSender{store: rep.Store(), supervisor: rep.Supervisor(), log: log}
	transport.Handle(rep.Endpoint().Handlers(), callStateChunk, s.handleStateRequest)
	return s.endTransfer
}

type stateSender struct {
	store      *store.Store
	supervisor *replica.Supervisor
	log        *slog.Logger

	mu         sync.Mutex
	receiverID string
	offset     uint64
	archive    io.ReadCloser // nil if no transfer is in progress
	idleTimer  *time.Timer
}

func (s *stateSender) handleStateRequest(_ context.Context, callerID string, req stateRequest) (stateResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if req.Offset == 0 {
		s.endTransferLocked()
		checkpoint, err := s.store.Checkpoint()
		if err != nil {
			return stateResponse{}, s.supervisor.ExitIfDiskError(err)
		}

		s.log.Info("sending the state to a node that diverged",
			"member", callerID, "applied", checkpoint.Header().Index, "bytes", checkpoint.Header().Size)
		s.receiverID = callerID
		s.offset = 0
		s.archive = checkpoint.Reader()
		s.idleTimer = time.AfterFunc(transferIdleTimeout, s.endTransfer)
	}

	if s.archive == nil || s.receiverID != callerID || s.offset != req.Offset {
		return stateResponse{}, trust.Refuse(trust.Incomplete,
			"no transfer to %s is in progress at offset %d; start again", callerID, req.Offset)
	}

	s.idleTimer.Reset(transferIdleTimeout)
	chunk := make([]byte, stateChunkBytes)
	n, err := io.ReadFull(s.archive, chunk)
	s.offset += uint64(n)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		s.endTransferLocked()
		err = nil
	}

	return stateResponse{Piece: chunk[:n]}, err
}

func (s *stateSender) endTransfer() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endTransferLocked()
}

func (s *stateSender) endTransferLocked() {
	if s.archive != nil {
		s.idleTimer.Stop()
		_ = s.archive.Close()
		s.archive = nil
	}
}
