package model

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
)

// A propagation records how far a fact has spread. With the zero value, the fact may or may not
// have taken effect.
type propagation struct {
	order          int              // position in the order in which the facts were last stated
	acknowledgedAt map[string]int64 // by province: when its cluster first confirmed the fact
	isPublished    bool             // other provinces confirmed it too, so it survives the loss of its cluster
	isTruncated    bool             // a new epoch started from a log without it
	isRestated     bool             // it was open, so its place in the log may be that of the later statement
	isRewound      bool             // its province has lost events since, so their positions in the log are used again
}

// IsOpen reports whether the fact may be missing from its own province.
func (f *Fact) IsOpen() bool { return f.acknowledgedAt[f.Province] == 0 || f.isTruncated }

// AcknowledgedBefore reports whether the fact's province had acknowledged it before the second t.
func (f *Fact) AcknowledgedBefore(t int64) bool {
	return f.acknowledgedAt[f.Province] != 0 && f.acknowledgedAt[f.Province] < t
}

// A Node is the knowledge of one real node.
type Node struct {
	province   string
	knownFacts Knowledge
	lostEvents []*Fact // events that left their log after the node last took part in Agree; it may still apply them
}

// Knowledge is a set of facts.
type Knowledge map[*Fact]bool

// Knowledge returns the facts that n must know now. A backup of n has at least these.
func (n *Node) Knowledge() Knowledge { return maps.Clone(n.knownFacts) }

// A World is the history of a federation. The zero value is empty.
type World struct {
	facts     []*Fact // in the order in which they were stated
	factCount int     // includes the dropped facts
	nodes     []*Node

	doubtedEvents   []*Fact          // events that have left the log; a node may remember them as void
	lastHeartbeatAt map[string]int64 // by authority
	stoppedSources  map[string]int64 // by authority; see StopSource
}

// AddNode adds a node to the cluster of a province.
func (w *World) AddNode(province string) *Node {
	w.nodes = append(w.nodes, &Node{province: province, knownFacts: Knowledge{}})
	return w.nodes[len(w.nodes)-1]
}

// Facts returns the facts that may have taken effect, in order.
func (w *World) Facts() []*Fact { return slices.Clone(w.facts) }

// StateFact records that f was signed or sent. From now on any node may know it.
func (w *World) StateFact(f Fact) *Fact {
	f.acknowledgedAt = map[string]int64{}
	f.Serial = w.factCount
	return w.Repeat(&f)
}

// Drop records that f was refused, or that it was lost before it was published.
func (w *World) Drop(f *Fact) {
	w.facts = slices.DeleteFunc(w.facts, func(other *Fact) bool { return other == f })
}

// Repeat records that f was sent again after Drop, and returns it.
func (w *World) Repeat(f *Fact) *Fact {
	w.factCount++
	w.facts = append(w.facts, f)
	f.order = w.factCount
	return f
}

// Acknowledge records that the cluster of a province has confirmed f.
func (w *World) Acknowledge(f *Fact, province string, now int64) {
	if f.acknowledgedAt[province] == 0 {
		f.acknowledgedAt[province] = now
	}
}

// Publish records that other provinces have confirmed f.
func (w *World) Publish(f *Fact) { f.isPublished = true }

// CatchUp records that n must know all that its cluster has acknowledged: it has started, or has
// served a linearizable read.
func (w *World) CatchUp(n *Node) {
	for _, f := range w.facts {
		if f.acknowledgedAt[n.province] != 0 {
			n.knownFacts[f] = true
		}
	}
}

// Agree records that the clusters of these provinces have exchanged everything.
func (w *World) Agree(provinces []string, now int64) {
	for _, f := range w.facts {
		if f.Kind.Record() == NationalList || (slices.Contains(provinces, f.Province) && !f.IsOpen()) {
			f.isPublished = true
			for _, p := range provinces {
				w.Acknowledge(f, p, now)
			}
		}
	}

	for _, n := range w.nodes {
		if slices.Contains(provinces, n.province) {
			n.lostEvents = nil
			w.CatchUp(n)
		}
	}
}

// Restore records that a province's cluster has lost all but the facts in a backup. It must get its
// published facts back.
func (w *World) Restore(province string, backup Knowledge) {
	w.rewind(province)
	for _, f := range w.facts {
		isLocal := f.Province == province && f.Kind.Record() != NationalList
		survives := backup[f] || (isLocal && f.isPublished)
		if !survives {
			delete(f.acknowledgedAt, province)
		}
	}

	for _, n := range w.nodes {
		if n.province == province {
			n.knownFacts = maps.Clone(backup)
			w.CatchUp(n)
		}
	}
}

// rewind records that a province's log may have become shorter.
func (w *World) rewind(province string) {
	for _, f := range w.facts {
		if f.Province == province {
			f.isRewound = true
		}
	}
}

// Truncate records that a new epoch starts from a log without f. An endpoint that had to know f
// must not say valid if f is adverse, or states an expiry that has passed.
func (w *World) Truncate(f *Fact) {
	w.rewind(f.Province)
	f.isTruncated = true
	if !f.isPublished {
		clear(f.acknowledgedAt)
	}
}

// Lose records that a person has accepted the loss of f. Any node may still have it.
func (w *World) Lose(f *Fact) {
	f.isPublished = false
	clear(f.acknowledgedAt)
	if f.Kind == CRL { // Settle does this for the other kinds
		w.doubtedEvents = append(w.doubtedEvents, f)
	}

	for _, n := range w.nodes {
		delete(n.knownFacts, f)
	}
}

// Settle records whether the log of its province has the open fact f, after all faults have healed.
// A node that received f learns of its loss only from the other provinces, so it may apply f until
// its next Agree. A province that is not admitted takes part in none.
func (w *World) Settle(f *Fact, isInLog bool, now int64) {
	if isInLog {
		f.isTruncated = false
		w.Acknowledge(f, f.Province, now)
		return
	}

	w.doubtedEvents = append(w.doubtedEvents, f)
	if !f.isPublished {
		w.Drop(f)
		for _, n := range w.nodes {
			n.lostEvents = append(n.lostEvents, f)
		}
	}
}

// Restate records that an acknowledged statement has repeated or replaced f.
func (w *World) Restate(f *Fact, now int64) {
	f.isRestated = f.isRestated || f.IsOpen()
	w.Settle(f, true, now)
}

// A Statement is the answer of one endpoint about one credential.
type Statement struct {
	Endpoint string
	Scope    Scope
	Answer   Answer
	// AsOf is the time at which the endpoint claims to have been up to date, or 0. It must know
	// what the credential's province had acknowledged before that second.
	AsOf int64
	// IsLive is true if the endpoint reads the node's current state. It must then know what the
	// node must know. The other endpoints relay the answer of another cluster.
	IsLive bool
	// EventsOnly is true if valid means only that the log has nothing against the credential,
	// whatever its authority has yet to report.
	EventsOnly bool
	// WrongRequirement is true if the request required a different holder. In that case, valid is
	// wrong whatever the facts are.
	WrongRequirement bool
	// NoIdentifier is true if the endpoint has only a handle or a subject, which show no version.
	NoIdentifier bool
}

// relevantFacts returns the facts that bear on a statement, and those of them that the endpoint may
// not know.
func (w *World) relevantFacts(n *Node, c Credential, s Statement) (facts, optional []*Fact) {
	for _, f := range w.facts {
		if !f.concerns(c, s.Scope) {
			continue
		}

		mustKnow := (s.IsLive && n.knownFacts[f]) || f.AcknowledgedBefore(s.AsOf)
		mayBeForgotten := func() bool { return f.isTruncated && (s.Answer != Valid || w.isLifted(f)) }
		if !mustKnow || mayBeForgotten() {
			optional = append(optional, f)
		}

		facts = append(facts, f)
	}

	for _, f := range n.lostEvents {
		if f.concerns(c, s.Scope) {
			facts = append(facts, f)
			optional = append(optional, f)
		}
	}

	slices.SortFunc(facts, func(a, b *Fact) int { return cmp.Compare(a.order, b.order) })
	return facts, optional
}

// isLifted reports whether f is not an adverse event, or its authority has since declared the
// subject valid. That settles a void event. An expiry is settled only by another expiry.
func (w *World) isLifted(f *Fact) bool {
	return slices.ContainsFunc(w.facts[slices.Index(w.facts, f):], func(e *Fact) bool {
		if f.Kind == Event && f.Status == "valid" && f.Expires != 0 {
			return e != f && e.Subject == f.Subject && e.Status == "valid" && e.Expires != 0
		}

		if f.Kind == Affirmation && f.Expires != 0 {
			return e != f && e.Subject == f.Subject && e.Kind == Affirmation
		}

		makesSubjectValid := e.Subject == f.Subject && e.Status == "valid"
		return makesSubjectValid && (e.Kind != Affirmation || e == f)
	})
}

// possibleStates yields each set of facts that an endpoint may have. The endpoint receives the log,
// the trust lists and the national lists in order, so it may be missing a suffix of each. It may
// also be missing any open or restated event. The slice is reused.
func possibleStates(facts, optional []*Fact) iter.Seq[[]*Fact] {
	return func(yield func([]*Fact) bool) {
		var walk func(knownFacts, rest []*Fact, isCutOff [recordCount]bool) bool
		walk = func(knownFacts, rest []*Fact, isCutOff [recordCount]bool) bool {
			if len(rest) == 0 {
				return yield(knownFacts)
			}

			f := rest[0]
			mustKnow := !slices.Contains(optional, f)
			isOrdered := f.Kind.Record() != StatusLog || (!f.IsOpen() && !f.isRestated)
			mayKnow := mustKnow || !isOrdered || !isCutOff[f.Kind.Record()]
			if mayKnow && !walk(append(knownFacts, f), rest[1:], isCutOff) {
				return false
			}

			isCutOff[f.Kind.Record()] = isCutOff[f.Kind.Record()] || isOrdered
			return mustKnow || walk(knownFacts, rest[1:], isCutOff)
		}

		walk(nil, facts, [recordCount]bool{})
	}
}

// Check returns an error if one of the statements that n made at the same time about c is wrong.
// Unknown is never wrong. If a statement proves that n knows a fact, n must know it from now on.
func (w *World) Check(n *Node, c Credential, statements []Statement, now int64) error {
	var provenFacts []*Fact
	for _, s := range statements {
		if s.Answer == Unknown {
			continue
		}

		if s.WrongRequirement && s.Answer == Valid {
			return fmt.Errorf("%s says valid; the request demands another holder", s.Endpoint)
		}

		if w.hidesOverdue(n, c, s) {
			return fmt.Errorf("%s says valid; it must know that the authority's heartbeat is overdue", s.Endpoint)
		}

		c := c.SeenIn(s)
		neededFacts, explained := w.explain(n, c, s, now)
		if !explained {
			return fmt.Errorf("%s says %s; by all that it must know, the answer is %s",
				s.Endpoint, s.Answer, w.possibleAnswers(n, c, s, now))
		}

		if s.IsLive {
			provenFacts = append(provenFacts, neededFacts...)
		}
	}

	for _, f := range provenFacts {
		n.knownFacts[f] = true
	}

	return nil
}

// CheckContradiction returns an error if one state of a node has made one endpoint say valid and
// another invalid. The log may be in order while a verdict fails for another reason.
func CheckContradiction(statements []Statement) error {
	for _, s := range statements {
		for _, other := range statements {
			if s.IsLive && other.IsLive && s.Answer == Valid && other.Answer == Invalid && other.Scope <= s.Scope {
				return fmt.Errorf("%s says valid, and %s says invalid", s.Endpoint, other.Endpoint)
			}
		}
	}

	return nil
}

// explain looks for sets of facts that make s right. It returns the optional facts that are in all
// of them.
func (w *World) explain(n *Node, c Credential, s Statement, now int64) (neededFacts []*Fact, ok bool) {
	facts, optional := w.relevantFacts(n, c, s)
	neededFacts = slices.Clone(optional)
	for knownFacts := range possibleStates(facts, optional) {
		if judge(c, s.Scope, knownFacts, now)&s.Answer != 0 {
			ok = true
			neededFacts = slices.DeleteFunc(neededFacts, func(f *Fact) bool { return !slices.Contains(knownFacts, f) })
			if len(neededFacts) == 0 || !s.IsLive {
				break
			}
		}
	}

	return neededFacts, ok
}

func (w *World) possibleAnswers(n *Node, c Credential, s Statement, now int64) (a Answer) {
	for knownFacts := range possibleStates(w.relevantFacts(n, c, s)) {
		a |= judge(c, s.Scope, knownFacts, now)
	}

	return a
}

// HealedAnswers returns the answers that the endpoints of n must reach about c after Agree.
func (w *World) HealedAnswers(n *Node, c Credential, scope Scope, now int64) Answer {
	a := w.possibleAnswers(n, c, Statement{Scope: scope, IsLive: true}, now)
	if slices.ContainsFunc(w.doubtedEvents, func(f *Fact) bool { return f.concerns(c, scope) }) {
		a |= Unknown
	}

	return a
}
