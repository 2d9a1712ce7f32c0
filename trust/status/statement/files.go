package statement

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Range is what one authority has stated about one signed range of a sealed file. The functions
// below take all ranges that the authority has signed, the earliest first.
type Range struct {
	Subject  trust.Subject
	Own      statuslog.State // of its events of kind file
	Affirmed *Terms          // nil if it was never affirmed
}

// Terms are what a file's affirmations say, whatever the time and the status of its licence.
type Terms struct {
	Since   trust.Time     `json:"since"`            // effective time
	Expires trust.Time     `json:"expires,omitzero"` // absent if there is no end
	Licence *trust.Subject `json:"licence,omitzero"` // that the file shows
	InDoubt bool           `json:"inDoubt,omitzero"` // a void affirmation has other terms
}

// TermsOf folds one authority's affirmations of a range, in log order. It returns nil if none counts.
func TermsOf(affirmations []statuslog.Entry) *Terms {
	state := statuslog.Fold(affirmations, math.MaxInt64)
	if state.Entry == nil {
		return nil
	}

	return &Terms{Since: state.Since, Expires: state.Expires, Licence: state.Licence, InDoubt: state.Doubt() != nil}
}

// Restrictions reports which terms of a later revision also apply to an earlier one with the terms
// t: the end if it is shorter, and the licence if t has none and has not ended. end is zero if none
// is stated.
//
// A file can be cut back to an earlier revision, which would otherwise stay valid after the file has
// ended or its licence is revoked. A longer end does not apply, because the further signature may be
// what renews the file. Nothing applies if t is nil, because such a revision is not valid.
func (t *Terms) Restrictions(end trust.Time, namesLicence bool, now trust.Time) (takesEnd, takesLicence bool) {
	if t == nil {
		return false, false
	}

	ownEnd := cmp.Or(t.Expires, statuslog.NoEnd)
	earliestEnd := t.Since + 1 // an event cannot end before it begins
	takesEnd = !end.IsZero() && max(end, earliestEnd) < ownEnd
	takesLicence = namesLicence && t.Licence == nil && now < ownEnd
	return takesEnd, takesLicence
}

func (r Range) licence() *trust.Subject {
	if r.Affirmed == nil {
		return nil
	}

	return r.Affirmed.Licence
}

// An Affirmation is what a person says in affirming a file. What it leaves out stays as it was
// affirmed before, also for an earlier revision, so that affirming again lifts nothing.
type Affirmation struct {
	Effective trust.Time  // zero: now
	Expires   *trust.Time // a zero time: no end
	Name      string      // the identifier of the licence that the file shows
}

// ParseEnd parses the end that a person gives a file: a last day in Beijing, or a time. It returns
// zero only for 长期, so that an empty or mistyped date cannot lift an end.
func ParseEnd(text string) (trust.Time, error) {
	end, _ := fields.End(strings.ToUpper(text), trust.China) // RFC 3339 allows t and z
	if end.IsZero() && text != "长期" {
		return 0, errors.New(
			"want a last day such as 2031-11-22, or a time such as 2031-11-22T08:00:00Z; 长期 if there is no end",
		)
	}

	return end, nil
}

// Issuance returns the statement that affirms a credential other than a bare file. It has no
// effective time.
func Issuance(c *credential.Credential) Statement {
	s := Statement{Name: c.Identifier, Archived: true}
	s.Kind = statuslog.KindIssuance
	s.Subject = statuslog.IssuanceSubject(c.Message, c.Signature)
	s.Status = statuslog.StatusValid

	from, _ := credential.ValueIn(c.Face, fields.From)
	s.Start, _ = fields.Start(from, trust.China)
	return s
}

// Statements returns a about the last of ranges, and then its Restrictions about the earlier ones.
// It refuses, as trust.Contradiction, a file with a status against any range, and an end that would
// have no effect.
func (a Affirmation) Statements(ranges []Range, now trust.Time) ([]Statement, error) {
	last, err := a.aboutLast(ranges, now)
	if err != nil {
		return nil, err
	}

	all := []Statement{last}
	for i, r := range ranges[:len(ranges)-1] {
		restriction := a.restrictionOf(r.Affirmed, now)
		if restriction == (Affirmation{}) {
			continue
		}

		earlier, err := restriction.aboutLast(ranges[:i+1], now)
		if err != nil {
			return nil, err
		}

		all = append(all, earlier)
	}

	return all, nil
}

// restrictionOf returns the part of a that applies to an earlier revision.
func (a Affirmation) restrictionOf(earlier *Terms, now trust.Time) (part Affirmation) {
	end := cmp.Or(a.Expires, new(trust.Time))
	takesEnd, takesLicence := earlier.Restrictions(*end, a.Name != "", now)
	if takesEnd {
		part.Expires = a.Expires
	}

	if takesLicence {
		part.Name = a.Name
	}

	return part
}

// aboutLast returns a about the last of ranges.
func (a Affirmation) aboutLast(ranges []Range, now trust.Time) (Statement, error) {
	s := Statement{Name: a.Name}
	for _, r := range ranges {
		if adverse(r.Own.Status) {
			return Statement{}, trust.Refuse(
				trust.Contradiction,
				"the file or an earlier revision of it is %s since %s; only a reinstatement lifts that",
				r.Own.Status, r.Own.Since,
			)
		}

		s.Subject = r.Subject
		if r.Affirmed != nil {
			s.Linked = cmp.Or(r.Affirmed.Licence, s.Linked)
			s.Expires = r.Affirmed.Expires
		}
	}

	s.Kind = statuslog.KindAffirmation
	s.Status = statuslog.StatusValid
	s.Effective = a.Effective
	s.Licence = s.Linked
	if a.Expires != nil {
		s.Expires = *a.Expires
	}

	// Of a range's affirmations, the one that takes effect last decides the end.
	before := cmp.Or(ranges[len(ranges)-1].Affirmed, new(Terms))
	isBackdated := !a.Effective.IsZero() && a.Effective < before.Since
	if isBackdated && s.Expires != before.Expires {
		return Statement{}, trust.Refuse(
			trust.Contradiction,
			"the file was affirmed from a later time, and would keep that affirmation's end; leave the effective time out",
		)
	}

	// An event cannot end before it begins. So a file whose end has passed is affirmed for its last
	// second, or for the first second of an affirmation that it got after that.
	hasEnded := !s.Expires.IsZero() && s.Expires <= cmp.Or(a.Effective, now)
	if hasEnded {
		s.Effective = max(s.Expires-1, before.Since)
		s.Expires = s.Effective + 1
	}

	return s, nil
}

// Repeats reports whether the log says all this already, so that nothing need be sent. events is
// the result of Expand for a.Statements.
func (a Affirmation) Repeats(ranges []Range, events []statuslog.Event) bool {
	before := ranges[len(ranges)-1].Affirmed
	if before == nil || before.InDoubt || len(events) > 1 {
		return false
	}

	licence := events[0].Licence
	sameStart := a.Effective.IsZero() || a.Effective == before.Since
	sameEnd := events[0].Expires == before.Expires
	sameLicence := licence == nil || (before.Licence != nil && *licence == *before.Licence)
	return sameStart && sameEnd && sameLicence
}

// AboutFile returns e, a change of a file's status, for each range that it would change. A
// correction names the batch, and reaches each range's event in it.
//
// It refuses, as trust.Contradiction, a change that would have no effect.
func AboutFile(ranges []Range, e statuslog.Event) (all []Statement, _ error) {
	for _, r := range ranges {
		s := Statement{Event: e, Own: r.Own, Linked: r.licence()}
		s.Kind = statuslog.KindFile
		s.Subject = r.Subject
		s.Corrects = nil
		switch {
		case e.Status == statuslog.StatusValid && !adverse(r.Own.Status):
			continue // this range has nothing to lift
		case !adverse(r.Own.Status) || e.Status.Final():
			// the change needs no correction
		case e.Corrects != nil && e.Corrects.Position == r.Own.Entry.Ref.Position:
			s.Corrects = new(r.Own.Entry.Ref)
		case r.Own.Final:
			return nil, RefuseFinal(r.Own)
		}

		all = append(all, s)
	}

	switch {
	case len(all) > 0:
		return all, nil
	case slices.ContainsFunc(ranges, func(r Range) bool { return r.licence() != nil }):
		return nil, trust.Refuse(
			trust.Contradiction,
			"the file has no status of its own; lift that of its licence under the licence's identifier",
		)
	}

	return nil, trust.Refuse(trust.Contradiction, "the file has no status to lift; an affirmation puts a file in force")
}

// RefuseFinal returns the refusal of a change that a final state would overrule.
func RefuseFinal(final statuslog.State) error {
	return trust.Refuse(
		trust.Contradiction,
		"the credential is %s since %s, which is final; nothing was sent. If that was a mistake: hutong issuer reinstate --corrects %d/%d",
		final.Status,
		final.Since,
		final.Entry.Ref.Position,
		final.Entry.Ref.Index,
	)
}
