package objections

import (
	"slices"
	"sync"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// A pendingCache saves reading all objections for each officer whose page is open.
type pendingCache struct {
	mu         sync.Mutex // held while the cache is filled, so that concurrent callers fill it only once
	writeCount uint64
	minute     trust.Time // a new holiday calendar moves deadlines without a write
	byIssuer   map[string]pendingObjections
}

type pendingObjections struct {
	deadlines  []trust.Time
	decryptErr error
}

// Pending counts the objections that a local authority must decide, according to this node's data.
// It fails if one of the authority's open objections is unreadable.
func (s *Service) Pending(issuer string) (count int, earliestDeadline trust.Time, err error) {
	s.pending.mu.Lock()
	defer s.pending.mu.Unlock()

	if err := s.cfg.RaftState.ReadStore(s.refreshPending); err != nil {
		return 0, 0, err
	}

	pending := s.pending.byIssuer[issuer]
	if pending.decryptErr != nil {
		return 0, 0, pending.decryptErr
	}

	if len(pending.deadlines) == 0 {
		return 0, 0, nil
	}

	return len(pending.deadlines), slices.Min(pending.deadlines), nil
}

func (s *Service) refreshPending(db store.Reader) error {
	writeCount, err := state.ObjectionWriteCount(db)
	if err != nil {
		return err
	}

	minute := s.cfg.Now() / 60
	if writeCount == s.pending.writeCount && minute == s.pending.minute {
		return nil
	}

	byIssuer := map[string]pendingObjections{}
	err = state.EachObjection(db, func(o state.Objection) error {
		r, err := decodeRecord(o)
		if err != nil {
			return err
		}

		if !r.Active || r.Home != s.cfg.LocalProvince {
			return nil
		}

		pending := byIssuer[r.Issuer]
		if err := s.storage.decrypt(r); err != nil {
			pending.decryptErr = err
		} else if isOpen(r.state()) && r.state() != api.ObjectionSending {
			pending.deadlines = append(pending.deadlines, s.deadline(r))
		}

		byIssuer[r.Issuer] = pending
		return nil
	})
	if err != nil {
		return err
	}

	s.pending.writeCount = writeCount
	s.pending.minute = minute
	s.pending.byIssuer = byIssuer
	return nil
}
