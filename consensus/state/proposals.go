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
	// MaxProposals bounds the proposals of one authority. A new one evicts the oldest that is no
	// longer open.
	MaxProposals = 256
	// pendingLifetime is how many seconds a proposal waits for a decision.
	pendingLifetime = 7 * 24 * 3600
	// approvedLifetime is how many seconds an approved proposal may be appended. Its idempotency
	// key lives longer, so it is appended once.
	approvedLifetime = keysKept / 2
)

// Refusals of proposals.
const (
	Conflict    trust.RefusalCode = "conflict"     // another officer acted first
	SameOfficer trust.RefusalCode = "same-officer" // the proposer or a program tried to approve
)

// A ProposalStatus is the state of a proposal.
type ProposalStatus string

// The stages. Pending leads to rejected, or through approved to recorded or outdated. Only a
// recovery stores expired.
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
	_       struct{} `cbor:",toarray"`
	Name    string
	Person  []trust.Digest // two officers who share one of these are one person
	Machine bool           // a program: it cannot approve, and its open proposals cap the issuer heartbeat
}

// Is reports whether o and other are one person.
func (o Officer) Is(other Officer) bool {
	return o.Name == other.Name ||
		slices.ContainsFunc(o.Person, func(d trust.Digest) bool { return slices.Contains(other.Person, d) })
}

// mayApprove reports whether o is a named person other than the proposer.
func (o Officer) mayApprove(p *Proposal) bool {
	return o.Name != "" && !o.Machine && !o.Is(p.Proposer)
}

// A Proposal is a set of status events that needs a second officer's approval. Other provinces
// never see it.
type Proposal struct {
	_        struct{}     `cbor:",toarray"`
	ID       trust.Digest // covers the events, so a decision cannot apply to others
	Status   ProposalStatus
	Proposer Officer
	Proposed trust.Time
	Decider  string // empty while pending
	Decided  trust.Time
	Count    uint32          // events
	First    statuslog.Event // the others are stored apart, while the proposal is open
	History  trust.Digest    // of its subjects when it was opened; see province.historyOf
	Position uint64          // in the status log, once recorded
}

// StatusAt returns the status at a time.
func (p *Proposal) StatusAt(now trust.Time) ProposalStatus {
	decisionOverdue := p.Status == ProposalPending && now > p.Proposed+pendingLifetime
	appendOverdue := p.Status == ProposalApproved && now > p.Decided+approvedLifetime
	if decisionOverdue || appendOverdue {
		return ProposalExpired
	}

	return p.Status
}

func (p *Proposal) open(now trust.Time) bool {
	stage := p.StatusAt(now)
	return stage == ProposalPending || stage == ProposalApproved
}

// OpenProposal stores a pending proposal. Repeating it has no effect, unless the proposal was
// rejected, is outdated or has expired.
type OpenProposal struct {
	_         struct{} `cbor:",toarray"`
	Now       trust.Time
	Authority string
	Officer   Officer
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

func openProposal(m *Machine, b *store.Batch, c *OpenProposal) error {
	p, err := m.appendable()
	if err != nil {
		return err
	}

	history, err := p.historyOf(b, c.Authority, c.Events)
	if err != nil {
		return err
	}

	return storeProposal(b, c, history)
}

func storeProposal(b *store.Batch, c *OpenProposal, history trust.Digest) error {
	if n := len(c.Events); n < 1 || n > statuslog.MaxEvents || c.Officer.Name == "" {
		return trust.Refuse(trust.Malformed, "a proposal needs an officer and 1 to %d events", statuslog.MaxEvents)
	}

	all, err := Proposals(b, c.Authority)
	if err != nil {
		return err
	}

	next := Proposal{
		ID:       c.ID(),
		Status:   ProposalPending,
		Proposer: c.Officer,
		Proposed: c.Now,
		Count:    uint32(len(c.Events)),
		First:    c.Events[0],
		History:  history,
	}
	same := slices.IndexFunc(all, func(p Proposal) bool { return p.ID == next.ID })
	if same >= 0 && (all[same].open(c.Now) || all[same].Status == ProposalRecorded) {
		return nil // a repeated request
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
	found, err := loadOptional(b, key, &p)
	if err != nil {
		return err
	}

	if !found {
		return trust.Refuse(Conflict, "the proposal does not exist")
	}

	from, to := p.StatusAt(c.Now), c.Status
	repeated := from == to || (from == ProposalRecorded && to == ProposalApproved)
	isDecision := to == ProposalApproved || to == ProposalRejected
	switch {
	case repeated:
		return nil
	case from != ProposalPending || !isDecision:
		return trust.Refuse(Conflict, "the proposal is %s", from)
	case to == ProposalApproved && !c.Officer.mayApprove(&p):
		return trust.Refuse(SameOfficer, "an officer other than the proposer must approve")
	}

	p.Decider = c.Officer.Name
	p.Decided = c.Now
	p.moveTo(b, c.Authority, c.Status)
	return nil
}

// moveTo stores the proposal in a later stage.
func (p *Proposal) moveTo(b *store.Batch, authority string, stage ProposalStatus) {
	p.Status = stage
	if stage != ProposalApproved {
		b.Delete(store.ProposedKey(p.ID))
	}

	b.Set(store.ProposalKey(sm3.Sum([]byte(authority)), p.ID), encode(p))
}

// Proposals returns an authority's proposals, the oldest first.
func Proposals(r store.Reader, authority string) ([]Proposal, error) {
	lower, upper := store.Proposals(sm3.Sum([]byte(authority)))
	all, err := loadAll[Proposal](r, lower, upper)
	slices.SortStableFunc(all, func(a, b Proposal) int { return cmp.Compare(a.Proposed, b.Proposed) })
	return all, err
}

// ProposalOf returns an authority's proposal, or nil. The events are nil once it is recorded,
// rejected or outdated.
func ProposalOf(r store.Reader, authority string, id trust.Digest) (p *Proposal, events []statuslog.Event, err error) {
	p = new(Proposal)
	if found, err := loadOptional(r, store.ProposalKey(sm3.Sum([]byte(authority)), id), p); err != nil || !found {
		return nil, nil, err
	}

	_, err = loadOptional(r, store.ProposedKey(id), &events)
	return p, events, err
}
