package province

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/identifier"
	"github.com/hutong-project/hutong/trust/list"
)

// AnchorTerms is what changes in the grant of an anchor; what is empty stays.
type AnchorTerms struct {
	AddTypes, DropTypes     []string
	AddFormats, DropFormats []string
	Name                    string
	Signer                  list.SignerKind
	Coverage                list.CoverageKind
	AddLists                []list.StatusList // one with the address of another takes its place
	DropLists               []string          // addresses
	Force                   bool              // add types that the national list does not grant, or that look misspelt
}

// AnchorTerms changes the grant of the anchor id of the draft, and returns what that changes, a line each, with what becomes of credentials
// that were issued before. What every node would refuse, or would forget a status, is an error.
func (p *Province) AnchorTerms(id string, t AnchorTerms, now trust.Time) (*list.Anchor, []string, error) {
	switch {
	case p.National == nil:
		return nil, nil, ErrNoNational
	case p.pending != nil:
		return nil, nil, ErrPending
	}
	draft := p.Draft.clone()
	a := draft.find(id)
	if a == nil {
		return nil, nil, fmt.Errorf("changing an anchor: there is none with id %.70q; there are %s", id, strings.Join(draft.ids(), " "))
	}
	before := *a
	if err := p.checkTypes(t.AddTypes, t.Force); err != nil {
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
		if known, err := formats.Named(name); err == nil && !slices.Contains(a.Formats, name) {
			dropped[i] = known
		}
	}
	if a.Formats, err = changedSet("format", a.Formats, added, dropped); err != nil {
		return nil, nil, err
	}
	if t.Name != "" {
		a.Name = t.Name
	}
	if t.Signer != "" {
		a.StatusSigner = t.Signer
	}
	if t.Coverage != "" && t.Coverage != a.StatusCoverage.Kind {
		a.StatusCoverage = list.Coverage{Kind: t.Coverage}
		if t.Coverage == list.CoverageLog {
			a.StatusCoverage.Since = now
		}
	}
	if a.StatusLists, err = changedLists(a.StatusLists, t.AddLists, t.DropLists); err != nil {
		return nil, nil, err
	}
	changes := anchorChanges(&before, a)
	if len(changes) == 0 {
		return nil, nil, fmt.Errorf("changing anchor %s: nothing changes", id)
	}
	if err := p.keeps(draft, now); err != nil {
		return nil, nil, err
	}
	changed := *a
	return &changed, changes, p.saveDraft(draft, now)
}

// keeps refuses a draft that would forget something that the last published list says.
func (p *Province) keeps(draft Draft, now trust.Time) error {
	if p.last == nil {
		return nil
	}
	raw, err := p.next(draft, now, DefaultDays).Sign()
	if err != nil {
		return err
	}
	d, err := list.Read(raw)
	if err != nil {
		return err
	}
	return d.CheckKeeps(p.last)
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
		if all[i], err = formats.Named(name); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// checkTypes refuses credential types that the national list does not grant the province, and those that look misspelt: of 21 characters,
// the first 18 of which are the code of the authority that defines the type.
func (p *Province) checkTypes(types []string, force bool) error {
	const authority, whole = 18, 21
	if force {
		return nil
	}
	for _, t := range types {
		if entry := p.Entry(); !entry.MayGrant(t) {
			return trust.Refuse(trust.OverClaim, "national list %d grants %s the types %q, not %q: every node would refuse the anchor; the coordinator widens the grant with `hutong national admit --type`",
				p.National.Sequence, p.Code, strings.Join(entry.Types, " "), t)
		}
		if len(t) == whole && !p.Code.Partner() {
			if _, err := identifier.ParseUSCC(t[:authority]); err != nil {
				return trust.Refuse(trust.Malformed, "credential type %s looks misspelt: %v; if it is right, add --force", t, err)
			}
		}
	}
	return nil
}

// DiscardAnchors takes the anchor id of the draft, or all of them where id is empty, back to the last published list: what was added since is
// gone, and what was changed is as it was.
func (p *Province) DiscardAnchors(id string, now trust.Time) error {
	if p.pending != nil {
		return ErrPending
	}
	draft := p.Draft.clone()
	draft.Anchors = slices.DeleteFunc(draft.Anchors, func(a list.Anchor) bool { return id == "" || a.ID == id })
	if id != "" && len(draft.Anchors) == len(p.Draft.Anchors) {
		return fmt.Errorf("there is no anchor with id %.70q; there are %s", id, strings.Join(draft.ids(), " "))
	}
	if p.last != nil {
		for _, a := range p.last.Anchors {
			if id == "" || a.ID == id {
				draft.insert(a)
			}
		}
	}
	return p.saveDraft(draft, now)
}
