package province

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// A TrustList is the draft of the province's next trust list and the life cycle of the lists built
// from it.
type TrustList struct {
	*signing.Lifecycle[list.Document]
	Draft Draft

	dir        string
	enrollment *Enrollment
	peers      func() []national.Peer
	sent       sentLists
}

func loadTrustList(dir string, e *Enrollment, peers func() []national.Peer) (l *TrustList, err error) {
	l = &TrustList{dir: dir, enrollment: e, peers: peers}
	if err := keydir.ReadJSON(filepath.Join(dir, draftFile), &l.Draft); err != nil {
		return nil, err
	}

	if err := l.loadSent(); err != nil {
		return nil, err
	}

	l.Lifecycle, err = signing.Load(dir, signing.Rules[list.Document]{
		Name:    "trust list",
		Command: "hutong province",
		Read:    list.Read,
		Next:    l.next,
		Review:  l.review,
		Quorum:  func(*list.Document) (signing.Quorum, error) { return e.quorum() },
		Header: func(d *list.Document) signing.Header {
			return signing.Header{Epoch: d.Epoch, Number: d.Number, Digest: d.Digest, Raw: d.Raw}
		},
	})

	return l, err
}

// A Draft holds the parts of the trust list that the operator chooses.
type Draft struct {
	Anchors            []list.Anchor     `json:"anchors"` // in ascending order of ID
	OperatorStatusKeys []list.StatusKey  `json:"operatorStatusKeys"`
	SubjectKeyDigest   trust.Digest      `json:"subjectKeyDigest,omitzero"`
	EarlierSubjectKeys []trust.Digest    `json:"earlierSubjectKeys,omitzero"`
	SupplyPoints       []string          `json:"supplyPoints"`
	EncryptionKey      *sm2sig.PublicKey `json:"encryptionKey,omitzero"`
	ApprovalAbove      uint32            `json:"approvalAbove,omitzero"`
	CompleteTypes      []string          `json:"completeTypes,omitzero"`
	OpenedTypes        []string          `json:"openedTypes,omitzero"`
	// in ascending order of type
	Counter []list.CounterFields `json:"counter,omitzero"`
	// in ascending order of ID
	Codes []pattern.Pattern `json:"codes,omitzero"`
	// no command sets them; they are kept from the list before
	Extensions trust.Extensions `json:"extensions,omitzero"`
}

func (s *State) firstDraft() Draft {
	d := Draft{Anchors: []list.Anchor{}, SupplyPoints: []string{}}
	d.OperatorStatusKeys = []list.StatusKey{{Key: s.newest(OperatorKey, "").Public}}
	d.SubjectKeyDigest = trust.Digest(s.newest(SubjectKey, "").ID)
	d.EncryptionKey = s.newest(EncryptionKey, "").Public

	subjectKeys := s.keysOf(SubjectKey, "")
	for _, k := range subjectKeys[:len(subjectKeys)-1] {
		d.EarlierSubjectKeys = append(d.EarlierSubjectKeys, trust.Digest(k.ID))
	}

	return d
}

func (d Draft) clone() Draft {
	d.OperatorStatusKeys = slices.Clone(d.OperatorStatusKeys)
	d.Anchors = slices.Clone(d.Anchors)
	for i := range d.Anchors {
		d.Anchors[i].History = slices.Clone(d.Anchors[i].History)
		d.Anchors[i].StatusKeys = slices.Clone(d.Anchors[i].StatusKeys)
	}

	return d
}

func (d *Draft) find(id string) *list.Anchor {
	for i := range d.Anchors {
		if d.Anchors[i].ID == id {
			return &d.Anchors[i]
		}
	}

	return nil
}

func (d *Draft) insert(a list.Anchor) {
	at, _ := slices.BinarySearchFunc(d.Anchors, a.ID, func(x list.Anchor, id string) int {
		return cmp.Compare(x.ID, id)
	})

	d.Anchors = slices.Insert(d.Anchors, at, a)
}

func (d *Draft) ids() []string {
	ids := make([]string, len(d.Anchors))
	for i := range d.Anchors {
		ids[i] = d.Anchors[i].ID
	}

	return ids
}

// SetApprovalAbove sets list.List.ApprovalAbove in the draft.
func (l *TrustList) SetApprovalAbove(changes uint32, now trust.Time) error {
	draft := l.Draft.clone()
	draft.ApprovalAbove = changes
	return l.saveDraft(draft, now)
}

// SetComplete adds credential types to list.List.CompleteTypes in the draft, or removes them. It
// refuses to add a type that no anchor issues, which is likely a typing error, and to remove one
// that is not there.
func (l *TrustList) SetComplete(types []string, complete bool, now trust.Time) error {
	draft := l.Draft.clone()
	stated := slices.DeleteFunc(slices.Clone(draft.CompleteTypes), func(t string) bool {
		return slices.Contains(types, t)
	})

	for _, t := range types {
		switch {
		case !complete && !slices.Contains(draft.CompleteTypes, t):
			return fmt.Errorf("the draft does not state that the type %.40q is complete", t)
		case complete && review.CountIssuers(draft.Anchors, t) == 0:
			return fmt.Errorf("no anchor of the draft issues the type %.40q", t)
		case complete:
			stated = append(stated, t)
		}
	}

	slices.Sort(stated)
	draft.CompleteTypes = slices.Compact(stated)
	if len(stated) == 0 {
		draft.CompleteTypes = nil
	}

	return l.saveDraft(draft, now)
}

// saveDraft stores d if it yields a well-formed list.
func (l *TrustList) saveDraft(d Draft, now trust.Time) error {
	if _, err := l.build(d, now, signing.DefaultDays); err != nil {
		return err
	}

	if err := keydir.WriteJSON(filepath.Join(l.dir, draftFile), d); err != nil {
		return err
	}

	l.Draft = d
	return nil
}

// draftOf returns the draft that yields the content of d.
func draftOf(d *list.Document) Draft {
	return Draft{
		Anchors:            d.Anchors,
		OperatorStatusKeys: d.OperatorStatusKeys,
		SupplyPoints:       d.SupplyPoints,
		SubjectKeyDigest:   d.SubjectKeyDigest,
		EarlierSubjectKeys: d.EarlierSubjectKeys,
		EncryptionKey:      d.EncryptionKey,
		ApprovalAbove:      d.ApprovalAbove,
		Codes:              d.Codes,
		CompleteTypes:      d.CompleteTypes,
		OpenedTypes:        d.OpenedTypes,
		Counter:            d.Counter,
		Extensions:         d.Extensions,
	}
}

// content returns the first list of the current epoch that d yields, without its dates.
func (l *TrustList) content(d Draft) *list.List {
	next := &list.List{
		Version:            list.FormatVersion,
		Province:           l.enrollment.Request.Code,
		Epoch:              1,
		Number:             1,
		Anchors:            d.Anchors,
		OperatorStatusKeys: d.OperatorStatusKeys,
		SupplyPoints:       d.SupplyPoints,
		Peers:              l.peers(),
		SubjectKeyDigest:   d.SubjectKeyDigest,
		EarlierSubjectKeys: d.EarlierSubjectKeys,
		EncryptionKey:      d.EncryptionKey,
		ApprovalAbove:      d.ApprovalAbove,
		Codes:              d.Codes,
		CompleteTypes:      d.CompleteTypes,
		OpenedTypes:        d.OpenedTypes,
		Counter:            d.Counter,
		Extensions:         d.Extensions,
	}
	if entry := l.enrollment.Entry(); entry != nil {
		next.Epoch = entry.Epoch
	}

	return next
}

// build returns the unsigned list that d yields after the last published one, and after every list
// that has left the directory.
func (l *TrustList) build(d Draft, now trust.Time, days int) (*list.Document, error) {
	next := l.content(d)
	next.Issued = now
	before := l.sent.Lists
	if last := l.Last(); last != nil {
		before = append([]sentList{sentOf(last)}, before...)
	}

	for _, b := range before {
		next.Issued = max(next.Issued, b.Issued)
		if b.Epoch == next.Epoch && b.Number >= next.Number {
			next.Number = b.Number + 1
			next.Previous = b.Digest
		}
	}

	next.NextUpdate = next.Issued.Add(time.Duration(days) * 24 * time.Hour)
	return unsigned(next)
}

func unsigned(l *list.List) (*list.Document, error) {
	raw, err := l.Sign()
	if err != nil {
		return nil, err
	}

	return list.Read(raw)
}

// IsDraft reports whether d, which may be nil, is in the current epoch and differs from the draft
// only in its number and dates.
func (l *TrustList) IsDraft(d *list.Document) bool {
	if d == nil {
		return false
	}

	same := l.content(l.Draft)
	same.Number = d.Number
	same.Previous = d.Previous
	same.Issued = d.Issued
	same.NextUpdate = d.NextUpdate
	built, err := unsigned(same)
	return err == nil && built.Digest == d.Digest
}

// checkGrantable fails unless there is a national list to check grants against.
func (l *TrustList) checkGrantable() error {
	if l.enrollment.National == nil {
		return ErrNoNational
	}

	return nil
}

// next builds the next list from the draft and applies the checks that a node applies on publication.
func (l *TrustList) next(now trust.Time, days int) (*list.Document, error) {
	if l.enrollment.National == nil {
		return nil, ErrNoNational
	}

	if err := l.checkRestored(); err != nil {
		return nil, err
	}

	d, err := l.build(l.Draft, now, days)
	if err != nil {
		return nil, err
	}

	if err := admission.CheckDialable("peers", d.Peers); err != nil || l.Last() == nil {
		return d, err
	}

	if err := d.CheckFollows(l.Last()); err != nil {
		return nil, err
	}

	return d, d.CheckKeepsHistory(l.Last())
}
