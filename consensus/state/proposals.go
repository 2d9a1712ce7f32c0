package state

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	// MaxProposals bounds the proposals of one authority. A new proposal evicts the oldest that is
	// no longer open.
	MaxProposals = 256
	// pendingProposalLifetime is how many seconds a proposal waits for a decision.
	pendingProposalLifetime = 7 * 24 * 3600
	// approvedProposalLifetime is the number of seconds during which an approved proposal may be
	// appended. Its idempotency key lives longer, so the proposal is appended only once.
	approvedProposalLifetime = idempotencyKeyLifetime / 2
)

// Refusals of proposals.
const (
	Conflict    trust.RefusalCode = "conflict"     // another officer acted first
	SameOfficer trust.RefusalCode = "same-officer" // the proposer or a program tried to approve
)

// A ProposalStatus is the state of a proposal.
type ProposalStatus string

// The statuses of a proposal. A pending proposal is either rejected or approved, and an approved
// proposal becomes recorded or outdated. Only a recovery stores the status expired.
const (
	ProposalPending  ProposalStatus = "pending"
	ProposalApproved ProposalStatus = "approved"
	ProposalRecorded ProposalStatus = "recorded"
	ProposalRejected ProposalStatus = "rejected"
	ProposalOutdated ProposalStatus = "outdated" // one of its subjects changed while it waited
	ProposalExpired  ProposalStatus = "expired"
)

// An Officer is the owner of a token, a certificate or an account.
type Officer struct {
	_             struct{} `cbor:",toarray"`
	Name          string
	PersonDigests []trust.Digest // two officers who share a digest are the same person
	IsMachine     bool           // a program: it cannot approve, and its open proposals cap the issuer heartbeat
}

// Is reports whether o and other are the same person.
func (o Officer) Is(other Officer) bool {
	return o.Name == other.Name ||
		slices.ContainsFunc(
			o.PersonDigests,
			func(d trust.Digest) bool { return slices.Contains(other.PersonDigests, d) },
		)
}

// mayApprove reports whether o is a named person other than the proposer.
func (o Officer) mayApprove(p *Proposal) bool {
	return o.Name != "" && !o.IsMachine && !o.Is(p.Proposer)
}

// A Proposal is a set of status events that needs a second officer's approval. Other provinces
// never see it.
type Proposal struct {
	_             struct{}     `cbor:",toarray"`
	ID            trust.Digest // covers the events, so a decision cannot apply to different events
	Status        ProposalStatus
	Proposer      Officer
	ProposedAt    trust.Time
	Decider       string // empty while pending
	DecidedAt     trust.Time
	EventCount    uint32
	FirstEvent    statuslog.Event // the other events are stored separately while the proposal is open
	HistoryDigest trust.Digest    // of its subjects when it was opened; see province.historyDigest
	Position      uint64          // in the status log, once recorded
}

// StatusAt returns the status at a time.
func (p *Proposal) StatusAt(now trust.Time) ProposalStatus {
	decisionOverdue := p.Status == ProposalPending && now > p.ProposedAt+pendingProposalLifetime
	appendOverdue := p.Status == ProposalApproved && now > p.DecidedAt+approvedProposalLifetime
	if decisionOverdue || appendOverdue {
		return ProposalExpired
	}

	return p.Status
}

// IsOpen reports whether the proposal can still be recorded at a time.
func (p *Proposal) IsOpen(now trust.Time) bool {
	status := p.StatusAt(now)
	return status == ProposalPending || status == ProposalApproved
}

// OpenProposal stores a pending proposal. Repeating the command has no effect, unless the proposal
// was rejected, is outdated or has expired.
type OpenProposal struct {
	_              struct{} `cbor:",toarray"`
	Now            trust.Time
	Authority      string
	Officer        Officer
	IdempotencyKey string
	Events         []statuslog.Event
}

// ID returns the ID of the proposal.
func (p *OpenProposal) ID() trust.Digest {
	buf := canonicalBuf(nil).text(p.Authority).text(p.IdempotencyKey)
	for i := range p.Events {
		buf = buf.event(&p.Events[i])
	}

	return sm3.Sum(buf)
}

// DecideProposal approves or rejects a proposal. The first decision wins, and repeating it has no
// effect.
type DecideProposal struct {
	_         struct{} `cbor:",toarray"`
	Now       trust.Time
	Authority string
	Officer   Officer
	ID        trust.Digest
	Status    ProposalStatus
}

func openProposal(m *Machine, b *store.Batch, cmd *OpenProposal) error {
	p, err := m.writableLocalProvince()
	if err != nil {
		return err
	}

	historyDigest, err := p.historyDigest(b, cmd.Authority, cmd.Events)
	if err != nil {
		return err
	}

	return storeProposal(b, cmd, historyDigest)
}

// storeProposal stores a new proposal, or reopens one with the same ID that is rejected, outdated
// or expired. It does nothing if that proposal is open or recorded.
func storeProposal(b *store.Batch, cmd *OpenProposal, historyDigest trust.Digest) error {
	if n := len(cmd.Events); n < 1 || n > statuslog.MaxEvents || cmd.Officer.Name == "" {
		return trust.Refuse(trust.Malformed, "a proposal must have an officer and 1 to %d events", statuslog.MaxEvents)
	}

	proposals, err := Proposals(b, cmd.Authority)
	if err != nil {
		return err
	}

	proposal := Proposal{
		ID:            cmd.ID(),
		Status:        ProposalPending,
		Proposer:      cmd.Officer,
		ProposedAt:    cmd.Now,
		EventCount:    uint32(len(cmd.Events)),
		FirstEvent:    cmd.Events[0],
		HistoryDigest: historyDigest,
	}
	existingIndex := slices.IndexFunc(proposals, func(p Proposal) bool { return p.ID == proposal.ID })
	isNew := existingIndex < 0
	if !isNew &&
		(proposals[existingIndex].IsOpen(cmd.Now) || proposals[existingIndex].Status == ProposalRecorded) {
		return nil // a repeated request
	}

	conflicts := func(p Proposal) bool {
		return p.IsOpen(cmd.Now) && p.EventCount == 1 && p.FirstEvent.Subject == proposal.FirstEvent.Subject
	}
	if proposal.EventCount == 1 && slices.ContainsFunc(proposals, conflicts) {
		return trust.Refuse(Conflict, "another proposal for this credential is already open")
	}

	authorityDigest := sm3.Sum([]byte(cmd.Authority))
	if isNew && len(proposals) >= MaxProposals { // a reopened proposal keeps its place
		evictIndex := slices.IndexFunc(proposals, func(p Proposal) bool { return !p.IsOpen(cmd.Now) })
		if evictIndex < 0 {
			return trust.Refuse(trust.TooLarge, "too many open proposals (%d); approve or reject some first",
				len(proposals))
		}

		b.Delete(store.ProposalKey(authorityDigest, proposals[evictIndex].ID))
		b.Delete(store.ProposalEventsKey(proposals[evictIndex].ID))
	}

	b.Set(store.ProposalKey(authorityDigest, proposal.ID), encode(proposal))
	b.Set(store.ProposalEventsKey(proposal.ID), encode(cmd.Events))
	return nil
}

func decideProposal(_ *Machine, b *store.Batch, cmd *DecideProposal) error {
	var proposal Proposal
	key := store.ProposalKey(sm3.Sum([]byte(cmd.Authority)), cmd.ID)
	found, err := loadOptional(b, key, &proposal)
	if err != nil {
		return err
	}

	if !found {
		return trust.Refuse(Conflict, "the proposal does not exist")
	}

	oldStatus, newStatus := proposal.StatusAt(cmd.Now), cmd.Status
	isRetry := oldStatus == newStatus || (oldStatus == ProposalRecorded && newStatus == ProposalApproved)
	isDecision := newStatus == ProposalApproved || newStatus == ProposalRejected
	switch {
	case isRetry:
		return nil
	case oldStatus != ProposalPending || !isDecision:
		return trust.Refuse(Conflict, "the proposal is %s", oldStatus)
	case newStatus == ProposalApproved && !cmd.Officer.mayApprove(&proposal):
		return trust.Refuse(SameOfficer, "the proposal must be approved by an officer other than the proposer")
	}

	proposal.Decider = cmd.Officer.Name
	proposal.DecidedAt = cmd.Now
	proposal.setStatus(b, cmd.Authority, cmd.Status)
	return nil
}

// setStatus stores the proposal with a new status.
func (p *Proposal) setStatus(b *store.Batch, authority string, status ProposalStatus) {
	p.Status = status
	if status != ProposalApproved {
		b.Delete(store.ProposalEventsKey(p.ID))
	}

	b.Set(store.ProposalKey(sm3.Sum([]byte(authority)), p.ID), encode(p))
}

// Proposals returns an authority's proposals, the oldest first.
func Proposals(r store.Reader, authority string) ([]Proposal, error) {
	lower, upper := store.ProposalRange(sm3.Sum([]byte(authority)))
	proposals, err := loadAll[Proposal](r, lower, upper)
	slices.SortStableFunc(proposals, func(a, b Proposal) int { return cmp.Compare(a.ProposedAt, b.ProposedAt) })
	return proposals, err
}

// LoadProposal returns an authority's proposal, or nil. The events are nil once the proposal is
// recorded, rejected or outdated.
func LoadProposal(
	r store.Reader,
	authority string,
	id trust.Digest,
) (p *Proposal, events []statuslog.Event, err error) {
	p = new(Proposal)
	found, err := loadOptional(r, store.ProposalKey(sm3.Sum([]byte(authority)), id), p)
	if err != nil {
		return nil, nil, err
	}

	if !found {
		return nil, nil, nil
	}

	_, err = loadOptional(r, store.ProposalEventsKey(id), &events)
	return p, events, err
}
