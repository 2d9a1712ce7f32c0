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

// A View is the state of a cluster after one applied command. It is created by NewView and is
// read-only.
type View struct {
	LocalProvince trust.Province
	National      *national.Document // the list in force, or nil if none has been accepted
	Forks         []Fork             // all proven forks of the national list, in order of arrival
	// IsContested is true while the keys that signed a fork's conflicting list meet the threshold
	// of the list in force. The list in force is then stale.
	IsContested bool
	// Provinces holds the provinces in the national list. A province without data may be absent.
	Provinces map[trust.Province]*Province
	// LatestCommandTime is the latest time that any applied command carried.
	LatestCommandTime trust.Time
	// AppliedIndex is the index of the last applied command.
	AppliedIndex uint64
	// ClusterVersion selects the formats in which the node or mirror stores its data.
	ClusterVersion uint64
	// MaxFormatVersion is the newest format version that this node implements. Zero means
	// national.NewestFormatVersion.
	MaxFormatVersion int

	// Recovery is set while the cluster may be missing data that it published. The cluster then
	// accepts no events and signs nothing.
	Recovery   *Recovery
	LossReport *Loss // the report of the latest recovery that has finished, or nil

	// IsCatchingUp is set from a node's start until it has reached the cluster's commit index. The
	// View may be older than one that the node has shown before.
	IsCatchingUp bool

	// SplitReason describes the disagreement if no majority of this cluster's nodes has the same
	// state. The View must then not be used for verdicts.
	SplitReason string

	provinceCodes       []trust.Province // the keys of Provinces, in ascending order
	newerNationalExists bool             // enough clusters name a newer national list: see NewerNationalSequence
}

// A Fork identifies a fully signed national list that conflicts with a list in the cluster's chain.
// Its proof is kept for ever and may arrive years late, so whether the fork still matters cannot
// depend on when the proof arrived. A fork matters while the keys that signed the conflicting list
// could also sign the next list (see Contests), and stops mattering when those keys are replaced.
//
// A Fork is stored as a CBOR map under its Go field names, so a renamed field needs a cbor tag.
type Fork struct {
	Sequence uint64        // of the cluster's list
	Rival    trust.Digest  // of the conflicting list
	Signers  []trust.KeyID // the keys that signed the conflicting list and were in force when it arrived
}

// Contests reports whether the signers of the conflicting list could also sign the successor of
// nationalList.
func (f Fork) Contests(nationalList *national.Document) bool {
	signerCount := 0
	for _, k := range nationalList.Keys {
		if slices.Contains(f.Signers, k.Key.ID()) {
			signerCount++
		}
	}

	return signerCount >= nationalList.Threshold
}

// A Province is the stored state of one province. It is read-only once it is part of a View. To
// change it, put a modified copy into the next View. Copies share the list cache while List is
// unchanged.
type Province struct {
	Code  trust.Province
	Entry *national.Province // its entry in the View's national list
	List  *list.Indexed      // the accepted trust list, or nil if there has never been one
	// ListKeysRevoked is true if too few signers of List are still listed. A new cluster would
	// reject the list, so it does not count here either.
	ListKeysRevoked bool
	// Head is the last accepted head, or the last signed one if IsLocal, or nil. While Equivocation
	// is set, it is the last undisputed head.
	Head *head.Document
	// HeadRaftIndex is the index of the Raft entry at which Head's payload was created. It is set
	// only if IsLocal.
	HeadRaftIndex uint64
	IsLocal       bool // true for the local province, whose heads this cluster signs
	Log           LogInfo
	// StagedLog is the log including leaves that arrived before their head and do not count yet.
	// Its Size is 0 if there are none.
	StagedLog LogInfo
	// Equivocation proves that the province contradicted itself in this epoch. It is nil if no
	// equivocation is known.
	Equivocation *Evidence
	// IgnoredLeaves lists the leaves that do not count. They remain in the log and are reported.
	IgnoredLeaves IgnoredLeaves
	// TruncatedEventCount is the number of adverse events that this cluster has kept from leaves
	// that new epochs removed. It never decreases.
	TruncatedEventCount uint64
	// MissingLog is the state that the national list pins for the local log. It is set only while
	// the local log is shorter than that state. The cluster is then recovering and fetches the
	// remaining leaves.
	MissingLog *national.LogState
	// HasDiverged is true if the local log differs from the state that the national list names for
	// this epoch. The cluster accepts no batches and signs no heads until a new epoch names a state
	// that it has.
	HasDiverged bool
	// BelowMinHead is true after a recovery until Head has reached the highest head that the peers
	// presented.
	BelowMinHead bool
	// DroppedEntries describes entries of an earlier trust list that List omits, such as a removed
	// anchor. An honest cluster publishes no such list.
	DroppedEntries string
	// SubjectKeyDropped is true if the dropped entries include a subject key. The events under that
	// key cannot be found, so the key counts as missing.
	SubjectKeyDropped bool
	// LocalHeartbeats has one element for each of List.HeartbeatIntervals. It is set only for the
	// cluster's own province; read it through View.HeartbeatState.
	LocalHeartbeats []*LocalHeartbeats
	// LastBatchNumbers has the number of each authority's last batch that counts. It is set only if
	// IsLocal.
	LastBatchNumbers map[string]uint64

	cache *listCache
}

// LogInfo is the extent of a province's status log as the accepted head pins it.
type LogInfo struct {
	Size uint64
	Root trust.Digest
	// NextPosition is the lowest position that the next leaf may have. It exceeds Size if a new
	// epoch removed leaves.
	NextPosition uint64
}

// IgnoredLeaves lists the leaves that do not count, by ascending position. It can be long, so Views
// share its array. Appending to the newest slice does not affect earlier Views.
type IgnoredLeaves []IgnoredLeaf

// An IgnoredLeaf is the position of a leaf that does not count, and why.
type IgnoredLeaf struct {
	Position uint64
	Reason   string
}

// Contains reports whether the leaf at the given position is ignored.
func (il IgnoredLeaves) Contains(position uint64) bool {
	return il.Reason(position) != statuslog.NotIgnored
}

// Reason returns the reason why the leaf at a position does not count, or statuslog.NotIgnored.
func (il IgnoredLeaves) Reason(position uint64) statuslog.IgnoreReason {
	i, found := slices.BinarySearchFunc(il, position, func(l IgnoredLeaf, target uint64) int {
		return cmp.Compare(l.Position, target)
	})
	if !found {
		return statuslog.NotIgnored
	}

	return statuslog.IgnoreReason(il[i].Reason)
}

// A Recovery describes why a cluster may be missing data that it published, and any obstacle to
// recovering that data.
type Recovery struct {
	StartedAt        trust.Time
	Reason           string
	NoOtherProvince  bool             // an operator stated that no other province has its data
	SkippedProvinces []trust.Province // an operator gave up waiting for these provinces
	Problem          string           // the obstacle, if one is known
	NeedsNewEpoch    bool             // nothing else can complete the recovery
	InitialExtent    Extent           // when the recovery began
}

// Evidence is two heads of one epoch, both signed by the province, that cannot both be true.
type Evidence struct {
	A, B   *head.Document
	Fork   *statuslog.Fork // differing leaves of the pinned logs; nil if the heads alone conflict
	Reason string          // from evidence.DescribeContradiction
}

// Proof returns the evidence in its exchange format.
func (e *Evidence) Proof() evidence.Proof {
	kind := evidence.KindHeads
	if e.Fork != nil {
		kind = evidence.KindLeaves
	}

	return evidence.Proof{Kind: kind, Province: e.A.Province, A: e.A.Raw, B: e.B.Raw, Fork: e.Fork}
}

// An Update is untrusted data of one province that the federation asks consensus to accept. It is
// verified in order: the head, the list that it pins, and the leaves up to the pinned size.
type Update struct {
	Province trust.Province
	Head     []byte // the envelope; nil only to stage leaves of Province.MissingLog
	// VerifiedHead is the result of this node's checks of Head, or nil. It is never sent to another
	// node.
	VerifiedHead   *head.Verified
	List           []byte // the envelope, preferably after list.Compress; nil means the stored list
	FirstLeafIndex uint64 // log index of Leaves[0]
	Leaves         [][]byte
}

// ReadHead returns the parsed head, reusing VerifiedHead if it matches. Refusals are those of
// head.Read.
func (u *Update) ReadHead() (*head.Document, error) {
	if u.VerifiedHead != nil && bytes.Equal(u.VerifiedHead.Document().Raw, u.Head) {
		return u.VerifiedHead.Document(), nil
	}

	return head.Read(u.Head)
}

// ReadList parses the list. It returns nil if the update has none. Refusals are those of list.Read.
func (u *Update) ReadList() (*list.Document, error) {
	if u.List == nil {
		return nil, nil
	}

	return list.ReadCompressed(u.List)
}

// NewView returns a copy of v and adds a lazily filled list cache to each Province that needs one.
// Other goroutines must not read v's new Provinces until NewView returns. Provinces of earlier
// Views are not modified.
func NewView(v View) *View {
	v.provinceCodes = slices.Sorted(maps.Keys(v.Provinces))
	heads := make([]*head.Document, 0, len(v.provinceCodes))
	for _, code := range v.provinceCodes {
		p := v.Provinces[code]
		if p.List != nil && (p.cache == nil || p.cache.trustList != p.List) {
			p.cache = newListCache(p.List)
		}

		if p.List == nil && p.cache != nil {
			p.cache = nil
		}

		if p.Head != nil {
			heads = append(heads, p.Head)
		}
	}

	v.newerNationalExists = v.NewerNationalSequence(heads) > 0
	return &v
}

// ProvinceCodes returns the codes of v.Provinces in ascending order. The caller must not modify the
// slice.
func (v *View) ProvinceCodes() []trust.Province { return v.provinceCodes }

// Member returns a province's national entry and stored state. Refusals: NotReady (no national
// list), UnknownProvince.
func (v *View) Member(province trust.Province) (*national.Province, *Province, error) {
	if v.National == nil {
		return nil, nil, trust.Refuse(trust.NotReady, "no national list has been accepted")
	}

	p := v.Provinces[province]
	if p == nil || p.Entry == nil {
		return nil, nil, trust.Refuse(trust.UnknownProvince, "%s is not in national list %d",
			province, v.National.Sequence)
	}

	return p.Entry, p, nil
}

// OtherProvinceCount counts the other admitted provinces. Suspended provinces cannot be queried.
func (v *View) OtherProvinceCount() int {
	n := 0
	for _, p := range v.Provinces {
		if p.Entry != nil && !p.IsLocal && p.Entry.Status == national.Admitted {
			n++
		}
	}

	return n
}

// SubjectKeys provides the subject keys that a node has.
type SubjectKeys interface {
	// SubjectKey returns the key with the given SM3 digest, or nil. It is safe for concurrent use.
	SubjectKey(digest trust.Digest) *statuslog.SubjectKey
}

// A StatusReader stores the status logs of one View. The reader and the View must come from the
// same state. The reader does not know whether a log is complete, so only a Log calls its methods.
type StatusReader interface {
	// Events returns the counting and void events about a subject in log order, up to the size that
	// the View's head pins. An empty authority selects all authorities. A history that is too long
	// is replaced by the result of statuslog.OverflowEntries. After an error the status is unknown.
	// It is safe for concurrent use. For the kind crl, it returns only the last event.
	Events(
		province trust.Province,
		authority string,
		kind statuslog.Kind,
		subject trust.Subject,
	) ([]statuslog.Entry, error)
}
