package state

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/sm3"
	"github.com/hutong-project/hutong/trust/statuslog"
)

const (
	// MaxProposals bounds the proposals of one authority. A new one evicts the oldest that is no longer open.
	MaxProposals = 256
	// pendingLife is how many seconds a proposal waits for a decision.
	pendingLife = 7 * 24 * 3600
	// approvedLife is how many seconds an approved proposal may be appended. Its idempotency key lives longer, so it is appended once.
	approvedLife = keysKept / 2
)

// Refusals of proposals.
const (
	Conflict    trust.RefusalCode = "conflict"     // another officer acted first
	SameOfficer trust.RefusalCode = "same-officer" // the proposer tried to approve
)

// A Stage is the state of a proposal.
type Stage string

// The stages. Pending leads to rejected, or through approved to recorded. Expired is never stored.
const (
	StagePending  Stage = "pending"
	StageApproved Stage = "approved"
	StageRecorded Stage = "recorded"
	StageRejected Stage = "rejected"
	StageExpired  Stage = "expired"
)

// A Proposal is a set of status events that needs a second officer's approval. Other provinces never see it.
type Proposal struct {
	_        struct{}     `cbor:",toarray"`
	ID       trust.Digest // covers the events, so a decision cannot apply to others
	Stage    Stage
	Proposer string
	Proposed trust.Time
	Decider  string // empty while pending
	Decided  trust.Time
	Count    uint32          // events
	First    statuslog.Event // the others are stored apart, until the proposal is recorded or rejected
	Position uint64          // in the status log, once recorded
}

// StageAt returns the stage at a time.
func (p *Proposal) StageAt(now trust.Time) Stage {
	if p.Stage == StagePending && now > p.Proposed+pendingLife || p.Stage == StageApproved && now > p.Decided+approvedLife {
		return StageExpired
	}
	return p.Stage
}

func (p *Proposal) open(now trust.Time) bool {
	stage := p.StageAt(now)
	return stage == StagePending || stage == StageApproved
}

// OpenProposal stores a pending proposal. Repeating it has no effect, unless the proposal was rejected or has expired.
type OpenProposal struct {
	_         struct{} `cbor:",toarray"`
	Now       trust.Time
	Authority string
	Officer   string
	Key       string // idempotency key
	Events    []statuslog.Event
}

// ID returns the ID of the proposal.
func (c *OpenProposal) ID() trust.Digest {
	text := canon(nil).text(c.Authority).text(c.Key)
	for i := range c.Events {
		text = text.event(&c.Events[i])
	}
	return sm3.Sum(text)
}

// DecideProposal moves a proposal to another stage. The first decision wins, and repeating it has no effect.
type DecideProposal struct {
	_         struct{} `cbor:",toarray"`
	Now       trust.Time
	Authority string
	Officer   string
	ID        trust.Digest
	Stage     Stage
	Position  uint64 // with StageRecorded
}

func openProposal(_ *Machine, b *store.Batch, c *OpenProposal) error {
	if n := len(c.Events); n < 1 || n > statuslog.MaxEvents || c.Officer == "" {
		return trust.Refuse(trust.Malformed, "a proposal needs an officer and 1 to %d events", statuslog.MaxEvents)
	}
	all, err := Proposals(b, c.Authority)
	if err != nil {
		return err
	}
	next := Proposal{ID: c.ID(), Stage: StagePending, Proposer: c.Officer, Proposed: c.Now, Count: uint32(len(c.Events)), First: c.Events[0]}
	same := slices.IndexFunc(all, func(p Proposal) bool { return p.ID == next.ID })
	if same >= 0 && (all[same].open(c.Now) || all[same].Stage == StageRecorded) {
		return nil
	}
	rival := func(p Proposal) bool { return p.open(c.Now) && p.Count == 1 && p.First.Subject == next.First.Subject }
	if next.Count == 1 && slices.ContainsFunc(all, rival) {
		return trust.Refuse(Conflict, "another proposal about this credential is open")
	}
	authority := sm3.Sum([]byte(c.Authority))
	if same < 0 && len(all) >= MaxProposals {
		oldest := slices.IndexFunc(all, func(p Proposal) bool { return !p.open(c.Now) })
		if oldest < 0 {
			return trust.Refuse(trust.TooLarge, "%d proposals are open; decide some first", len(all))
		}
		b.Delete(store.ProposalKey(authority, all[oldest].ID))
		b.Delete(store.ProposedKey(all[oldest].ID))
	}
	b.Set(store.ProposalKey(authority, next.ID), encode(next))
	b.Set(store.ProposedKey(next.ID), encode(c.Events))
	return nil
}

func decideProposal(_ *Machine, b *store.Batch, c *DecideProposal) error {
	var p Proposal
	key := store.ProposalKey(sm3.Sum([]byte(c.Authority)), c.ID)
	if found, err := loadOptional(b, key, &p); err != nil {
		return err
	} else if !found {
		return trust.Refuse(Conflict, "the proposal does not exist")
	}
	switch from, to := p.StageAt(c.Now), c.Stage; {
	case from == to, from == StageRecorded && to == StageApproved:
		return nil
	case from == StagePending && to == StageApproved && (c.Officer == p.Proposer || c.Officer == ""):
		return trust.Refuse(SameOfficer, "an officer other than the proposer must approve")
	case from == StagePending && (to == StageApproved || to == StageRejected):
		p.Decider, p.Decided = c.Officer, c.Now
	case p.Stage == StageApproved && to == StageRecorded:
		p.Position = c.Position
	default:
		return trust.Refuse(Conflict, "the proposal is %s", from)
	}
	if p.Stage = c.Stage; p.Stage != StageApproved {
		b.Delete(store.ProposedKey(p.ID))
	}
	b.Set(key, encode(p))
	return nil
}

// Proposals returns an authority's proposals, the oldest first.
func Proposals(r store.Reader, authority string) ([]Proposal, error) {
	lower, upper := store.Proposals(sm3.Sum([]byte(authority)))
	all, err := loadAll[Proposal](r, lower, upper)
	slices.SortStableFunc(all, func(a, b Proposal) int { return cmp.Compare(a.Proposed, b.Proposed) })
	return all, err
}

// ProposalOf returns an authority's proposal, or nil. The events are nil once it is recorded or rejected.
func ProposalOf(r store.Reader, authority string, id trust.Digest) (p *Proposal, events []statuslog.Event, err error) {
	p = new(Proposal)
	if found, err := loadOptional(r, store.ProposalKey(sm3.Sum([]byte(authority)), id), p); err != nil || !found {
		return nil, nil, err
	}
	_, err = loadOptional(r, store.ProposedKey(id), &events)
	return p, events, err
}
