package registry

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A View is the state of a cluster after one applied command. It is created by New and is read-only.
type View struct {
	Own      trust.Province     // the cluster's own province
	National *national.Document // in force; nil: none has been accepted
	Forks    []Fork             // all proven forks of the national list, in order of arrival
	// Contested is true while the keys that signed the rival of a fork meet the threshold of the
	// list in force. That list is then stale.
	Contested bool
	// those of the national list; a code without data may be missing
	Provinces map[trust.Province]*Province
	// the latest time that any applied command carried
	Newest trust.Time
	// index of the last applied command
	Applied uint64
	// the newest format version that this node implements; 0: national.NewestFormat
	Reads int

	// Recovering is set while the cluster may lack data that it published. It then accepts no
	// events and signs nothing.
	Recovering *Recovering
	Loss       *Loss // the report of the latest recovery that has finished, or nil

	// CatchingUp is set from a node's start until it has reached the cluster's commit index. The
	// View may be older than one that the node has shown before.
	CatchingUp bool

	// Split describes the disagreement if no majority of this cluster's nodes has the same state.
	// The View must then not be used for verdicts.
	Split string

	codes         []trust.Province // of Provinces, ascending
	nationalAhead bool             // enough clusters name a newer national list: see NewerList
}

// A Fork names a fully signed national list, the rival, that contradicts one of the cluster's
// chain. Its proof is kept for ever and may arrive years late, so whether it still matters cannot
// depend on when it arrived. It matters while the keys that signed the rival could also sign the
// next list (see Contests), and so ends when those keys are replaced.
type Fork struct {
	Sequence uint64        // of the cluster's list
	Rival    trust.Digest  // of the other list
	Signers  []trust.KeyID // the keys that signed the rival, of those in force when it arrived
}

// Contests reports whether the signers of the rival could also sign the successor of n.
func (f Fork) Contests(n *national.Document) bool {
	listed := 0
	for _, k := range n.Keys {
		if slices.Contains(f.Signers, k.Key.ID()) {
			listed++
		}
	}

	return listed >= n.Threshold
}

// A Province is the stored state of one province. It is read-only once it is part of a View. To change
// it, put a modified copy into the next View. Copies share the search index while List is unchanged.
type Province struct {
	Code  trust.Province
	Entry *national.Province // its entry in the View's national list
	List  *list.Indexed      // the accepted trust list; nil: never had one
	// ListKeysRevoked is true if too few signers of List are still listed. A new cluster would
	// reject the list, so it does not count here either.
	ListKeysRevoked bool
	// Head is the last accepted head, or the last signed one if Local, or nil. While Equivocation
	// is set, it is the last undisputed head.
	Head *head.Document
	// HeadEntry is the index of the Raft entry at which Head's payload was created. It is set only
	// if Local.
	HeadEntry uint64
	Local     bool // it is the View's own province, whose heads this cluster signs
	Log       LogInfo
	// Staged is the log including leaves that arrived before their head and do not count yet. Its
	// Size is 0 if there are none.
	Staged LogInfo
	// Equivocation proves that the province contradicted itself in this epoch; nil: nothing known.
	Equivocation *Evidence
	// IgnoredLeaves lists the leaves that do not count. They remain in the log and are reported.
	IgnoredLeaves Uncounted
	// Truncated is the number of adverse events that this cluster has kept from leaves that new
	// epochs removed. It never falls.
	Truncated uint64
	// MissingLog is the state of the own log that the national list pins, while the log is shorter;
	// otherwise nil. The cluster is then recovering, and fetches the rest.
	MissingLog *national.LogState
	// Diverged is true if the local log differs from the state that the national list names for
	// this epoch. The cluster accepts no batches and signs no heads until a new epoch names a state
	// that it has.
	Diverged bool
	// BelowMinHead is true after a recovery until Head has reached the highest head that the peers
	// presented.
	BelowMinHead bool
	// Shrunk describes entries of an earlier trust list that List omits, such as a removed anchor.
	// An honest cluster publishes no such list.
	Shrunk string
	// KeyDropped is true if those entries include a subject key. The events under it cannot be
	// found, so it counts as missing.
	KeyDropped bool
	// OwnHeartbeats has one element for each of List.HeartbeatIntervals. It is set only for the
	// cluster's own province; read it through View.Heartbeat.
	OwnHeartbeats []OwnHeartbeats
	// LastBatches has the number of each authority's last counting batch. It is set only if Local.
	LastBatches map[string]uint64

	index *index
}

// LogInfo is the extent of a province's status log as the accepted head pins it.
type LogInfo struct {
	Size uint64
	Root trust.Digest
	// End is the lowest position of the next leaf. It exceeds Size if a new epoch removed leaves.
	End uint64
	// HistoryFrom is the earliest time that the status data covers. Only an offline pack sets it;
	// zero means the whole past.
	HistoryFrom trust.Time
}

// Uncounted lists the leaves that do not count, by ascending position. It can be long, so Views
// share its array. Appending to the newest slice does not affect earlier Views.
type Uncounted []UncountedLeaf

// An UncountedLeaf is the position of a leaf that does not count, and why.
type UncountedLeaf struct {
	Position uint64
	Why      string
}

// Has reports whether the leaf at a position is among them.
func (u Uncounted) Has(position uint64) bool { return u.Why(position) != statuslog.Counts }

// Why returns the reason why the leaf at a position does not count, or statuslog.Counts.
func (u Uncounted) Why(position uint64) statuslog.Why {
	i, found := slices.BinarySearchFunc(u, position, func(l UncountedLeaf, at uint64) int {
		return cmp.Compare(l.Position, at)
	})
	if !found {
		return statuslog.Counts
	}

	return statuslog.Why(u[i].Why)
}

// Recovering describes why a cluster may lack data that it published, and any obstacle to its recovery.
type Recovering struct {
	Since           trust.Time
	Why             string
	NoOtherProvince bool             // an operator stated that no other province has its data
	Without         []trust.Province // an operator gave up waiting for these provinces
	Problem         string           // the obstacle, if one is known
	Stuck           bool             // only a new epoch helps
	From            Extent           // when it began
}

// Evidence is two heads of one epoch, both signed by the province, that cannot both be true.
type Evidence struct {
	A, B *head.Document
	Fork *statuslog.Fork // differing leaves of the pinned logs; nil if the heads alone conflict
	Why  string          // from evidence.Contradiction
}

// Proof returns the evidence in its exchange format.
func (e *Evidence) Proof() evidence.Proof {
	kind := evidence.Heads
	if e.Fork != nil {
		kind = evidence.Leaves
	}

	return evidence.Proof{Kind: kind, Province: e.A.Province, A: e.A.Raw, B: e.B.Raw, Fork: e.Fork}
}

// An Update is untrusted data of one province that the federation asks consensus to accept. It is
// verified in order: the head, the list that it pins, and the leaves up to the pinned size.
type Update struct {
	Province trust.Province
	Head     []byte // the envelope; nil only to stage leaves of Province.MissingLog
	// Verified is the result of this node's checks of Head, or nil. It is never sent to another node.
	Verified *head.Verified
	List     []byte // the envelope; nil means the stored list
	From     uint64 // log index of Leaves[0]
	Leaves   [][]byte
}

// ReadHead returns the parsed head, reusing Verified if it matches. Refusals are those of head.Read.
func (u *Update) ReadHead() (*head.Document, error) {
	if u.Verified != nil && bytes.Equal(u.Verified.Document().Raw, u.Head) {
		return u.Verified.Document(), nil
	}

	return head.Read(u.Head)
}

// ReadList parses the list. It returns nil if the update has none. Refusals are those of list.Read.
func (u *Update) ReadList() (*list.Document, error) {
	if u.List == nil {
		return nil, nil
	}

	return list.Read(u.List)
}

// New returns a copy of v and adds a lazy search index to each Province that needs one. Other
// goroutines must not read v's new Provinces until New returns. Provinces of earlier Views are not
// modified.
func New(v View) *View {
	v.codes = slices.Sorted(maps.Keys(v.Provinces))
	heads := make([]*head.Document, 0, len(v.codes))
	for _, code := range v.codes {
		p := v.Provinces[code]
		if p.List != nil && (p.index == nil || p.index.of != p.List) {
			p.index = newIndex(p.List)
		}

		if p.List == nil && p.index != nil {
			p.index = nil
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

// Member returns a province's national entry and stored state. Refusals: NotReady (no national
// list), UnknownProvince.
func (v *View) Member(code trust.Province) (*national.Province, *Province, error) {
	if v.National == nil {
		return nil, nil, trust.Refuse(trust.NotReady, "no national list has been accepted")
	}

	p := v.Provinces[code]
	if p == nil || p.Entry == nil {
		return nil, nil, trust.Refuse(trust.UnknownProvince, "%s is not in national list %d", code, v.National.Sequence)
	}

	return p.Entry, p, nil
}

// OtherProvinces counts the other admitted provinces. Suspended provinces cannot be queried.
func (v *View) OtherProvinces() int {
	n := 0
	for _, p := range v.Provinces {
		if p.Entry != nil && !p.Local && p.Entry.Status == national.Admitted {
			n++
		}
	}

	return n
}

// SubjectKeys provides the subject keys that a node has.
type SubjectKeys interface {
	// SubjectKey returns the key with this SM3, or nil. It is safe for concurrent use.
	SubjectKey(digest trust.Digest) *statuslog.SubjectKey
}

// A StatusReader stores the status logs of one View. Both must come from the same state. It does
// not know whether a log is complete, so only a Log calls its methods.
type StatusReader interface {
	// Events returns the counting and void events about a subject in log order, up to the size that
	// the View's head pins. An empty authority selects all authorities. A history that is too long
	// is replaced by a statuslog.Overflow. After an error the status is unknown. It is safe for
	// concurrent use. Of kind crl, it returns only the last event.
	Events(p trust.Province, authority string, kind statuslog.Kind, s trust.Subject) ([]statuslog.Entry, error)
}
