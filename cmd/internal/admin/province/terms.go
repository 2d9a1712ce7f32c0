package province

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// AnchorTerms are changes to an anchor's grant. Empty fields change nothing.
type AnchorTerms struct {
	AddTypes, DropTypes     []string
	AddFormats, DropFormats []string
	Name                    string
	Since                   trust.Time // the corrected start of the current status
	Signer                  list.SignerKind
	Coverage                list.CoverageKind
	Interval                *uint32  // heartbeat interval in seconds, for the whole authority; 0 removes it
	AddCRLs, DropCRLs       []string // addresses
	Force                   bool     // add types that the national list does not grant, or that look misspelt
}

// ChangeTerms changes an anchor's grant in the draft. It returns one line per change, with the effect
// on existing credentials. It fails if nodes would reject the result or if a status would be lost.
func (l *TrustList) ChangeTerms(id string, t AnchorTerms, now trust.Time) (*list.Anchor, []phrase.Text, error) {
	if err := l.checkGrantable(); err != nil {
		return nil, nil, err
	}

	draft := l.Draft.clone()
	a := draft.find(id)
	if a == nil {
		return nil, nil, fmt.Errorf("changing an anchor: unknown id %.70q; the draft has %s",
			id, strings.Join(draft.ids(), " "))
	}

	before := *a
	if err := l.enrollment.checkTypes(t.AddTypes, t.Force); err != nil {
		return nil, nil, err
	}

	added, err := formatNames(t.AddFormats)
	if err != nil {
		return nil, nil, err
	}

	if a.CredentialTypes, err = changedSet("type", a.CredentialTypes, t.AddTypes, t.DropTypes); err != nil {
		return nil, nil, err
	}

	dropped := slices.Clone(t.DropFormats)
	for i, name := range dropped {
		if known, err := formats.ParseName(name); err == nil && !slices.Contains(a.Formats, name) {
			dropped[i] = known
		}
	}

	if a.Formats, err = changedSet("format", a.Formats, added, dropped); err != nil {
		return nil, nil, err
	}

	a.Name = cmp.Or(t.Name, a.Name)
	a.Since = cmp.Or(t.Since, a.Since)
	a.StatusSigner = cmp.Or(t.Signer, a.StatusSigner)
	if t.Coverage != "" && t.Coverage != a.StatusCoverage.Kind {
		a.StatusCoverage = list.Coverage{Kind: t.Coverage}
		if t.Coverage == list.CoverageLog {
			a.StatusCoverage.Since = now
		}
	}

	if len(t.AddCRLs) > 0 && l.isSingleSigner(a.Certificate) {
		return nil, nil, fmt.Errorf("changing anchor %s: nodes cannot check a CRL for a single signer", id)
	}

	if a.CRLs, err = changedSet("CRL", a.CRLs, t.AddCRLs, t.DropCRLs); err != nil {
		return nil, nil, err
	}

	if len(a.CRLs) == 0 {
		a.CRLs = nil // the list omits the member
	}

	var others []phrase.Text
	if t.Interval != nil {
		others = setInterval(draft.Anchors, a, *t.Interval)
	}

	changes := append(review.AnchorChanges(&before, a), others...)
	if len(changes) == 0 {
		return nil, nil, fmt.Errorf("changing anchor %s: nothing changes", id)
	}

	next, err := l.build(draft, now, signing.DefaultDays)
	if err == nil && l.Last() != nil {
		err = next.CheckKeepsHistory(l.Last())
	}

	if err != nil {
		return nil, nil, err
	}

	if (t.Signer != "" || t.Coverage != "") &&
		a.StatusSigner == list.SignerSelf &&
		a.StatusCoverage.Kind == list.CoverageLog &&
		!draft.hasStatusKey(a.Authority) {
		return nil, nil, errNoStatusKey
	}

	return a, changes, l.saveDraft(draft, now)
}

func changedSet(what string, now, add, drop []string) ([]string, error) {
	now = slices.Clone(now)
	for _, x := range drop {
		at := slices.Index(now, x)
		if at < 0 {
			return nil, fmt.Errorf("there is no %s %.70q to drop; there are %s", what, x, strings.Join(now, " "))
		}

		now = slices.Delete(now, at, at+1)
	}

	for _, x := range add {
		if !slices.Contains(now, x) {
			now = append(now, x)
		}
	}

	return now, nil
}

// formatNames returns formats as trust lists name them.
func formatNames(names []string) ([]string, error) {
	all := make([]string, len(names))
	for i, name := range names {
		var err error
		if all[i], err = formats.ParseName(name); err != nil {
			return nil, err
		}
	}

	return all, nil
}

// DiscardRules resets everything that the command set changes to the last published list. Keys
// stay, because the nodes may have them.
func (l *TrustList) DiscardRules(now trust.Time) error {
	draft := l.Draft.clone()
	last := cmp.Or(l.Last(), new(list.Document))
	draft.ApprovalAbove = last.ApprovalAbove
	draft.Codes = last.Codes
	draft.Counter = last.Counter
	draft.CompleteTypes = last.CompleteTypes
	draft.OpenedTypes = last.OpenedTypes
	return l.saveDraft(draft, now)
}

// DiscardAnchors resets the anchor id, or all anchors if id is empty, to the last published list.
func (l *TrustList) DiscardAnchors(id string, now trust.Time) error {
	draft := l.Draft.clone()
	draft.Anchors = slices.DeleteFunc(draft.Anchors, func(a list.Anchor) bool { return id == "" || a.ID == id })
	if id != "" && len(draft.Anchors) == len(l.Draft.Anchors) {
		return fmt.Errorf("there is no anchor with id %.70q; there are %s", id, strings.Join(draft.ids(), " "))
	}

	if l.Last() != nil {
		for _, a := range l.Last().Anchors {
			if id == "" || a.ID == id {
				draft.insert(a)
			}
		}
	}

	return l.saveDraft(draft, now)
}
