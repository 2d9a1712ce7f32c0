// Package model is the reference model: a second, much smaller statement of what a federation may
// answer about a credential. TestModel applies a random history of revocations, key thefts,
// restores and network faults to real nodes and to the model, and compares every answer. That finds
// faults in combinations for which nobody would write a test.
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

	Key   string // of the anchor; several anchors may have it, with one certificate
	Shows string // the licence that a file shows, or its licence key; may be empty

	Earlier string // the earlier revision of a file that was sealed again; may be empty

	Lower []string // the lower versions, the highest first

	Outsider Outsider

	Issued int64 // as the credential states it
	Forged bool  // a thief signed it with the anchor's key
	File   bool  // it is a sealed PDF, which is in force only if it is affirmed

	OtherCA bool // the province's CA has not certified the key
	Shared  bool // an anchor of another authority has the same certificate

	affirmations []*Fact // of a file, as far as the reader knows them; set by judge
}

// A Kind says what a fact is about.
type Kind int

// The kinds. Each comment names Fact.About and the values of Fact.Status.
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
	HeartbeatInterval             // an authority; made or dropped
	Grant                         // an authority; granted, or refused because its anchors claim too much
	Membership                    // a province; admitted, suspended or withdrawn
	Pin                           // a province whose keys were stolen
	RootCRL                       // a province; such a status of the CA above all its anchors, from the coordinator
	kinds
)

// A Record is a series of signed documents.
type Record int

// The records.
const (
	StatusLog Record = iota
	TrustList
	NationalList
	records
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
	Kind            Kind
	Province, About string
	Status          string
	Since           int64
	Expires         int64  // of an event or affirmation; 0 if it states none
	Corrects        *Fact  // may be nil
	Asked           string // the status in the request, if the node must log another
	VoidedBy        *Fact  // the pin after which a thief's statement counts for nothing; may be nil

	Supersedes []string // the lower versions of the licence that the statement names
	PassesTo   string   // of an event about a file: the licence that the file shows
	Links      bool     // of an affirmation: it names that licence
	NoReason   bool     // of a revocation by a CA or a root: its entry gives no reason

	fate
}

// A Scope is the part of the truth that an endpoint reports.
type Scope int

// The scopes.
const (
	Status   Scope = iota // the events about the licence
	Verdict               // also its signer, certificate and province
	Sealed                // also the seal: the verdict on a sealed file
	Extended              // the verdict on a sealed PDF with bytes after its issuer's last signature
)

func (f *Fact) concerns(c Credential, s Scope) bool {
	switch {
	case f.reaches(c.Licence), f.reaches(c.Shows), f.About == c.Licence && f.Kind == Affirmation,
		slices.ContainsFunc(c.Lower, f.reaches):
		return true
	case s == Status:
		return f.About == c.Province && f.Kind == Pin
	case f.About == SealOf(c.Anchor), f.Kind == RootCRL && f.About == c.Province && c.OtherCA:
		// that CA has certified the seal's maker
		return s >= Sealed
	}

	return f.About == c.Licence ||
		f.reaches(c.Earlier) ||
		f.About == c.Anchor ||
		f.About == c.Key ||
		f.About == c.Authority ||
		f.About == c.Province
}

// judge returns the right answers about c for a reader that knows exactly these facts, which
// concern c and are in order.
func judge(c Credential, s Scope, facts []*Fact, now int64) Answer {
	var of [kinds][]*Fact
	var counting []*Fact
	for _, f := range facts {
		if !slices.Contains(facts, f.VoidedBy) {
			counting = append(counting, f)
			of[f.Kind] = append(of[f.Kind], f)
		}
	}

	a := judgeNames(c, counting, now)
	if s == Status {
		return a
	}

	// A file contains its earlier revision, which a lookup by one digest does not show.
	a = worst(a, judgeEvents(eventsUnder(c.Earlier, counting), now))
	if c.Outsider != 0 {
		return judgeOutsider(c, &of)
	}

	if len(of[Standing]) == 0 || lastIs(of[Grant], "refused") {
		return judgeUnanchored(c, a, &of)
	}

	c.affirmations = slices.DeleteFunc(of[Affirmation], func(f *Fact) bool { return f.About != c.Licence })
	for _, step := range []Answer{
		judgeCertificate(c, of[Certificate]), judgeCertificate(c, of[CRL]),
		judgeCA(c, of[RootCRL]),
		judgeSeal(c, of[Seal]), judgeSeal(c, of[SealByMaker]),
		judgeAnchor(c, of[Standing], of[Compromise]), judgeProvince(c, of[Membership]),
	} {
		a = worst(a, step)
	}

	if (c.File && len(c.affirmations) == 0) || s == Extended {
		a = worst(a, Unknown)
	}

	if c.Forged {
		a |= Invalid // never wrong about a forgery
	}

	return a
}

// Final reports whether only a correction ends a status.
func Final(status string) bool {
	return slices.Contains([]string{"rescinded", "cancelled", "lapsed", "revoked", "superseded"}, status)
}

// fold returns the event that decides, or nil: see rules L5 to L8 of docs/spec.md. No event takes
// effect in the future.
func fold(events []*Fact) (decides *Fact) {
	for _, e := range events {
		switch {
		case slices.ContainsFunc(events, func(later *Fact) bool { return later.Corrects == e }):
		case decides == nil:
			decides = e
		case Final(decides.Status):
			if Final(e.Status) && e.Since < decides.Since {
				decides = e
			}
		case Final(e.Status), e.Since >= decides.Since, decides.Status == "valid" && e.Status != "valid":
			decides = e
		}
	}

	return decides
}

// lastEnd returns the event that states the end of the licence, or a zero fact. Of the valid events
// with an end, that with the latest effective time decides.
func lastEnd(events []*Fact) *Fact {
	last := new(Fact)
	for _, e := range events {
		if e.Status == "valid" && e.Expires != 0 && e.Since >= last.Since {
			last = e
		}
	}

	return last
}

func judgeEvents(events []*Fact, now int64) Answer {
	e := fold(events)
	end := lastEnd(events).Expires
	switch {
	case e == nil:
		return Valid
	case e.Status == "valid" && (end == 0 || now <= end):
		return Valid
	case e.Status == "valid" && now == end+1:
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
	case c.Issued >= e.Since:
		return Invalid
	case e.Status == "suspended":
		return Unknown
	case slices.ContainsFunc(events, func(e *Fact) bool { return e.Status == "revoked" && !e.NoReason }):
		return judgeAge(c, e.Since)
	case slices.ContainsFunc(events, func(e *Fact) bool { return e.NoReason }) && len(c.affirmations) == 0:
		return Unknown // any affirmation would do
	}

	return Valid
}

// judgeAge judges a credential that must be proven older than a time. In these histories only the
// affirmation of a file proves that. It is recorded between its effective time and its
// acknowledgement, so either answer is right if the time lies between them.
func judgeAge(c Credential, before int64) Answer {
	a := Unknown
	for _, f := range c.affirmations {
		if f.AcknowledgedBefore(before) {
			return Valid
		}

		if f.Since < before {
			a |= Valid
		}
	}

	return a
}

// judgeCA judges the status of the province's CA. If that has certified only the seal's maker, the
// issuer's signature proves the age of the seal: see docs/formats/ofd.md. No proof helps during a
// suspension.
func judgeCA(c Credential, events []*Fact) Answer {
	a := judgeCertificate(c, events)

	// A root gives no reason when it replaces a CA's certificate (rule V13).
	hasReason := slices.ContainsFunc(events, func(e *Fact) bool { return Final(e.Status) && !e.NoReason })
	if a == Invalid && fold(events).NoReason && !hasReason {
		return Unknown
	}

	if c.OtherCA && a&Unknown != 0 && fold(events).Status != "suspended" {
		return Valid
	}

	return a
}

// judgeAnchor follows step 4 of docs/spec.md.
func judgeAnchor(c Credential, periods, thefts []*Fact) Answer {
	a := atIssue(c, periods, Invalid)
	for _, theft := range thefts {
		if c.Issued >= theft.Since {
			return Invalid
		}

		// The last trusted position is that of the second before the theft.
		age := judgeAge(c, theft.Since)
		if theft.rewound {
			age |= Unknown // V8 also compares positions, which no longer follow from the times
		}

		a = worst(a, age)
	}

	return a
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

// atIssue judges the period in which c was issued. before is the answer if c precedes all periods.
func atIssue(c Credential, periods []*Fact, before Answer) Answer {
	for _, p := range slices.Backward(periods) {
		switch {
		case p.Since > c.Issued:
		case p.Status == "suspended":
			return Unknown
		case p.Status == "withdrawn":
			return Invalid
		default:
			return Valid
		}
	}

	return before
}
