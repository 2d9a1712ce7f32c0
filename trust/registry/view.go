package registry

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/compaction"
	"github.com/hutong-project/hutong/trust/evidence"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/statuslog"
	"github.com/hutong-project/hutong/trust/tokenstatus"
)

// A View is what a cluster believed after one applied command. It is made with New and read only.
type View struct {
	Own      trust.Province     // the cluster's own province
	National *national.Document // in force; nil: none has been adopted
	// Contested: a second national list with the same number has been seen. Neither follows the other, so the one in
	// force counts as stale until a list continues it or an operator pins anew.
	Contested bool
	Provinces map[trust.Province]*Province // those of the national list; a code without data may be missing
	Newest    trust.Time                   // the latest time that any applied command carried
	Applied   uint64                       // index of the last applied command
	Reads     int                          // the newest format version by whose rules this node judges; 0: national.NewestFormat

	// Recovering: the cluster may lack what it published. It takes no events and signs nothing; nil: it is settled.
	Recovering *Recovering

	// Split says how the nodes of the own cluster disagree about what it believes, when no majority of them agrees. Nothing can
	// be judged by the View then. Empty: they agree.
	Split string

	codes         []trust.Province // of Provinces, ascending
	nationalAhead bool             // enough clusters name a newer national list: see NewerList
}

// A Province is what is held of one province. Once it is part of a View it is read only; the next one is made by
// copying it, changing the copy and putting that into the next View's map. Copies keep the search index as long as
// List is the same.
type Province struct {
	Code  trust.Province
	Entry *national.Province // its entry in the View's national list
	List  *list.Held         // the adopted trust list; nil: never had one
	// ListKeysRevoked: too few of the keys that signed List are listed any more. Who does not hold it yet would refuse it, so here
	// nothing that rests on it counts either.
	ListKeysRevoked bool
	// Head is the adopted head, or of a Local province the one last signed. While Equivocation is set it is the last
	// undisputed one. Nil: never had one.
	Head *head.Document
	// HeadEntry is an entry of the cluster's log at which Head's payload was made. Of Local provinces only.
	HeadEntry uint64
	Local     bool // this cluster signs its heads: the own province, or a hosted one
	Log       LogInfo
	// Staged is the log with the leaves that came ahead of the head that pins them: they count for nothing yet. Size 0:
	// none are staged.
	Staged LogInfo
	// Equivocation proves that the province contradicted itself in this session; nil: nothing known.
	Equivocation *Evidence
	// NotCounting are the leaves that do not count; they stay in the log and are shown.
	NotCounting Uncounted
	// Diverged: the national list names a log state for this session that the own log does not have. The cluster takes
	// no batch and signs no head until a further session names one that it has.
	Diverged bool
	// Compaction started the generation of the log that is held; nil: the log was never compacted.
	Compaction *compaction.Document
	// Next is the generation of the log that is being made, was refused last, or came in force a moment ago; nil: none of it.
	Next *NextGeneration
	// Shrunk says what the trust list forgot of an earlier one, such as an anchor that vanished instead of being
	// withdrawn. Empty: nothing. Its own cluster would have refused to publish such a list.
	Shrunk string

	index *index
}

// A NextGeneration is what became of the last compaction whose statement a cluster has taken.
type NextGeneration struct {
	Statement trust.Digest
	List      trust.Digest   // the trust list under which what may go is judged
	Since     uint64         // index of the Raft entry that took the statement
	Refusal   *trust.Refusal // why it never will be in force; nil: it was not refused
	InForce   bool           // only what was dropped is still to be removed; false without a Refusal: the nodes are making it
}

// LogInfo is how far a province's status log reaches, as the adopted head pins it.
type LogInfo struct {
	Generation uint64
	Size       uint64
	Root       trust.Digest
	// End is the lowest position that the next leaf may have: at least Size, more where positions were given to leaves
	// that a new session or a compaction took out of the log.
	End uint64
	// HistoryFrom is the first moment whose statuses the log still tells, after batches were dropped in a compaction
	// whose old generation is not held. Zero: all of the past.
	HistoryFrom trust.Time
}

// Uncounted tells why leaves of a log do not count, in ascending order of position. Appending to the newest one leaves those
// of earlier Views as they are, and copies nothing: a province can have very many.
type Uncounted []UncountedLeaf

// An UncountedLeaf is the position of a leaf that does not count, and why.
type UncountedLeaf struct {
	Position uint64
	Why      string
}

// Has reports whether the leaf at a position is among them.
func (u Uncounted) Has(position uint64) bool {
	_, found := slices.BinarySearchFunc(u, position, func(l UncountedLeaf, at uint64) int { return cmp.Compare(l.Position, at) })
	return found
}

// Recovering is why a cluster may lack what it published, and what still stands in the way of finding out.
type Recovering struct {
	Since           trust.Time
	Why             string
	NoOtherProvince bool   // an operator stated that no other province holds anything
	Trouble         string // empty: nothing known yet
	Stuck           bool   // only a new session helps
}

// Evidence is two heads of one session, both signed by the province, that cannot both be true.
type Evidence struct {
	A, B *head.Document
	Fork *statuslog.Fork // different leaves in the logs that they pin; nil: the heads say enough
	Why  string          // the contradiction, as package evidence tells it
}

// Proof returns the evidence in the form in which it is handed on.
func (e *Evidence) Proof() evidence.Proof {
	kind := evidence.Heads
	if e.Fork != nil {
		kind = evidence.Leaves
	}
	return evidence.Proof{Kind: kind, Province: e.A.Province, A: e.A.Raw, B: e.B.Raw, Fork: e.Fork}
}

// An Update is what the federation brought of one province and consensus is asked to adopt, in the order of trust:
// the head, the list that it pins, the leaves up to the log size that it pins. Nothing in it has been believed.
type Update struct {
	Province trust.Province
	Head     []byte // the envelope, as carried
	// Verified is the result of this node's checks of Head, or nil. It is never sent to another node.
	Verified   *head.Verified
	List       []byte // the envelope, as carried; nil: the list that is held
	Generation uint64 // of the log that Leaves belong to
	From       uint64 // log index of Leaves[0]
	Leaves     [][]byte
	Compaction []byte // the statement that starts the log's next generation, as carried; nil: none
}

// ReadHead returns the head as it was read before, or reads it. Refusals are those of head.Read.
func (u *Update) ReadHead() (*head.Document, error) {
	if u.Verified != nil && bytes.Equal(u.Verified.Document().Raw, u.Head) {
		return u.Verified.Document(), nil
	}
	return head.Read(u.Head)
}

// ReadList reads the list; nil where the update has none. Refusals are those of list.Read.
func (u *Update) ReadList() (*list.Document, error) {
	if u.List == nil {
		return nil, nil
	}
	return list.Read(u.List)
}

// New completes v: it copies the struct and gives those of its Provinces that have none yet a search index, which is filled when
// it is needed first. It must have returned before another goroutine reads v's new Provinces; Provinces that were part of an
// earlier View are not written to.
func New(v View) *View {
	v.codes = slices.Sorted(maps.Keys(v.Provinces))
	heads := make([]*head.Document, 0, len(v.codes))
	for _, code := range v.codes {
		p := v.Provinces[code]
		if p.List != nil && (p.index == nil || p.index.of != p.List) {
			p.index = &index{of: p.List}
		}
		if p.Head != nil {
			heads = append(heads, p.Head)
		}
	}
	v.nationalAhead = v.NewerList(heads) > 0
	return &v
}

// Codes returns the codes of v.Provinces in ascending order. The caller must not change it.
func (v *View) Codes() []trust.Province { return v.codes }

// Member returns the national entry of a province and what is held of it. Refusals: NotReady without a national list, UnknownProvince.
func (v *View) Member(code trust.Province) (*national.Province, *Province, error) {
	if v.National == nil {
		return nil, nil, trust.Refuse(trust.NotReady, "no national list has been adopted")
	}
	p := v.Provinces[code]
	if p == nil || p.Entry == nil {
		return nil, nil, trust.Refuse(trust.UnknownProvince, "%s is not in national list %d", code, v.National.Sequence)
	}
	return p.Entry, p, nil
}

// OtherProvinces counts the provinces that have clusters of their own and can be asked: who is suspended is cut off.
func (v *View) OtherProvinces() int {
	n := 0
	for _, p := range v.Provinces {
		if p.Entry != nil && !p.Local && p.Entry.Host == "" && p.Entry.Status == national.Admitted {
			n++
		}
	}
	return n
}

// SubjectKeys are the subject keys of provinces that a node holds.
type SubjectKeys interface {
	// SubjectKey returns the key with that SM3; nil: it is not held. It is safe for concurrent use.
	SubjectKey(digest trust.Digest) *statuslog.SubjectKey
}

// A StatusReader reads the status logs that belong to one View: the View and the reader must come from one state, or a
// verdict would mix two.
type StatusReader interface {
	// Events returns what the counting leaves of p's log, as far as the View's head pins it, say about a subject, in log order:
	// those of one authority, or of all together where none is named, but for authorities that said more than a thousand
	// things of it. No events is an empty answer; an error means that the log could not be
	// read, and then nothing is known about the subject. It is safe for concurrent use.
	Events(p trust.Province, authority string, kind statuslog.Kind, s trust.Subject) ([]statuslog.Entry, error)
	// StatusList returns the newest status list that is held of an address which p's trust list names, signed by who may sign it
	// there. Nil: none is held. The caller must not change it. It is safe for concurrent use.
	StatusList(p trust.Province, address string) (*tokenstatus.List, error)
}
