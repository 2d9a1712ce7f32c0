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

// ApprovalRequired refuses events that only an approved proposal may append.
const ApprovalRequired trust.RefusalCode = "approval-required"

// NeedsApproval reports whether e needs a second officer even as the day's only change, in a
// province that has this rule. A certificate or a seal reaches all credentials under it. A
// correction undoes a final status, and a credential's expiry date decides until when answers to
// queries call it valid.
//
// history has the authority's counting and void entries with the kind and subject of e, in log
// order. It matters only if e is an affirmation or an entry is void.
func NeedsApproval(e statuslog.Event, history []statuslog.Entry) bool {
	switch {
	case e.Status.IsFinal() || e.Corrects != nil:
		return true
	case slices.ContainsFunc(history, isVoidFinal):
		return true // a plain valid would settle the doubt
	case e.Kind == statuslog.KindAffirmation:
		return len(history) > 0 && changesAffirmation(e, history)
	case e.Kind == statuslog.KindCredential:
		return !e.Expires.IsZero()
	}

	return e.Kind != statuslog.KindFile
}

func isVoidFinal(e statuslog.Entry) bool { return e.Void && e.Status.IsFinal() }

// changesAffirmation reports whether e gives an affirmed file another end or another licence.
// Either could make an expired or revoked file valid.
func changesAffirmation(e statuslog.Event, history []statuslog.Entry) bool {
	before := statuslog.Fold(history, math.MaxInt64)
	if before.Entry == nil || before.DoubtEntry() != nil {
		return true // e may replace a void end or link
	}

	sameEnd := cmp.Or(e.Expires, statuslog.NoExpiry) == cmp.Or(before.Expires, statuslog.NoExpiry)
	sameLicence := e.Licence == nil || (before.Licence != nil && *e.Licence == *before.Licence)
	return !sameEnd || !sameLicence
}

// A dayCount counts the events of one authority that had no second officer.
type dayCount struct {
	_      struct{}   `cbor:",toarray"`
	Day    trust.Time // see dayOf
	Events int
}

// dayOf returns the number of the day in Beijing.
func dayOf(t trust.Time) trust.Time { return (t + 8*3600) / (24 * 3600) }

func unapprovedKey(authority string) []byte { return store.MetaKey("unapproved/" + authority) }

// Unapproved returns the number of an authority's events that had no second officer on the day of
// now, in Beijing.
func Unapproved(r store.Reader, authority string, now trust.Time) (int, error) {
	var count dayCount
	if _, err := loadOptional(r, unapprovedKey(authority), &count); err != nil || count.Day != dayOf(now) {
		return 0, err
	}

	return count.Events, nil
}

// checkOfficers applies the rule of the second officer to a batch that the operator has signed. The
// caller must call appended once the batch is in the log. A request whose idempotency key is the ID
// of a proposal stands for that proposal.
func (p *province) checkOfficers(
	b *store.Batch,
	s *statuslog.SignedBatch,
	parts []Part,
	now trust.Time,
) (appended func(Receipt), _ error) {
	for _, part := range parts {
		id, err := trust.ParseDigest(part.Key)
		if err != nil {
			continue
		}

		proposal, events, err := ProposalOf(b, s.Authority, id)
		if err != nil {
			return nil, err
		}

		if proposal == nil {
			continue
		}

		if err := p.checkApproved(b, s, proposal, events); err != nil {
			return nil, err
		}

		return func(r Receipt) {
			proposal.Position = r.Position
			proposal.moveTo(b, s.Authority, ProposalRecorded)
		}, nil
	}

	return p.checkUnapproved(b, s, now)
}

// checkUnapproved is checkOfficers for a batch without a proposal. No event may need approval, and
// the authority must stay within its daily limit.
func (p *province) checkUnapproved(
	b *store.Batch,
	s *statuslog.SignedBatch,
	now trust.Time,
) (appended func(Receipt), _ error) {
	limit := int(p.list.ApprovalAbove) // 0: the province requires no second officer

	// no officer speaks for a reserved name, such as statuslog.DisputeAuthority
	if limit == 0 || strings.HasPrefix(s.Authority, " ") {
		return func(Receipt) {}, nil
	}

	changes := slices.DeleteFunc(slices.Clone(s.Events), func(e statuslog.Event) bool {
		return e.Kind == statuslog.KindIssuance
	})
	if err := p.checkNoneNeedsApproval(b, s.Authority, changes); err != nil {
		return nil, err
	}

	before, err := Unapproved(b, s.Authority, now)
	if err != nil {
		return nil, err
	}

	count := dayCount{Day: dayOf(now), Events: before + len(changes)}
	if count.Events > limit {
		return nil, trust.Refuse(
			ApprovalRequired,
			"more than %d changes a day need a second officer, and %d were made; propose the change in the console",
			limit, before,
		)
	}

	return func(Receipt) { b.Set(unapprovedKey(s.Authority), encode(count)) }, nil
}

// checkNoneNeedsApproval refuses events if NeedsApproval is true of one.
func (p *province) checkNoneNeedsApproval(b *store.Batch, authority string, events []statuslog.Event) (err error) {
	mayHaveVoid := len(p.log.leafCount.ignoredLeaves) > 0 || p.log.truncated > 0
	for _, e := range events {
		var history []statuslog.Entry
		if mayHaveVoid || e.Kind == statuslog.KindAffirmation {
			if history, err = p.entriesBefore(b, authority, e); err != nil {
				return err
			}
		}

		if !NeedsApproval(e, history) {
			continue
		}

		if slices.ContainsFunc(history, isVoidFinal) {
			return trust.Refuse(
				ApprovalRequired,
				"a final status of the credential was taken back, so its changes need a second officer; propose the change in the console",
			)
		}

		return trust.Refuse(
			ApprovalRequired,
			"a final status, a correction, an expiry date, another licence for a file, a certificate or a seal needs a second officer; propose the change in the console",
		)
	}

	return nil
}

// entriesBefore returns the authority's counting and void entries with the kind and subject of e,
// in log order. Unlike Events, it sees the uncommitted writes of b.
func (p *province) entriesBefore(b *store.Batch, authority string, e statuslog.Event) ([]statuslog.Entry, error) {
	entries, err := truncatedAbout(b, p.code, authority, e.Kind, e.Subject)
	if err != nil {
		return nil, err
	}

	ignoredLeaves := p.log.leafCount.ignoredLeaves
	hidden := func(position uint64) bool {
		return ignoredLeaves.Contains(position) && !ignoredLeaves.Reason(position).VoidsEntries()
	}
	examined := 0
	lower, upper := store.AuthorityEvents(p.code, uint8(e.Kind), e.Subject, authority)
	err = b.Scan(lower, upper, func(key, _ []byte) error {
		logged, found, err := readEvent(b, p.code, key, hidden)
		if err != nil {
			return err
		}

		logged.Void = ignoredLeaves.Contains(logged.Ref.Position)
		matches := found && logged.Subject == e.Subject && logged.Authority == authority
		if matches && (!logged.Void || logged.CanBeVoid()) {
			entries = append(entries, logged)
		}

		examined++
		if examined > maxExamined { // no valid event decides so long a history
			return errEnough
		}

		return nil
	})
	if err != nil && err != errEnough {
		return nil, err
	}

	statuslog.SortEntries(entries)
	return entries, nil
}

// checkApproved checks that s has exactly the events of an approved proposal. It closes the
// proposal as outdated if a subject has changed.
func (p *province) checkApproved(
	b *store.Batch,
	s *statuslog.SignedBatch,
	proposal *Proposal,
	events []statuslog.Event,
) error {
	if stage := proposal.StatusAt(s.Time); stage != ProposalApproved {
		return trust.Refuse(Conflict, "the proposal is %s", stage)
	}

	same := func(proposed, signed statuslog.Event) bool {
		proposed.Effective = cmp.Or(proposed.Effective, s.Time)
		return bytes.Equal(canon(nil).event(&proposed), canon(nil).event(&signed))
	}
	if !slices.EqualFunc(events, s.Events, same) { // if the leader has merged several requests, it now tries each alone
		return trust.Refuse(trust.KeyReused, "the idempotency key belongs to a proposal with other events")
	}

	history, err := p.historyOf(b, s.Authority, events)
	if err != nil || history == proposal.History {
		return err
	}

	proposal.moveTo(b, s.Authority, ProposalOutdated)
	return trust.Refuse(
		Conflict,
		"a credential has changed while the proposal waited; read its history and propose again",
	)
}

// historyOf returns a digest that changes with each event of the authority about a subject of events.
// It also changes with the subject key, because a new key can give a credential another subject.
func (p *province) historyOf(b *store.Batch, authority string, events []statuslog.Event) (trust.Digest, error) {
	text := canon(nil).digest(p.list.SubjectKeyDigest)
	for _, e := range events {
		lower, upper := store.AuthorityEvents(p.code, uint8(e.Kind), e.Subject, authority)
		err := b.ScanBack(lower, upper, func(key, _ []byte) error {
			last, ok, err := readEvent(b, p.code, key, p.log.leafCount.ignoredLeaves.Contains)
			if !ok || last.Subject != e.Subject || last.Authority != authority {
				return err
			}

			text = text.number(last.Number).number(uint64(last.Ref.Index)).event(&last.Event)
			return errEnough
		})
		if err != nil && err != errEnough {
			return trust.Digest{}, err
		}
	}

	return sm3.Sum(text), nil
}
