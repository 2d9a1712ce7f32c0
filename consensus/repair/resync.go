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
	callState  = "state"     // the next piece of the called node's state
	statePiece = 512 << 10   // bytes per call; a shorter piece is the last
	stateIdle  = time.Minute // how long an unfinished transfer is kept
)

type stateRequest struct {
	_      struct{} `cbor:",toarray"`
	Offset uint64   // 0 starts a new transfer
}

type stateResponse struct {
	_     struct{} `cbor:",toarray"`
	Piece []byte
}

// Resynced is the result of Resync.
type Resynced struct {
	Node  string `json:"node"`
	From  string `json:"from"`  // the source of the state; empty if the node already agreed with the majority
	Entry uint64 `json:"entry"` // the applied index
}

// Resync replaces the state of a stopped node by that of the member from or, if from is empty, of a
// majority of the voters. The node keeps its Raft log, term and vote. The new state is swapped in
// when it is complete. The error wraps ErrResync for a rejection. progress, if not nil, is called
// with numbers of bytes.
func Resync(ctx context.Context, cfg replica.Config, from string, progress func(done, total uint64)) (Resynced, error) {
	done := Resynced{Node: cfg.NodeID, From: from}
	if err := cfg.CheckAndSetDefaults(); err != nil {
		return done, err
	}

	err := withReplica(cfg, func(core *replica.Replica, dir *datadir.Dir) error {
		core.Supervisor().Drain(cfg.Timeout()) // the node must not serve the others
		at, err := replica.ReadSnapshotMeta(core.Store())
		if err != nil {
			return err
		}

		servers, err := new(Inspection).read(core.Log(), at)
		if err != nil {
			return err
		}

		defer ServeState(core, cfg.Logger)() // a port sends only the kinds of calls that are registered

		network := members.OpenPeers(core, members.PeersConfig{Config: cfg, DataDir: dir, OfflineServers: servers})
		if _, err := network.Listen(); err != nil {
			return err
		}

		defer network.Disconnect()

		if from == "" {
			if done.From, err = findMajority(ctx, core.Agreement(), cfg.NodeID, replica.Voters(servers)); err != nil {
				return err
			}
		} else if from == cfg.NodeID || !slices.Contains(replica.ServerIDs(network.Servers()), from) {
			return fmt.Errorf("%w: %.100q is not another node of its cluster", ErrResync, from)
		}

		if done.From != "" {
			if err := fetchState(ctx, core, done.From, progress); err != nil {
				return fmt.Errorf("copying the state of %s: %w", done.From, err)
			}
		}

		if err := markVersion(cfg, dir, core.Store()); err != nil {
			return err
		}

		if done.Entry, _, err = core.Store().Applied(); err != nil {
			return err
		}

		return dir.UpdateIdentity(func(id *datadir.Identity) { id.Diverged = "" })
	})

	return done, err
}

// findMajority returns a member of the majority, or "" if this node agrees with it. Members that
// are far ahead no longer have a digest of this node's last entry. The latest entry that they have
// in common decides then.
func findMajority(ctx context.Context, a *replica.Agreement, self string, voters []string) (string, error) {
	own, err := a.DigestAt(replica.LatestIndex)
	if err != nil {
		return "", err
	}

	var responses map[string]state.Decided
	for _, common := range []uint64{own.Index, replica.LatestIndex} {
		responses = a.PollDigests(ctx, voters, state.Decided{Index: common})
		for _, r := range responses {
			common = min(common, r.Index)
		}

		if own, err = a.DigestAt(common); err != nil {
			return "", err
		}

		sides := map[state.Decided][]string{}
		for id, r := range a.PollDigests(ctx, voters, state.Decided{Index: common}) {
			sides[r] = append(sides[r], id)
		}

		if slices.Contains(voters, self) {
			sides[own] = append(sides[own], self)
		}

		if len(sides[own]) >= replica.Majority(voters) {
			return "", nil
		}

		for _, ids := range sides {
			if len(ids) >= replica.Majority(voters) {
				return slices.Min(ids), nil
			}
		}
	}

	return "", fmt.Errorf(
		"%w: %d of %d voters respond, and no majority agrees; choose the node whose state is right with --from",
		ErrResync, len(responses), len(voters),
	)
}

// fetchState replaces the state by that of another member, and raises the log's term to that of the
// state.
func fetchState(ctx context.Context, core *replica.Replica, from string, progress func(done, total uint64)) error {
	in := core.Store().Receive()
	for offset, more := uint64(0), true; more; offset += statePiece {
		r, err := transport.Ask[stateResponse](ctx, core.Endpoint(), from, callState, stateRequest{Offset: offset})
		if err == nil {
			_, err = in.Write(r.Piece)
		}

		if err != nil {
			in.Drop()
			return err
		}

		if progress != nil {
			progress(in.Progress())
		}

		more = len(r.Piece) == statePiece
	}

	h, err := in.Finish()
	if err != nil {
		return err
	}

	first, err := core.Log().FirstIndex()
	if err == nil && first > h.Index+1 {
		err = fmt.Errorf("%w: that node is at entry %d, and the local Raft log begins with %d",
			ErrResync, h.Index, first)
	}

	if err == nil {
		err = core.Log().RaiseTerm(h.Term)
	}

	if err != nil {
		in.Drop()
		return err
	}

	if err := core.Store().Install(in); err != nil {
		return err
	}

	return core.CheckLog()
}

// ServeState lets a running node send its state to one resyncing member at a time. stop releases an
// unfinished transfer.
func ServeState(core *replica.Replica, log *slog.Logger) (stop func()) {
	s := &stateSender{store: core.Store(), supervisor: core.Supervisor(), log: log}
	transport.Handle(core.Endpoint().Table(), callState, s.serve)
	return s.release
}

type stateSender struct {
	store      *store.Store
	supervisor *replica.Supervisor
	log        *slog.Logger

	mu      sync.Mutex
	to      string
	offset  uint64
	archive io.ReadCloser // nil: no transfer
	idle    *time.Timer
}

func (s *stateSender) serve(_ context.Context, from string, q stateRequest) (stateResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if q.Offset == 0 {
		s.releaseLocked()
		c, err := s.store.Checkpoint()
		if err != nil {
			return stateResponse{}, s.supervisor.ExitIfDiskError(err)
		}

		s.log.Info("sending the state to a node that diverged",
			"member", from, "applied", c.Header().Index, "bytes", c.Header().Size)
		s.to = from
		s.offset = 0
		s.archive = c.Reader()
		s.idle = time.AfterFunc(stateIdle, s.release)
	}

	if s.archive == nil || s.to != from || s.offset != q.Offset {
		return stateResponse{}, trust.Refuse(trust.Incomplete, "no transfer to %s is at byte %d; start again",
			from, q.Offset)
	}

	s.idle.Reset(stateIdle)
	piece := make([]byte, statePiece)
	n, err := io.ReadFull(s.archive, piece)
	s.offset += uint64(n)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		s.releaseLocked()
		err = nil
	}

	return stateResponse{Piece: piece[:n]}, err
}

func (s *stateSender) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.releaseLocked()
}

func (s *stateSender) releaseLocked() {
	if s.archive != nil {
		s.idle.Stop()
		_ = s.archive.Close()
		s.archive = nil
	}
}
