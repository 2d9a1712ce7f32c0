package province

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// A TrustList is the draft of the province's next trust list and the life cycle of the lists built from it.
type TrustList struct {
	*signing.Lifecycle[list.Document]
	Draft Draft

	dir        string
	enrollment *Enrollment
	peers      func() []national.Peer
}

func loadTrustList(dir string, e *Enrollment, peers func() []national.Peer) (l *TrustList, err error) {
	l = &TrustList{dir: dir, enrollment: e, peers: peers}
	if err := keydir.ReadJSON(filepath.Join(dir, draftFile), &l.Draft); err != nil {
		return nil, err
	}
	l.Lifecycle, err = signing.Load(dir, signing.Rules[list.Document]{
		Name: "trust list", Command: "hutong province list",
		Read: list.Read, Next: l.next, Review: l.review,
		Quorum: func(*list.Document) (signing.Quorum, error) { return e.quorum() },
		Header: func(d *list.Document) signing.Header {
			return signing.Header{Session: d.Session, Number: d.Number, Digest: d.Digest, Raw: d.Raw}
		},
	})
	return l, err
}

// A Draft holds the parts of the trust list that the operator chooses.
type Draft struct {
	Anchors            []list.Anchor        `json:"anchors"` // in ascending order of ID
	OperatorStatusKeys []list.StatusKey     `json:"operatorStatusKeys"`
	SubjectKeyDigest   trust.Digest         `json:"subjectKeyDigest,omitzero"`
	EarlierSubjectKeys []trust.Digest       `json:"earlierSubjectKeys,omitzero"`
	SupplyPoints       []string             `json:"supplyPoints"`
	EncryptionKey      *sm2sig.PublicKey    `json:"encryptionKey,omitzero"`
	ApprovalAbove      uint32               `json:"approvalAbove,omitzero"`
	CompleteTypes      []string             `json:"completeTypes,omitzero"`
	OpenedTypes        []string             `json:"openedTypes,omitzero"`
	Counter            []list.CounterFields `json:"counter,omitzero"` // in ascending order of type
	Codes              []pattern.Pattern    `json:"codes,omitzero"`   // in ascending order of ID
}

func (s *State) firstDraft() Draft {
	d := Draft{Anchors: []list.Anchor{}, SupplyPoints: []string{}}
	d.OperatorStatusKeys = []list.StatusKey{{Key: s.newest(OperatorKey, "").Public}}
	d.SubjectKeyDigest = trust.Digest(s.newest(SubjectKey, "").ID)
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
	at, _ := slices.BinarySearchFunc(d.Anchors, a.ID, func(x list.Anchor, id string) int { return cmp.Compare(x.ID, id) })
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
	if err := l.CheckEditable(); err != nil {
		return err
	}
	draft := l.Draft.clone()
	draft.ApprovalAbove = changes
	return l.saveDraft(draft, now)
}

// SetComplete adds credential types to list.List.CompleteTypes in the draft, or removes them. It refuses to add a type that no anchor
// issues, which is likely a typing error, and to remove one that is not there.
func (l *TrustList) SetComplete(types []string, complete bool, now trust.Time) error {
	if err := l.CheckEditable(); err != nil {
		return err
	}
	draft := l.Draft.clone()
	stated := slices.DeleteFunc(slices.Clone(draft.CompleteTypes), func(t string) bool { return slices.Contains(types, t) })
	for _, t := range types {
		switch {
		case !complete && !slices.Contains(draft.CompleteTypes, t):
			return fmt.Errorf("the draft does not state that the type %.40q is complete", t)
		case complete && review.IssuersOf(draft.Anchors, t) == 0:
			return fmt.Errorf("no anchor of the draft issues the type %.40q", t)
		case complete:
			stated = append(stated, t)
		}
	}
	slices.Sort(stated)
	if draft.CompleteTypes = slices.Compact(stated); len(stated) == 0 {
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

// build returns the unsigned list that d yields after the last published one.
func (l *TrustList) build(d Draft, now trust.Time, days int) (*list.Document, error) {
	next := &list.List{
		Version: list.FormatVersion, Province: l.enrollment.Request.Code, Session: 1, Number: 1, Issued: now,
		Anchors: d.Anchors, OperatorStatusKeys: d.OperatorStatusKeys, SupplyPoints: d.SupplyPoints, Peers: l.peers(),
		SubjectKeyDigest: d.SubjectKeyDigest, EarlierSubjectKeys: d.EarlierSubjectKeys, EncryptionKey: d.EncryptionKey,
		ApprovalAbove: d.ApprovalAbove, Codes: d.Codes, CompleteTypes: d.CompleteTypes, OpenedTypes: d.OpenedTypes, Counter: d.Counter,
	}
	if entry := l.enrollment.Entry(); entry != nil {
		next.Session = entry.Session
	}
	if last := l.Last(); last != nil {
		next.Issued = max(now, last.Issued)
		if last.Session == next.Session {
			next.Number, next.Previous = last.Number+1, last.Digest
		}
	}
	next.NextUpdate = next.Issued.Add(time.Duration(days) * 24 * time.Hour)
	raw, err := next.Sign()
	if err != nil {
		return nil, err
	}
	return list.Read(raw)
}

// checkGrantable fails unless the draft is editable and there is a national list to check grants against.
func (l *TrustList) checkGrantable() error {
	if l.enrollment.National == nil {
		return ErrNoNational
	}
	return l.CheckEditable()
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
	return d, d.CheckKeeps(l.Last())
}

// fewExpiring is the number of expiring certificates that a signer reads by name.
const fewExpiring = 4

// review warns of anchors that nodes will reject, that expire soon or before the list, or whose names suggest another province.
func (l *TrustList) review(d *list.Document, now trust.Time) *signing.Preview {
	old := &list.List{}
	if last := l.Last(); last != nil {
		old = &last.List
	}
	preview := &signing.Preview{Title: phrase.New("trust list %d of %s", d.Number, d.Province), NextUpdate: d.NextUpdate}
	changes, types := review.Compare(old, &d.List), l.enrollment.National.Types()
	preview.Changes, preview.Summary = review.NameTypes(types, changes.Lines()), changes.Summarize()
	for i := range preview.Summary {
		preview.Summary[i].Lines = review.NameTypes(types, preview.Summary[i].Lines)
	}
	warn := func(format string, args ...any) {
		preview.Warnings = append(preview.Warnings, phrase.New(format, args...))
	}
	evaluated := list.Evaluate(d, l.enrollment.Entry(), l.enrollment.National.Roots)
	for _, r := range evaluated.Refused {
		warn("every node will reject anchor %s: %s: %s", r.ID, r.Code, phrase.Message(r.Detail))
	}
	for _, c := range d.Counter {
		if t, _ := types.Find(c.Type); t.Sensitive && !slices.Contains(d.OpenedTypes, c.Type) {
			warn("%s is sensitive, so no counter sees its fields at once; `hutong province open` changes that", types.Label(c.Type))
		}
	}
	for _, p := range d.Codes {
		if l.CheckCode(p) != nil {
			warn("every node will ignore the code %s: over-claim: it is not granted", p.ID)
		}
	}
	for _, r := range evaluated.Revoked(l.enrollment.National, now) {
		if a := l.Draft.find(r.ID); a != nil && a.Status == list.Granted {
			warn("anchor %s can sign nothing new: %s", r.ID, phrase.Message(r.Detail))
		}
	}
	expiring := evaluated.Held().Expiring(max(now.Add(list.ExpiryWarning), d.NextUpdate))
	slices.SortStableFunc(expiring, func(a, b *list.Anchored) int { return cmp.Compare(a.Certificate.NotAfter, b.Certificate.NotAfter) })
	for i, a := range expiring {
		if i == fewExpiring {
			warn("%d more certificates expire soon", len(expiring)-i)
			break
		}
		warn("expires soon, so list a renewed certificate with `hutong province anchor renew`: %s until %s", a.ID, a.Certificate.NotAfter)
	}
	for _, a := range d.Anchors {
		for _, other := range l.enrollment.National.Provinces {
			if a.Status == list.Granted && other.Code != d.Province && strings.HasPrefix(a.Name, other.NameZH) {
				warn("check this name before you sign: %s is named %s, which suggests %s (%s)", a.ID, a.Name, other.NameZH, other.Code)
			}
		}
	}
	return preview
}
