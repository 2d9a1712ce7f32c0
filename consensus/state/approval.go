package state

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// ApprovalRequired is the refusal code for events that only an approved proposal may append.
const ApprovalRequired trust.RefusalCode = "approval-required"

// NeedsApproval reports whether e needs a second officer even if it is the day's only change, in a
// province that requires approvals. An event about a certificate or a seal affects all credentials
// under it. A correction undoes a final status, and a credential's expiry date decides how long
// responses to queries report the credential as valid. Only its first date is exempt.
//
// history contains the authority's counting and void entries with the kind and subject of e, in log
// order. It matters only if e has the status valid or an entry is void. subjectKeyCount is the
// number of the province's subject keys.
func NeedsApproval(e statuslog.Event, history []statuslog.Entry, subjectKeyCount int) bool {
	switch {
	case e.Status.IsFinal() || e.Corrects != nil:
		return true
	case slices.ContainsFunc(history, isVoidFinal):
		return true // an ordinary event with the status valid would settle the doubt
	case e.Kind == statuslog.KindAffirmation:
		return len(history) > 0 && changesAffirmation(e, history)
	case e.Kind == statuslog.KindCredential:
		// With several keys, the licence may have a date under another subject, which the cluster
		// cannot find. Only a listing is sure not to extend that date.
		mayExtendOtherDate := subjectKeyCount > 1 && !statement.IsListing(&e)
		return !e.Expires.IsZero() && (mayExtendOtherDate || !statesFirstTerms(e, history))
	}

	return e.Kind != statuslog.KindFile
}

// statesFirstTerms reports whether e, an event about a licence, is valid and is either the first
// statement about that licence, or the first expiry date of a valid licence.
func statesFirstTerms(e statuslog.Event, history []statuslog.Entry) bool {
	s := statuslog.Fold(history, math.MaxInt64)
	if e.Status != statuslog.StatusValid || s.ExpiryEntry != nil || s.DoubtEntry() != nil {
		return false
	}

	return statement.IsUnstated(s) || (s.Status == statuslog.StatusValid && !e.Expires.IsZero())
}

// minExpiryNotice is how far ahead a first expiry date must be to stay outside the daily allowance.
// Without it, one person could end all of an authority's licences at once.
const minExpiryNotice trust.Time = 7 * 24 * 3600

// IsExemptFromAllowance reports whether e does not count towards the daily allowance. That is true
// of a licence's first listing, and of a listing with its first expiry date, unless the date is
// near. history is as for NeedsApproval.
func IsExemptFromAllowance(e statuslog.Event, history []statuslog.Entry, now trust.Time) bool {
	givesNotice := e.Expires.IsZero() || e.Expires >= now+minExpiryNotice
	return statement.IsListing(&e) && givesNotice && statesFirstTerms(e, history)
}

func isVoidFinal(e statuslog.Entry) bool { return e.Void && e.Status.IsFinal() }

// changesAffirmation reports whether e gives an affirmed file a different expiry date or a
// different licence. Either change could make an expired or revoked file valid.
func changesAffirmation(e statuslog.Event, history []statuslog.Entry) bool {
	currentStatus := statuslog.Fold(history, math.MaxInt64)
	if currentStatus.Entry == nil || currentStatus.DoubtEntry() != nil {
		return true // e may replace a void expiry date or link
	}

	sameExpiry := cmp.Or(e.Expires, statuslog.NoExpiry) == cmp.Or(currentStatus.Expires, statuslog.NoExpiry)
	sameLicence := e.Licence == nil || (currentStatus.Licence != nil && *e.Licence == *currentStatus.Licence)
	return !sameExpiry || !sameLicence
}

// A dailyEventCount counts the events that one authority recorded on one day without a second
// officer.
type dailyEventCount struct {
	_          struct{}   `cbor:",toarray"`
	Day        trust.Time // see beijingDay
	EventCount int
}

// beijingDay returns the number of the day on which t falls in Beijing.
func beijingDay(t trust.Time) trust.Time { return (t + 8*3600) / (24 * 3600) }

func unapprovedCountKey(authority string) []byte { return store.MetaKey("unapproved/" + authority) }

// UnapprovedEventCount returns the number of events that an authority recorded without a second
// officer on the Beijing calendar day that contains now.
func UnapprovedEventCount(r store.Reader, authority string, now trust.Time) (int, error) {
	var count dailyEventCount
	if _, err := loadOptional(r, unapprovedCountKey(authority), &count); err != nil {
		return 0, err
	}

	if count.Day != beijingDay(now) {
		return 0, nil // the count is from a different day
	}

	return count.EventCount, nil
}

// checkApproval enforces the second-officer rule on a batch that the operator has signed. The
// caller must call onAppended once the batch is in the log. A request whose idempotency key is the
// ID of a proposal is treated as that proposal.
func (p *province) checkApproval(
	b *store.Batch,
	signedBatch *statuslog.SignedBatch,
	parts []BatchPart,
	now trust.Time,
) (onAppended func(Receipt), _ error) {
	for _, part := range parts {
		id, err := trust.ParseDigest(part.IdempotencyKey)
		if err != nil {
			continue
		}

		proposal, events, err := LoadProposal(b, signedBatch.Authority, id)
		if err != nil {
			return nil, err
		}

		if proposal == nil {
			continue
		}

		if err := p.checkMatchesApprovedProposal(b, signedBatch, proposal, events); err != nil {
			return nil, err
		}

		return func(r Receipt) {
			proposal.Position = r.Position
			proposal.setStatus(b, signedBatch.Authority, ProposalRecorded)
			storeAttributions(b, signedBatch.Digest, Attribution{
				EventCount: proposal.EventCount,
				Submitter:  Submitter{Name: proposal.Proposer.Name, IsMachine: proposal.Proposer.IsMachine},
				Approver:   proposal.Decider,
			})
		}, nil
	}

	return p.checkBatchWithoutProposal(b, signedBatch, now)
}

// checkBatchWithoutProposal is checkApproval for a batch without a proposal. No event may need
// approval, and the authority must stay within its daily limit.
func (p *province) checkBatchWithoutProposal(
	b *store.Batch,
	signedBatch *statuslog.SignedBatch,
	now trust.Time,
) (onAppended func(Receipt), _ error) {
	dailyLimit := int(p.list.ApprovalAbove) // 0: the province requires no second officer

	// Reserved names, such as statuslog.DisputeAuthority, have no officers.
	if dailyLimit == 0 || strings.HasPrefix(signedBatch.Authority, " ") {
		return func(Receipt) {}, nil
	}

	changes := slices.DeleteFunc(slices.Clone(signedBatch.Events), func(e statuslog.Event) bool {
		return e.Kind == statuslog.KindIssuance
	})
	changeCount, err := p.countUnapprovedChanges(b, signedBatch.Authority, changes, now)
	if err != nil {
		return nil, err
	}

	previousCount, err := UnapprovedEventCount(b, signedBatch.Authority, now)
	if err != nil {
		return nil, err
	}

	count := dailyEventCount{Day: beijingDay(now), EventCount: previousCount + changeCount}
	if changeCount > 0 && count.EventCount > dailyLimit {
		return nil, trust.Refuse(ApprovalRequired,
			"more than %d changes a day require a second officer's approval, and today's count is already %d; propose the change in the console",
			dailyLimit, previousCount)
	}

	return func(Receipt) { b.Set(unapprovedCountKey(signedBatch.Authority), encode(count)) }, nil
}

// countUnapprovedChanges returns how many of the events count towards the daily allowance. It
// returns a refusal if any of them needs approval.
func (p *province) countUnapprovedChanges(
	b *store.Batch,
	authority string,
	events []statuslog.Event,
	now trust.Time,
) (count int, err error) {
	mayHaveVoidEntries := len(p.log.counting.ignoredLeaves) > 0 || p.log.truncatedEventCount > 0
	subjectKeyCount := len(p.list.SubjectKeyDigests())
	earlierInBatch := map[trust.Subject][]statuslog.Entry{} // about licences; a batch has only one first date for each
	for _, e := range events {
		var history []statuslog.Entry
		if mayHaveVoidEntries || e.Status == statuslog.StatusValid {
			if history, err = p.priorEntries(b, authority, e); err != nil {
				return 0, err
			}
		}

		if e.Kind == statuslog.KindCredential {
			history = append(history, earlierInBatch[e.Subject]...)
			entry := statuslog.Entry{Ref: statuslog.EventRef{Position: statuslog.MaxNumber}, Recorded: now, Event: e}
			earlierInBatch[e.Subject] = append(earlierInBatch[e.Subject], entry)
		}

		if NeedsApproval(e, history, subjectKeyCount) {
			return 0, newApprovalRequiredError(history)
		}

		if !IsExemptFromAllowance(e, history, now) {
			count++
		}
	}

	return count, nil
}

// newApprovalRequiredError returns the refusal of an event that needs approval, given its history.
func newApprovalRequiredError(history []statuslog.Entry) error {
	if slices.ContainsFunc(history, isVoidFinal) {
		return trust.Refuse(ApprovalRequired,
			"changes to this credential require a second officer's approval because one of its final statuses was voided; propose the change in the console")
	}

	return trust.Refuse(ApprovalRequired,
		"a second officer must approve a final status, a correction, an expiry date, a change of a file's licence, or a change to a certificate or seal; propose the change in the console")
}

// priorEntries returns the authority's counting and void entries with the kind and subject of
// event, in log order. Unlike Events, it sees the uncommitted writes of b.
func (p *province) priorEntries(b *store.Batch, authority string, event statuslog.Event) ([]statuslog.Entry, error) {
	entries, err := loadTruncatedEntries(b, p.code, authority, event.Kind, event.Subject)
	if err != nil {
		return nil, err
	}

	ignoredLeaves := p.log.counting.ignoredLeaves
	isHidden := func(position uint64) bool {
		return ignoredLeaves.Contains(position) && !ignoredLeaves.Reason(position).VoidsEntries()
	}
	examinedKeyCount := 0
	lower, upper := store.AuthorityEventRange(p.code, uint8(event.Kind), event.Subject, authority)
	err = b.Scan(lower, upper, func(key, _ []byte) error {
		entry, found, err := readEvent(b, p.code, key, isHidden)
		if err != nil {
			return err
		}

		entry.Void = ignoredLeaves.Contains(entry.Ref.Position)
		matches := found && entry.Subject == event.Subject && entry.Authority == authority
		if matches && (!entry.Void || entry.CanBeVoid()) {
			entries = append(entries, entry)
		}

		examinedKeyCount++
		if examinedKeyCount > maxExaminedKeys { // a valid event cannot decide a history this long
			return errStopScan
		}

		return nil
	})
	if err != nil && err != errStopScan {
		return nil, err
	}

	statuslog.SortEntries(entries)
	return entries, nil
}

// checkMatchesApprovedProposal checks that signedBatch has exactly the events of an approved
// proposal. It closes the proposal as outdated if a subject has changed.
func (p *province) checkMatchesApprovedProposal(
	b *store.Batch,
	signedBatch *statuslog.SignedBatch,
	proposal *Proposal,
	events []statuslog.Event,
) error {
	if status := proposal.StatusAt(signedBatch.Time); status != ProposalApproved {
		return trust.Refuse(Conflict, "the proposal is %s", status)
	}

	sameEvent := func(proposed, signed statuslog.Event) bool {
		proposed.Effective = cmp.Or(proposed.Effective, signedBatch.Time)
		return bytes.Equal(canonicalBuf(nil).event(&proposed), canonicalBuf(nil).event(&signed))
	}
	// If the leader merged several requests, it now retries each one separately.
	if !slices.EqualFunc(events, signedBatch.Events, sameEvent) {
		return trust.Refuse(trust.KeyReused, "the idempotency key belongs to a proposal with different events")
	}

	historyDigest, err := p.historyDigest(b, signedBatch.Authority, events)
	if err != nil {
		return err
	}

	if historyDigest == proposal.HistoryDigest {
		return nil // the statuses have not changed since the proposal was made
	}

	proposal.setStatus(b, signedBatch.Authority, ProposalOutdated)
	return trust.Refuse(Conflict,
		"a credential changed while the proposal was waiting; review the credential's history and propose the change again")
}

// historyDigest returns a digest that changes whenever the authority records an event about one of
// the subjects of events. The digest also changes with the subject key, because a new key can give
// a credential a different subject.
func (p *province) historyDigest(b *store.Batch, authority string, events []statuslog.Event) (trust.Digest, error) {
	buf := canonicalBuf(nil).digest(p.list.SubjectKeyDigest)
	for _, e := range events {
		lower, upper := store.AuthorityEventRange(p.code, uint8(e.Kind), e.Subject, authority)
		err := b.ScanReverse(lower, upper, func(key, _ []byte) error {
			lastEntry, ok, err := readEvent(b, p.code, key, p.log.counting.ignoredLeaves.Contains)
			if !ok || lastEntry.Subject != e.Subject || lastEntry.Authority != authority {
				return err
			}

			buf = buf.number(lastEntry.Number).number(uint64(lastEntry.Ref.Index)).event(&lastEntry.Event)
			return errStopScan
		})
		if err != nil && err != errStopScan {
			return trust.Digest{}, err
		}
	}

	return sm3.Sum(buf), nil
}
