// Package model is the reference model: a second, much smaller statement of what a federation may
// answer about a credential. TestModel applies a random history of revocations, key thefts,
// restores and network faults to real nodes and to the model, and compares every answer. That finds
// bugs in combinations for which nobody would write a test.
//
// The model must not share the product's mistakes, so it is written from docs/formats and imports
// nothing of the product. It has no keys, encodings or logs: a history is a list of facts, such as
// "revoked at this time". This file judges a credential from a set of facts. Since news takes time
// to spread, knowledge.go decides which facts a node must already know, and which it may know.
// Times are seconds since 1970. Nothing here is safe for concurrent use.
package model

import (
	"slices"
	"strings"
)

// An Answer is what an endpoint says, or a set of such answers.
type Answer uint8

// The answers, from the best to the worst.
const (
	Valid   Answer = 1 << iota // valid, active, the same person
	Unknown                    // indeterminate, refused, no response
	Invalid                    // invalid, revoked, suspended
)

// String returns the names of the answers in the set.
func (a Answer) String() string {
	var names []string
	for i, name := range []string{"valid", "unknown", "invalid"} {
		if a&(1<<i) != 0 {
			names = append(names, name)
		}
	}

	return strings.Join(names, " or ")
}

// worst returns the possible results of two checks, of which the worse one decides.
func worst(a, b Answer) Answer {
	best := max(a&-a, b&-b)
	return (a | b) &^ (best - 1)
}

// A Credential is a licence in all its forms, or a forgery of one. Names are unique across
// provinces and kinds.
type Credential struct {
	Licence, Anchor, Authority, Province string

	Key          string // the anchor's key; several anchors may share it, with one certificate
	ShownLicence string // the licence that a file shows, or its licence key; may be empty

	HasLicenceKey bool // ShownLicence is a licence key

	EarlierRevision string // the earlier revision of a file that was sealed again; may be empty

	LowerVersions []string // highest first

	Outsider Outsider

	IssuedAt  int64 // as the credential states it
	IsForged  bool  // an attacker signed it with the anchor's key
	IsFile    bool  // it is a sealed PDF, which is in force only if it is affirmed
	IsUndated bool  // it is a sealed file that states neither its last day nor 长期

	HasOtherCA        bool // the province's CA has not certified the key
	SharesCertificate bool // an anchor of another authority has the same certificate

	affirmations []*Fact // a file's affirmations, as far as the reader knows them; set by judge
}

// A Kind says what a fact is about.
type Kind int

// The kinds. Each comment gives the meaning of Fact.Subject, and then the values of Fact.Status.
const (
	Event             Kind = iota // a licence; a status of docs/spec.md
	Affirmation                   // a sealed PDF; valid, from its own authority
	Hearsay                       // a sealed PDF; such a status, from another authority
	Certificate                   // an anchor; such a status, from the anchor's own authority
	Seal                          // see SealOf; such a status, from the anchor's own authority
	SealByMaker                   // the same, from the authority of the seal's maker
	CRL                           // a key; such a status, from its CA
	Standing                      // an anchor; granted, suspended or withdrawn
	Compromise                    // a key
	Completeness                  // a province; stated or dropped: it has listed all issuers
	PositiveCoverage              // an authority; made or dropped: from the effective time, it lists all its licences
	HeartbeatInterval             // an authority; made or dropped
	Grant                         // an authority; granted, or refused because its anchors claim too much
	Membership                    // a province; admitted, suspended or withdrawn
	Pin                           // a province whose keys were stolen
	RootCRL                       // a province; such a status of the CA above all its anchors, from the coordinator
	kindCount
)

// A Record is a series of signed documents.
type Record int

// The records.
const (
	StatusLog Record = iota
	TrustList
	NationalList
	recordCount
)

// Record returns where facts of this kind are recorded.
func (k Kind) Record() Record {
	switch {
	case k <= CRL:
		return StatusLog
	case k <= HeartbeatInterval:
		return TrustList
	}

	return NationalList
}

// A Fact is one statement of an authority, a CA, a province or the coordinator.
type Fact struct {
	Kind              Kind
	Province, Subject string
	Status            string
	EffectiveAt       int64
	Expires           int64  // for an event or affirmation; 0 if it states no expiry
	Corrects          *Fact  // may be nil
	RequestedStatus   string // set if the node must log a different status from the one in the request
	VoidedBy          *Fact  // the pin after which an attacker's statement counts for nothing; may be nil

	Supersedes   []string // the lower versions of the licence that the statement names
	PassesTo     string   // for an event about a file: the licence that the file shows
	LinksLicence bool     // for an affirmation: it names the licence that the file shows
	IsPermanent  bool     // for an affirmation without an expiry: it says 长期; otherwise the date is unknown
	IsUnlisted   bool     // an officer says that the file or licence is in no table
	NoReason     bool     // for a revocation by a CA or a root: its entry gives no reason

	Serial int // set by StateFact; a repeated fact keeps it

	propagation

	IsFromTable bool // a connector has written the fact
	IsHoldMark  bool // a connector has written the event during a mass change
}

// A Scope is the part of the truth that an endpoint reports.
type Scope int

// The scopes.
const (
	ScopeStatus   Scope = iota // the events about the licence
	ScopeVerdict               // also its signer, certificate and province
	ScopeSealed                // also the seal: the verdict on a sealed file
	ScopeExtended              // the verdict on a sealed PDF with bytes after its issuer's last signature
)

func (f *Fact) concerns(c Credential, scope Scope) bool {
	switch {
	case f.reaches(c.Licence), f.reaches(c.ShownLicence), f.Subject == c.Licence && f.Kind == Affirmation,
		slices.ContainsFunc(c.LowerVersions, f.reaches):
		return true
	case scope == ScopeStatus:
		return f.Subject == c.Province && f.Kind == Pin
	case f.Subject == SealOf(c.Anchor), f.Kind == RootCRL && f.Subject == c.Province && c.HasOtherCA:
		// The province's CA has certified the seal's maker.
		return scope >= ScopeSealed
	case f.Kind == Affirmation && f.Subject == c.EarlierRevision:
		return c.SharesCertificate // see judge
	}

	return f.Subject == c.Licence ||
		f.reaches(c.EarlierRevision) ||
		f.Subject == c.Anchor ||
		f.Subject == c.Key ||
		f.Subject == c.Authority ||
		f.Subject == c.Province
}

// judge returns the right answers about c for a reader that knows exactly these facts, which
// concern c and are in order.
func judge(c Credential, scope Scope, facts []*Fact, now int64) Answer {
	var factsByKind [kindCount][]*Fact
	var nonVoidFacts []*Fact
	for _, f := range facts {
		if !slices.Contains(facts, f.VoidedBy) {
			nonVoidFacts = append(nonVoidFacts, f)
			factsByKind[f.Kind] = append(factsByKind[f.Kind], f)
		}
	}

	answer := judgeNames(c, nonVoidFacts, now)
	if scope == ScopeStatus {
		return answer
	}

	// A file contains its earlier revision, which a lookup by one digest does not show.
	answer = worst(answer, judgeEvents(eventsUnder(c.EarlierRevision, nonVoidFacts), now))
	if c.Outsider != 0 {
		return judgeOutsider(c, &factsByKind)
	}

	if len(factsByKind[Standing]) == 0 || lastStatusIs(factsByKind[Grant], "refused") {
		return judgeUnanchored(c, answer, &factsByKind)
	}

	c.affirmations = slices.DeleteFunc(factsByKind[Affirmation], func(f *Fact) bool { return f.Subject != c.Licence })
	for _, step := range []Answer{
		judgeCertificate(c, factsByKind[Certificate]), judgeCertificate(c, factsByKind[CRL]),
		judgeCA(c, factsByKind[RootCRL]),
		judgeSeal(c, factsByKind[Seal]), judgeSeal(c, factsByKind[SealByMaker]),
		judgeAnchor(c, factsByKind[Standing], factsByKind[Compromise]), judgeProvince(c, factsByKind[Membership]),
	} {
		answer = worst(answer, step)
	}

	isUnaffirmed := c.IsFile && len(c.affirmations) == 0
	isIncomplete := isPositive(factsByKind[PositiveCoverage], now) && !isFullyListed(c, nonVoidFacts)
	if isUnaffirmed || isIncomplete || scope == ScopeExtended {
		answer = worst(answer, Unknown)
	}

	// A seal under a shared key may be another authority's until the issuer affirms its revision.
	// The verdict is then about the earlier revision, as it is for a stranger's seal. See "Later
	// signatures" in docs/formats/signed-values.md.
	if c.SharesCertificate && c.EarlierRevision != "" && len(c.affirmations) == 0 {
		earlier := c
		earlier.Licence = c.EarlierRevision
		earlier.EarlierRevision = ""
		answer |= worst(answer, judgeNames(earlier, nonVoidFacts, now))
	}

	if c.IsForged {
		answer |= Invalid // never wrong about a forgery
	}

	return answer
}

// isFullyListed reports whether the authority has said all that c needs under positive coverage: that its
// licence exists, and, for a sealed file without a date, when it ends.
func isFullyListed(c Credential, facts []*Fact) bool {
	if !c.IsFile && len(eventsUnder(c.Licence, facts)) == 0 {
		return false
	}

	return !c.IsUndated || statedExpiry(c, facts) != 0
}

// isPositive reports whether an authority with these facts about its coverage lists all its licences.
func isPositive(coverage []*Fact, now int64) bool {
	return lastStatusIs(coverage, "made") && coverage[len(coverage)-1].EffectiveAt <= now
}

// ListingTime is the effective time of a listing, which says only that a licence exists, and
// possibly when it expires.
const ListingTime = 24 * 3600

// Forever is the expiry of an event that declares a licence permanent.
const Forever = 253402300799

// StatedExpiry returns the expiry date that the log states for c itself: Forever if c was declared
// permanent, and 0 if no date is known.
func (w *World) StatedExpiry(c Credential) int64 { return statedExpiry(c, w.facts) }

func statedExpiry(c Credential, facts []*Fact) int64 {
	switch affirmation := lastAffirmation(c.Licence, facts); {
	case affirmation == nil:
		return lastExpiry(eventsUnder(c.Licence, facts)).Expires
	case affirmation.IsPermanent:
		return Forever
	default:
		return affirmation.Expires
	}
}

// IsFinal reports whether only a correction ends a status.
func IsFinal(status string) bool {
	return slices.Contains([]string{"rescinded", "cancelled", "lapsed", "revoked", "superseded"}, status)
}

// fold returns the event that decides, or nil: see rules L5 to L8 of docs/spec.md. No event takes
// effect in the future.
func fold(events []*Fact) (decidingEvent *Fact) {
	for _, e := range events {
		switch {
		case slices.ContainsFunc(events, func(other *Fact) bool { return other.Corrects == e }):
		case decidingEvent == nil:
			decidingEvent = e
		case IsFinal(decidingEvent.Status):
			if IsFinal(e.Status) && e.EffectiveAt < decidingEvent.EffectiveAt {
				decidingEvent = e
			}
		case IsFinal(e.Status),
			e.EffectiveAt >= decidingEvent.EffectiveAt,
			decidingEvent.Status == "valid" && e.Status != "valid":
			decidingEvent = e
		}
	}

	return decidingEvent
}

// lastExpiry returns the event that states the licence's expiry, or a zero fact. Among the valid
// events with an expiry, the one with the latest effective time decides. A listing never extends
// a date.
func lastExpiry(events []*Fact) *Fact {
	result := new(Fact)
	for _, e := range events {
		isExtendingListing := e.EffectiveAt == ListingTime && Outlasts(e.Expires, result.Expires)
		if e.Status == "valid" && e.Expires != 0 && e.EffectiveAt >= result.EffectiveAt && !isExtendingListing {
			result = e
		}
	}

	return result
}

func judgeEvents(events []*Fact, now int64) Answer {
	e := fold(events)
	expiry := lastExpiry(events).Expires
	switch {
	case e == nil:
		return Valid
	case e.Status == "valid" && (expiry == 0 || now <= expiry):
		return Valid
	case e.Status == "valid" && now == expiry+1:
		return Valid | Invalid // the endpoint may have read its clock in the second before
	case e.Status == "transferred" || e.Status == "other":
		return Unknown
	}

	return Invalid
}

// judgeCertificate follows step 8 of docs/spec.md. An earlier, milder status does not hide a
// revocation, which means theft.
func judgeCertificate(c Credential, events []*Fact) Answer {
	switch e := fold(events); {
	case e == nil || e.Status == "valid":
		return Valid
	case c.IssuedAt >= e.EffectiveAt:
		return Invalid
	case e.Status == "suspended":
		return Unknown
	case slices.ContainsFunc(events, func(e *Fact) bool { return e.Status == "revoked" && !e.NoReason }):
		return judgeAge(c, e.EffectiveAt)
	case slices.ContainsFunc(events, func(e *Fact) bool { return e.NoReason }) && len(c.affirmations) == 0:
		return Unknown // any affirmation would do
	}

	return Valid
}

// judgeAge judges a credential that must be proven older than cutoff. In these histories only the
// affirmation of a file proves that. It is recorded between its effective time and its
// acknowledgement, so either answer is right if the time lies between them.
func judgeAge(c Credential, cutoff int64) Answer {
	answer := Unknown
	for _, f := range c.affirmations {
		if f.AcknowledgedBefore(cutoff) {
			return Valid
		}

		if f.EffectiveAt < cutoff {
			answer |= Valid
		}
	}

	return answer
}

// judgeCA judges the status of the province's CA. If that CA has certified only the seal's maker,
// the issuer's signature proves the age of the seal: see docs/formats/ofd.md. No proof helps during
// a suspension.
func judgeCA(c Credential, events []*Fact) Answer {
	answer := judgeCertificate(c, events)

	// A root gives no reason when it replaces a CA's certificate (rule V13).
	hasReason := slices.ContainsFunc(events, func(e *Fact) bool { return IsFinal(e.Status) && !e.NoReason })
	if answer == Invalid && fold(events).NoReason && !hasReason {
		return Unknown
	}

	if c.HasOtherCA && answer&Unknown != 0 && fold(events).Status != "suspended" {
		return Valid
	}

	return answer
}

// judgeAnchor follows step 4 of docs/spec.md.
func judgeAnchor(c Credential, periods, compromises []*Fact) Answer {
	answer := atIssue(c, periods, Invalid)
	for _, compromise := range compromises {
		if c.IssuedAt >= compromise.EffectiveAt {
			return Invalid
		}

		// The last trusted position is that of the second before the compromise.
		age := judgeAge(c, compromise.EffectiveAt)
		if compromise.isRewound {
			age |= Unknown // V8 also compares positions, which no longer follow from the times
		}

		answer = worst(answer, age)
	}

	return answer
}

// judgeProvince also doubts every credential of a province that is not admitted now: its
// revocations reach nobody.
func judgeProvince(c Credential, periods []*Fact) Answer {
	a := atIssue(c, periods, Valid)
	if len(periods) > 0 && periods[len(periods)-1].Status != "admitted" {
		return worst(a, Unknown)
	}

	return a
}

// atIssue judges the period in which c was issued. fallback is the answer if c precedes all
// periods.
func atIssue(c Credential, periods []*Fact, fallback Answer) Answer {
	for _, p := range slices.Backward(periods) {
		switch {
		case p.EffectiveAt > c.IssuedAt:
		case p.Status == "suspended":
			return Unknown
		case p.Status == "withdrawn":
			return Invalid
		default:
			return Valid
		}
	}

	return fallback
}
