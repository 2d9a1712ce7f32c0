package province

import (
	"fmt"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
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
	// Evaluator is shared by the steps of a command, so that they verify each certificate only once.
	Evaluator *list.Evaluator

	dir            string
	membership     *Membership
	peers          func() []national.Peer
	sentRecord     sentListRecord
	isDraftUnsaved bool // see RaiseCoverageStarts, ScheduleListing and ImportPlan.Stage
}

func loadTrustList(dir string, membership *Membership, peers func() []national.Peer) (trustList *TrustList, err error) {
	trustList = &TrustList{Evaluator: new(list.Evaluator), dir: dir, membership: membership, peers: peers}
	if err := keydir.ReadJSON(filepath.Join(dir, draftFile), &trustList.Draft); err != nil {
		return nil, err
	}

	if err := trustList.loadSentLists(); err != nil {
		return nil, err
	}

	trustList.Lifecycle, err = signing.Load(dir, signing.ListKind[list.Document]{
		Name:          "trust list",
		ParentCommand: "hutong province",
		Parse:         list.Read,
		BuildNext:     trustList.buildValidatedList,
		BuildPreview:  trustList.previewList,
		Quorum:        func(*list.Document) (signing.Quorum, error) { return membership.listQuorum() },
		Header: func(d *list.Document) signing.Header {
			return signing.Header{Epoch: d.Epoch, Number: d.Number, Digest: d.Digest, Raw: d.Raw}
		},
	})

	return trustList, err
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
	// Counter is sorted by type.
	Counter []list.CounterFields `json:"counter,omitzero"`
	// Codes is sorted by ID.
	Codes []pattern.Pattern `json:"codes,omitzero"`
	// No command sets Extensions. They are carried over from the previous list.
	Extensions trust.Extensions `json:"extensions,omitzero"`
}

func (s *State) initialDraft() Draft {
	d := Draft{Anchors: []list.Anchor{}, SupplyPoints: []string{}}
	d.OperatorStatusKeys = []list.StatusKey{{Key: s.newestKey(OperatorKey, "").Public}}
	d.SubjectKeyDigest = trust.Digest(s.newestKey(SubjectKey, "").ID)
	d.EncryptionKey = s.newestKey(EncryptionKey, "").Public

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

// searchAnchor returns the index that the anchor with this id has or would have.
func (d *Draft) searchAnchor(id string) (index int, found bool) {
	return sort.Find(len(d.Anchors), func(i int) int { return strings.Compare(id, d.Anchors[i].ID) })
}

func (d *Draft) findAnchor(id string) *list.Anchor {
	index, found := d.searchAnchor(id)
	if !found {
		return nil
	}

	return &d.Anchors[index]
}

func (d *Draft) insertAnchor(anchor list.Anchor) {
	index, _ := d.searchAnchor(anchor.ID)
	d.Anchors = slices.Insert(d.Anchors, index, anchor)
}

// describeAnchorIDs lists the first ids of the draft, for an error message.
func (d *Draft) describeAnchorIDs() string {
	const maxShown = 20

	var ids []string
	for _, anchor := range d.Anchors[:min(len(d.Anchors), maxShown)] {
		ids = append(ids, anchor.ID)
	}

	if len(d.Anchors) > maxShown {
		ids = append(ids, "…")
	}

	return strings.Join(ids, " ")
}

// SetApprovalThreshold sets list.List.ApprovalAbove in the draft.
func (l *TrustList) SetApprovalThreshold(changeCount uint32, now trust.Time) error {
	draft := l.Draft.clone()
	draft.ApprovalAbove = changeCount
	return l.saveDraft(draft, now)
}

// SetTypesComplete adds credential types to list.List.CompleteTypes in the draft, or removes them.
// It refuses to add a type that no anchor issues, which is likely a typing error, and to remove one
// that is not there.
func (l *TrustList) SetTypesComplete(types []string, isComplete bool, now trust.Time) error {
	draft := l.Draft.clone()
	completeTypes := slices.DeleteFunc(slices.Clone(draft.CompleteTypes), func(t string) bool {
		return slices.Contains(types, t)
	})

	for _, t := range types {
		switch {
		case !isComplete && !slices.Contains(draft.CompleteTypes, t):
			return fmt.Errorf("the draft does not state that the type %.40q is complete", t)
		case isComplete && review.CountIssuers(draft.Anchors, t) == 0:
			return fmt.Errorf("no anchor in the draft issues the type %.40q", t)
		case isComplete:
			completeTypes = append(completeTypes, t)
		}
	}

	slices.Sort(completeTypes)
	draft.CompleteTypes = slices.Compact(completeTypes)
	if len(completeTypes) == 0 {
		draft.CompleteTypes = nil
	}

	return l.saveDraft(draft, now)
}

// saveDraft stores d if it yields a well-formed list.
func (l *TrustList) saveDraft(d Draft, now trust.Time) error {
	if _, err := l.buildList(d, now, signing.DefaultLifetimeDays); err != nil {
		return err
	}

	return l.writeDraft(d)
}

func (l *TrustList) writeDraft(d Draft) error {
	if err := keydir.WriteJSON(filepath.Join(l.dir, draftFile), d); err != nil {
		return err
	}

	l.Draft = d
	l.isDraftUnsaved = false
	return nil
}

// draftFromList returns the draft that yields the content of doc.
func draftFromList(doc *list.Document) Draft {
	return Draft{
		Anchors:            doc.Anchors,
		OperatorStatusKeys: doc.OperatorStatusKeys,
		SupplyPoints:       doc.SupplyPoints,
		SubjectKeyDigest:   doc.SubjectKeyDigest,
		EarlierSubjectKeys: doc.EarlierSubjectKeys,
		EncryptionKey:      doc.EncryptionKey,
		ApprovalAbove:      doc.ApprovalAbove,
		Codes:              doc.Codes,
		CompleteTypes:      doc.CompleteTypes,
		OpenedTypes:        doc.OpenedTypes,
		Counter:            doc.Counter,
		Extensions:         doc.Extensions,
	}
}

// undatedList returns the list that draft yields, numbered as the first of the current epoch and
// without dates.
func (l *TrustList) undatedList(draft Draft) *list.List {
	nextList := &list.List{
		Version:            list.FormatVersion,
		Province:           l.membership.Request.Code,
		Epoch:              1,
		Number:             1,
		Anchors:            draft.Anchors,
		OperatorStatusKeys: draft.OperatorStatusKeys,
		SupplyPoints:       draft.SupplyPoints,
		Peers:              l.peers(),
		SubjectKeyDigest:   draft.SubjectKeyDigest,
		EarlierSubjectKeys: draft.EarlierSubjectKeys,
		EncryptionKey:      draft.EncryptionKey,
		ApprovalAbove:      draft.ApprovalAbove,
		Codes:              draft.Codes,
		CompleteTypes:      draft.CompleteTypes,
		OpenedTypes:        draft.OpenedTypes,
		Counter:            draft.Counter,
		Extensions:         draft.Extensions,
	}
	if entry := l.membership.NationalEntry(); entry != nil {
		nextList.Epoch = entry.Epoch
	}

	return nextList
}

// buildList returns the unsigned list that draft yields. It follows the last published list and
// every list that has left the directory.
func (l *TrustList) buildList(draft Draft, now trust.Time, lifetimeDays int) (*list.Document, error) {
	nextList := l.undatedList(draft)
	nextList.Issued = now
	earlierLists := l.sentRecord.Lists
	if lastList := l.LastPublished(); lastList != nil {
		earlierLists = append([]sentList{newSentList(lastList)}, earlierLists...)
	}

	for _, prev := range earlierLists {
		nextList.Issued = max(nextList.Issued, prev.Issued)
		if prev.Epoch == nextList.Epoch && prev.Number >= nextList.Number {
			nextList.Number = prev.Number + 1
			nextList.Previous = prev.Digest
		}
	}

	nextList.NextUpdate = nextList.Issued.Add(time.Duration(lifetimeDays) * 24 * time.Hour)
	return nextList.Draft()
}

// MatchesDraft reports whether doc, which may be nil, is in the current epoch and differs from the
// draft only in its number and dates.
func (l *TrustList) MatchesDraft(doc *list.Document) bool {
	if doc == nil {
		return false
	}

	draftList := l.undatedList(l.Draft)
	draftList.Number = doc.Number
	draftList.Previous = doc.Previous
	draftList.Issued = doc.Issued
	draftList.NextUpdate = doc.NextUpdate
	payload, err := strictjson.Marshal(draftList) // not validated, because doc is valid if they are equal
	return err == nil && sm3.Sum(payload) == doc.Digest
}

// HasUnpublishedChanges reports whether the draft differs from the last published trust list, or from
// the last signed settings. It does not ask the nodes.
func (p *Province) HasUnpublishedChanges() (bool, error) {
	if !p.TrustList.MatchesDraft(p.TrustList.LastPublished()) {
		return true, nil
	}

	lastSettings, err := p.LastSettings()
	if err != nil {
		return false, err
	}

	draftSettings, err := p.DraftSettings()
	if err != nil {
		return false, err
	}

	return len(SettingsChanges(lastSettings, draftSettings, false)) > 0, nil
}

// checkHasNationalList fails unless there is a national list to check grants against.
func (l *TrustList) checkHasNationalList() error {
	if l.membership.NationalList == nil {
		return ErrNoNationalList
	}

	return nil
}

// buildValidatedList builds the next list from the draft and applies the checks that a node applies
// on publication.
func (l *TrustList) buildValidatedList(now trust.Time, lifetimeDays int) (*list.Document, error) {
	if l.membership.NationalList == nil {
		return nil, ErrNoNationalList
	}

	if err := l.checkNoRestoreNeeded(); err != nil {
		return nil, err
	}

	doc, err := l.buildList(l.Draft, now, lifetimeDays)
	if err != nil {
		return nil, err
	}

	if err := admission.CheckDialable("peers", doc.Peers); err != nil {
		return doc, err
	}

	if l.LastPublished() == nil {
		return doc, nil // the first list has no predecessor to compare with
	}

	if err := doc.CheckFollows(l.LastPublished()); err != nil {
		return nil, err
	}

	return doc, doc.CheckKeepsHistory(l.LastPublished())
}
