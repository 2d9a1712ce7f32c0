package model

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
)

// A fate says how far a fact has come. A fact without any may or may not have taken effect.
type fate struct {
	order        int              // in which the facts were last stated
	acknowledged map[string]int64 // when the cluster of a province first confirmed it
	published    bool             // other provinces confirmed it too, so it survives the loss of its cluster
	truncated    bool             // a new epoch started from a log without it
	restated     bool             // it was open, so its place in the log may be that of the later statement
	rewound      bool             // its province has lost events since, so their positions in the log are used again
}

// Open reports whether the fact's province may lack it.
func (f *Fact) Open() bool { return f.acknowledged[f.Province] == 0 || f.truncated }

// AcknowledgedBefore reports whether the fact's province had acknowledged it before the second t.
func (f *Fact) AcknowledgedBefore(t int64) bool {
	return f.acknowledged[f.Province] != 0 && f.acknowledged[f.Province] < t
}

// A Node is the knowledge of one real node.
type Node struct {
	province string
	knows    Knowledge
	lost     []*Fact // events that left their log after the node last took part in Agree; it may still apply them
}

// Knowledge is a set of facts.
type Knowledge map[*Fact]bool

// Knowledge returns the facts that n must know now. A backup of n has at least these.
func (n *Node) Knowledge() Knowledge { return maps.Clone(n.knows) }

// A World is the history of a federation. The zero value is empty.
type World struct {
	facts  []*Fact // in the order in which they were stated
	stated int     // number of facts, including the dropped ones
	nodes  []*Node

	doubted        []*Fact          // events that have left the log; a node may remember them as void
	heartbeats     map[string]int64 // when each authority last sent an issuer heartbeat
	stoppedSources map[string]int64 // by authority; see StopSource
}

// AddNode adds a node to the cluster of a province.
func (w *World) AddNode(province string) *Node {
	w.nodes = append(w.nodes, &Node{province: province, knows: Knowledge{}})
	return w.nodes[len(w.nodes)-1]
}

// Facts returns the facts that may have taken effect, in order.
func (w *World) Facts() []*Fact { return slices.Clone(w.facts) }

// State records that f was signed or sent. From now on any node may know it.
func (w *World) State(f Fact) *Fact {
	f.acknowledged = map[string]int64{}
	return w.Repeat(&f)
}

// Drop records that f was refused, or that it was lost before it was published.
func (w *World) Drop(f *Fact) {
	w.facts = slices.DeleteFunc(w.facts, func(other *Fact) bool { return other == f })
}

// Repeat records that f was sent again after Drop, and returns it.
func (w *World) Repeat(f *Fact) *Fact {
	w.stated++
	w.facts = append(w.facts, f)
	f.order = w.stated
	return f
}

// Acknowledge records that the cluster of a province has confirmed f.
func (w *World) Acknowledge(f *Fact, province string, now int64) {
	if f.acknowledged[province] == 0 {
		f.acknowledged[province] = now
	}
}

// Publish records that other provinces have confirmed f.
func (w *World) Publish(f *Fact) { f.published = true }

// CatchUp records that n must know all that its cluster has acknowledged: it has started, or has
// served a linearizable read.
func (w *World) CatchUp(n *Node) {
	for _, f := range w.facts {
		if f.acknowledged[n.province] != 0 {
			n.knows[f] = true
		}
	}
}

// Agree records that the clusters of these provinces have exchanged everything.
func (w *World) Agree(provinces []string, now int64) {
	for _, f := range w.facts {
		if f.Kind.Record() == NationalList || (slices.Contains(provinces, f.Province) && !f.Open()) {
			f.published = true
			for _, p := range provinces {
				w.Acknowledge(f, p, now)
			}
		}
	}

	for _, n := range w.nodes {
		if slices.Contains(provinces, n.province) {
			n.lost = nil
			w.CatchUp(n)
		}
	}
}

// Restore records that a province's cluster has lost all but the facts in a backup. It must get its
// published facts back.
func (w *World) Restore(province string, backup Knowledge) {
	w.rewind(province)
	for _, f := range w.facts {
		if own := f.Province == province && f.Kind.Record() != NationalList; !backup[f] && !(own && f.published) {
			delete(f.acknowledged, province)
		}
	}

	for _, n := range w.nodes {
		if n.province == province {
			n.knows = maps.Clone(backup)
			w.CatchUp(n)
		}
	}
}

// rewind records that a province's log may have become shorter.
func (w *World) rewind(province string) {
	for _, f := range w.facts {
		if f.Province == province {
			f.rewound = true
		}
	}
}

// Truncate records that a new epoch starts from a log without f. An endpoint that had to know f
// must not say valid if f is adverse, or states an end that has passed.
func (w *World) Truncate(f *Fact) {
	w.rewind(f.Province)
	f.truncated = true
	if !f.published {
		clear(f.acknowledged)
	}
}

// Lose records that a person has accepted the loss of f. Any node may still have it.
func (w *World) Lose(f *Fact) {
	f.published = false
	clear(f.acknowledged)
	if f.Kind == CRL { // Settle does this for the other kinds
		w.doubted = append(w.doubted, f)
	}

	for _, n := range w.nodes {
		delete(n.knows, f)
	}
}

// Settle records whether the log of its province has the open fact f, after all has healed. A node
// that received f learns of its loss only from the other provinces, so it may apply f until its
// next Agree. A province that is not admitted takes part in none.
func (w *World) Settle(f *Fact, logged bool, now int64) {
	if logged {
		f.truncated = false
		w.Acknowledge(f, f.Province, now)
		return
	}

	w.doubted = append(w.doubted, f)
	if !f.published {
		w.Drop(f)
		for _, n := range w.nodes {
			n.lost = append(n.lost, f)
		}
	}
}

// Restate records that an acknowledged statement has repeated or replaced f.
func (w *World) Restate(f *Fact, now int64) {
	f.restated = f.restated || f.Open()
	w.Settle(f, true, now)
}

// A Statement is the answer of one endpoint about one credential.
type Statement struct {
	Endpoint string
	Scope    Scope
	Says     Answer
	// AsOf is the time at which the endpoint claims to have been up to date, or 0. It must know
	// what the credential's province had acknowledged before that second.
	AsOf int64
	// Live is true if the endpoint reads the node's current state. It must then know what the node must
	// know. The other endpoints hand out dated documents, or relay the answer of another cluster.
	Live bool
	// EventsOnly is true if valid means only that the log has nothing against the credential,
	// whatever its authority has yet to report.
	EventsOnly bool
	// WrongDemand is true if the request has demanded another holder. No facts make valid right then.
	WrongDemand bool
	// NoIdentifier is true if the endpoint has only a handle or a subject, which show no version.
	NoIdentifier bool
}

// split returns the facts that bear on a statement, and those of them that the endpoint may lack.
func (w *World) split(n *Node, c Credential, s Statement) (facts, optional []*Fact) {
	for _, f := range w.facts {
		if !f.concerns(c, s.Scope) {
			continue
		}

		must := (s.Live && n.knows[f]) || f.AcknowledgedBefore(s.AsOf)
		if !must || (f.truncated && (s.Says != Valid || w.lifted(f))) {
			optional = append(optional, f)
		}

		facts = append(facts, f)
	}

	for _, f := range n.lost {
		if f.concerns(c, s.Scope) {
			facts = append(facts, f)
			optional = append(optional, f)
		}
	}

	slices.SortFunc(facts, func(a, b *Fact) int { return cmp.Compare(a.order, b.order) })
	return facts, optional
}

// lifted reports whether f is no adverse event, or its authority has since declared the subject
// valid. That settles a void event. An end is settled only by another end.
func (w *World) lifted(f *Fact) bool {
	return slices.ContainsFunc(w.facts[slices.Index(w.facts, f):], func(e *Fact) bool {
		if f.Kind == Event && f.Status == "valid" && f.Expires != 0 {
			return e != f && e.About == f.About && e.Status == "valid" && e.Expires != 0
		}

		if f.Kind == Affirmation && f.Expires != 0 {
			return e != f && e.About == f.About && e.Kind == Affirmation
		}

		return e.About == f.About && e.Status == "valid" && (e.Kind != Affirmation || e == f)
	})
}

// states yields each set of facts that an endpoint may have. It receives the log, the trust lists
// and the national lists in order, so it lacks an end of each. It may also lack any open or
// restated event. The slice is reused.
func states(facts, optional []*Fact) iter.Seq[[]*Fact] {
	return func(yield func([]*Fact) bool) {
		var walk func(known, rest []*Fact, ended [records]bool) bool
		walk = func(known, rest []*Fact, ended [records]bool) bool {
			if len(rest) == 0 {
				return yield(known)
			}

			f := rest[0]
			must := !slices.Contains(optional, f)
			ordered := f.Kind.Record() != StatusLog || (!f.Open() && !f.restated)
			if (must || !ordered || !ended[f.Kind.Record()]) && !walk(append(known, f), rest[1:], ended) {
				return false
			}

			ended[f.Kind.Record()] = ended[f.Kind.Record()] || ordered
			return must || walk(known, rest[1:], ended)
		}

		walk(nil, facts, [records]bool{})
	}
}

// Check returns an error if one of the statements that n made at the same time about c is wrong.
// Unknown is never wrong. If a statement proves that n knows a fact, n must know it from now on.
func (w *World) Check(n *Node, c Credential, statements []Statement, now int64) error {
	var proven []*Fact
	for _, s := range statements {
		if s.Says == Unknown {
			continue
		}

		if s.WrongDemand && s.Says == Valid {
			return fmt.Errorf("%s says valid; the request demands another holder", s.Endpoint)
		}

		if w.hidesOverdue(n, c, s) {
			return fmt.Errorf("%s says valid; it must know that the authority's heartbeat is overdue", s.Endpoint)
		}

		c := c.SeenIn(s)
		needed, explained := w.explain(n, c, s, now)
		if !explained {
			return fmt.Errorf("%s says %s; by all that it must know, the answer is %s",
				s.Endpoint, s.Says, w.answers(n, c, s, now))
		}

		if s.Live {
			proven = append(proven, needed...)
		}
	}

	for _, f := range proven {
		n.knows[f] = true
	}

	return nil
}

// Contradiction returns an error if one state of a node has made one endpoint say valid and another
// invalid. The log may be in order while a verdict fails for another reason.
func Contradiction(statements []Statement) error {
	for _, s := range statements {
		for _, other := range statements {
			if s.Live && other.Live && s.Says == Valid && other.Says == Invalid && other.Scope <= s.Scope {
				return fmt.Errorf("%s says valid, and %s says invalid", s.Endpoint, other.Endpoint)
			}
		}
	}

	return nil
}

// explain looks for sets of facts that make s right. It returns the optional facts that are in all
// of them.
func (w *World) explain(n *Node, c Credential, s Statement, now int64) (needed []*Fact, explained bool) {
	facts, optional := w.split(n, c, s)
	needed = slices.Clone(optional)
	for known := range states(facts, optional) {
		if judge(c, s.Scope, known, now)&s.Says != 0 {
			explained = true
			needed = slices.DeleteFunc(needed, func(f *Fact) bool { return !slices.Contains(known, f) })
			if len(needed) == 0 || !s.Live {
				break
			}
		}
	}

	return needed, explained
}

func (w *World) answers(n *Node, c Credential, s Statement, now int64) (a Answer) {
	for known := range states(w.split(n, c, s)) {
		a |= judge(c, s.Scope, known, now)
	}

	return a
}

// Healed returns the answers that the endpoints of n must reach about c after Agree.
func (w *World) Healed(n *Node, c Credential, scope Scope, now int64) Answer {
	a := w.answers(n, c, Statement{Scope: scope, Live: true}, now)
	if slices.ContainsFunc(w.doubted, func(f *Fact) bool { return f.concerns(c, scope) }) {
		a |= Unknown
	}

	return a
}
