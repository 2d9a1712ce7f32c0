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
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// ApprovalRequired is the refusal code for events that only an approved proposal may append.
const ApprovalRequired trust.RefusalCode = "approval-required"

// NeedsApproval reports whether e needs a second officer even if it is the day's only change, in a
// province that requires approvals. An event about a certificate or a seal affects all credentials
// under it. A correction undoes a final status, and a credential's expiry date decides how long
// responses to queries report the credential as valid.
//
// history contains the authority's counting and void entries with the kind and subject of e, in log
// order. It matters only if e is an affirmation or an entry is void.
func NeedsApproval(e statuslog.Event, history []statuslog.Entry) bool {
	switch {
	case e.Status.IsFinal() || e.Corrects != nil:
		return true
	case slices.ContainsFunc(history, isVoidFinal):
		return true // an ordinary event with the status valid would settle the doubt
	case e.Kind == statuslog.KindAffirmation:
		return len(history) > 0 && changesAffirmation(e, history)
	case e.Kind == statuslog.KindCredential:
		return !e.Expires.IsZero()
	}

	return e.Kind != statuslog.KindFile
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
	if _, err := loadOptional(r, unapprovedCountKey(authority), &count); err != nil || count.Day != beijingDay(now) {
		return 0, err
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
	if err := p.checkNoneNeedsApproval(b, signedBatch.Authority, changes); err != nil {
		return nil, err
	}

	previousCount, err := UnapprovedEventCount(b, signedBatch.Authority, now)
	if err != nil {
		return nil, err
	}

	count := dailyEventCount{Day: beijingDay(now), EventCount: previousCount + len(changes)}
	if count.EventCount > dailyLimit {
		return nil, trust.Refuse(
			ApprovalRequired,
			"more than %d changes a day require a second officer's approval, and today's count is already %d; propose the change in the console",
			dailyLimit,
			previousCount,
		)
	}

	return func(Receipt) { b.Set(unapprovedCountKey(signedBatch.Authority), encode(count)) }, nil
}

// checkNoneNeedsApproval returns a refusal if any of the events needs approval.
func (p *province) checkNoneNeedsApproval(b *store.Batch, authority string, events []statuslog.Event) (err error) {
	mayHaveVoidEntries := len(p.log.counting.ignoredLeaves) > 0 || p.log.truncatedEventCount > 0
	for _, e := range events {
		var history []statuslog.Entry
		if mayHaveVoidEntries || e.Kind == statuslog.KindAffirmation {
			if history, err = p.priorEntries(b, authority, e); err != nil {
				return err
			}
		}

		if !NeedsApproval(e, history) {
			continue
		}

		if slices.ContainsFunc(history, isVoidFinal) {
			return trust.Refuse(
				ApprovalRequired,
				"changes to this credential require a second officer's approval because one of its final statuses was voided; propose the change in the console",
			)
		}

		return trust.Refuse(
			ApprovalRequired,
			"a second officer must approve a final status, a correction, an expiry date, a change of a file's licence, or a change to a certificate or seal; propose the change in the console",
		)
	}

	return nil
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
	if err != nil || historyDigest == proposal.HistoryDigest {
		return err
	}

	proposal.setStatus(b, signedBatch.Authority, ProposalOutdated)
	return trust.Refuse(
		Conflict,
		"a credential changed while the proposal was waiting; review the credential's history and propose the change again",
	)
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
