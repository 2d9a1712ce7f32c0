package review

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A risk is a kind of change that can let a forgery pass, hide a revocation, or turn holders away.
// The worst is first.
type risk int

const (
	riskIdentity risk = iota
	riskOtherAuthority
	riskVouching
	riskRegrant
	riskCompromise
	riskDates
	riskStatusSigner
	riskCoverage
	riskCRL
	riskOfficer
	riskFurtherCertificate
	riskTimeStamp
	riskLiveCode
	riskEpoch
	riskKeys
	riskComplete
	riskCounter
	riskOpened
	riskHolders
	routine // no risk
)

// riskHeadings tell the signer why a change is dangerous.
var riskHeadings = [routine]phrase.Text{
	riskIdentity:           phrase.New("An anchor is removed or becomes another one"),
	riskOtherAuthority:     phrase.New("A certificate names another authority than its anchor"),
	riskVouching:           phrase.New("A CA can make certificates that sign for these subjects"),
	riskRegrant:            phrase.New("A suspended, withdrawn or compromised key is granted again"),
	riskCompromise:         phrase.New("The record of a stolen key changes"),
	riskDates:              phrase.New("A date moves, which changes verdicts on past credentials"),
	riskStatusSigner:       phrase.New("Other keys can revoke and reinstate credentials"),
	riskCoverage:           phrase.New("Status coverage changes, so a revocation may go unnoticed"),
	riskCRL:                phrase.New("CRLs no longer come from where the certificate says"),
	riskOfficer:            phrase.New("Fewer status changes need a second officer"),
	riskFurtherCertificate: phrase.New("A further certificate signs for a listed authority"),
	riskTimeStamp:          phrase.New("A time stamper can prove any time for every authority"),
	riskLiveCode:           phrase.New("Showing such a code can make a credential valid, so it must never be printed"),
	riskEpoch:              phrase.New("A new epoch can bring other list keys and drop logged statuses"),
	riskKeys:               phrase.New("A key of the province changes"),
	riskComplete:           phrase.New("Genuine credentials of issuers that this list lacks become invalid"),
	riskCounter:            phrase.New("Everybody who checks such a credential sees these fields without asking"),
	riskOpened:             phrase.New("Open types, rights to all types and counter fields apply to a sensitive type"),
	riskHolders:            phrase.New("Credentials stop being valid"),
}

// A change is one difference between two trust lists.
type change struct {
	risk      risk
	anchor    string // ID; empty for a change of the list itself
	what      phrase.Text
	technical bool // it is about a key, a digest or an address
}

func (c change) text() phrase.Text {
	if c.anchor == "" {
		return c.what
	}

	return phrase.New("anchor %s %s", c.anchor, c.what)
}

// A Difference is everything that one trust list changes in another, except its number and dates.
type Difference struct {
	changes []change // by risk
	added   []addition
}

func (d *Difference) note(r risk, anchor string, lines ...phrase.Text) {
	for _, line := range lines {
		d.changes = append(d.changes, change{risk: r, anchor: anchor, what: line})
	}
}

func (d *Difference) noteTechnical(r risk, anchor string, lines ...phrase.Text) {
	for _, line := range lines {
		d.changes = append(d.changes, change{risk: r, anchor: anchor, what: line, technical: true})
	}
}

// Lines describes every change, the dangerous ones first.
func (d *Difference) Lines() (lines []phrase.Text) {
	for _, c := range d.changes {
		lines = append(lines, c.text())
	}

	for _, a := range d.added {
		lines = append(lines, a.describe()...)
	}

	return lines
}

// Compare takes an empty old list for the time before the first one.
func Compare(old, new *list.List) *Difference {
	d := &Difference{}
	listed := indexAnchors(old.Anchors)
	kept := map[string]bool{}
	for i := range new.Anchors {
		a := &new.Anchors[i]
		kept[a.ID] = true
		if listed.byID[a.ID] != nil {
			d.compareAnchor(listed.byID[a.ID], a)
		} else {
			d.add(a, listed)
		}
	}

	for _, a := range old.Anchors {
		if !kept[a.ID] {
			d.note(riskIdentity, a.ID, phrase.New("is removed, which no node will accept"))
		}
	}

	if old.Number != 0 && old.Epoch != new.Epoch {
		d.note(riskEpoch, "", phrase.New("epoch %d follows epoch %d", new.Epoch, old.Epoch))
	}

	d.compareKeys(old, new)
	d.compareComplete(old, new)
	d.compareCounter(old, new)
	d.compareOpened(old, new)
	d.compareCodes(old.Codes, new.Codes)
	was := old.ApprovalAbove
	is := new.ApprovalAbove
	if was != 0 && (is == 0 || is > was) {
		d.note(riskOfficer, "", phrase.New("%s; the limit was %d", ApprovalRule(is), was))
	} else if is != was {
		d.note(routine, "", ApprovalRule(is))
	}

	peers := func(l *list.List) (ids []string) {
		for _, p := range l.Peers {
			ids = append(ids, p.ID+" "+strings.Join(p.Addrs, " "))
		}

		return ids
	}

	d.noteTechnical(routine, "", phrase.DiffSets("supply point", old.SupplyPoints, new.SupplyPoints)...)
	d.noteTechnical(routine, "", phrase.DiffSets("peer", peers(old), peers(new))...)
	d.noteTechnical(routine, "", phrase.DiffSets("extension", old.Extensions.Lines(), new.Extensions.Lines())...)
	slices.SortStableFunc(d.changes, func(a, b change) int { return cmp.Compare(a.risk, b.risk) })
	return d
}

// compareComplete notes the types of which the province begins or ceases to state that it has
// listed all issuers.
func (d *Difference) compareComplete(old, new *list.List) {
	for _, t := range new.CompleteTypes {
		if !slices.Contains(old.CompleteTypes, t) {
			d.note(
				riskComplete,
				"",
				phrase.New("all issuers of the type %s are listed; authorities: %d", t, IssuersOf(new.Anchors, t)),
			)
		}
	}

	for _, t := range old.CompleteTypes {
		if !slices.Contains(new.CompleteTypes, t) {
			d.note(routine, "", phrase.New("the type %s may have issuers that are not listed", t))
		}
	}
}

// compareKeys notes the keys of the province. Those of the first list replace none.
func (d *Difference) compareKeys(old, new *list.List) {
	operator := riskStatusSigner
	other := riskKeys
	if old.Number == 0 {
		operator = routine
		other = routine
	}

	d.noteTechnical(
		operator,
		"",
		phrase.DiffSets("operator status key", keyIDs(old.OperatorStatusKeys), keyIDs(new.OperatorStatusKeys))...,
	)
	d.noteTechnical(other, "", phrase.DiffSets("encryption key", encryptionKeyIDs(old), encryptionKeyIDs(new))...)
	short := func(l *list.List) (digests []string) {
		for _, d := range l.SubjectKeyDigests() {
			digests = append(digests, d.Short())
		}

		return digests
	}

	lines := phrase.DiffSets("subject key", short(old), short(new))
	if len(lines) == 0 && !slices.Equal(old.SubjectKeyDigests(), new.SubjectKeyDigests()) {
		lines = append(lines, phrase.New("subject keys, newest first: %s", strings.Join(short(new), " ")))
	} else if slices.Contains(new.EarlierSubjectKeys, old.SubjectKeyDigest) {
		lines = append(lines, phrase.New("subject key %s becomes an earlier key", old.SubjectKeyDigest.Short()))
	}

	d.noteTechnical(other, "", lines...)
}

// ApprovalRule describes a value of list.List.ApprovalAbove.
func ApprovalRule(above uint32) phrase.Text {
	if above == 0 {
		return phrase.New("no status change needs a second officer")
	}

	return phrase.New("final changes, certificates and more than %d changes a day need a second officer", above)
}

// keyIDs describes keys with their spans, so that closing a span appears as a change.
func keyIDs(keys []list.StatusKey) []phrase.Text {
	ids := make([]phrase.Text, len(keys))
	for i, k := range keys {
		ids[i] = phrase.New("%s from %d", k.Key.ID().Short(), k.From)
		if k.Until != nil {
			ids[i] = phrase.New("%s from %d until %d", k.Key.ID().Short(), k.From, *k.Until)
		}
	}

	return ids
}
