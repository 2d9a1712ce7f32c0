package coordinator

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
)

// A Change says where a province is to stand.
type Change struct {
	Status   national.Status
	Reason   string
	LastHead *national.HeadRef // of a withdrawn province: the last head that still counts
}

// Change gives a province of the draft another status; the one before goes into its history. A withdrawal is for
// ever, and refused as NotReady unless the last published list has the province suspended: until then its heads go on, and
// by the time the list is signed nobody would hold the one that it names. It returns the entry as it stands now.
func (c *Coordinator) Change(code trust.Province, change Change, now trust.Time) (*national.Province, error) {
	old, err := c.changeable(code)
	switch {
	case err != nil:
		return nil, err
	case old.Status == change.Status:
		return nil, fmt.Errorf("changing %s: it is %s already, since %s", code, old.Status, old.Since)
	case change.Status == national.Withdrawn && change.LastHead == nil:
		return nil, errors.New("withdrawing a province: the last head that still counts is needed")
	case change.Status == national.Withdrawn && (c.published(code) == nil || c.published(code).Status != national.Suspended):
		return nil, trust.Refuse(trust.NotReady, "%s goes on signing heads: suspend it and publish that list, then withdraw it", code)
	}
	e := *old
	e.History = append(slices.Clone(old.History), national.Period{Status: old.Status, Since: old.Since, Reason: old.Reason})
	e.Status, e.Reason, e.LastHead = change.Status, change.Reason, change.LastHead
	e.Since = max(now, old.Since+1) // two changes within one second
	return &e, c.saveDraft(c.Draft.with(e), now)
}

// NewSession gives a province of the draft the session after its present one, with the log state that stands: the way
// out of equivocation, and of a stolen head key that jumped ahead. All numbers of the province begin anew, nothing of an
// old session is taken again, and its cluster goes on from that state once it has published a trust list. A second call
// before the list is published changes the state, not the session: readers would skip a session without need.
//
// A state that no log can have is refused with Contradiction or Malformed, a smaller generation than the session before
// began with as Rollback, a withdrawn province with WrongSuccession.
func (c *Coordinator) NewSession(code trust.Province, state national.LogState, now trust.Time) (*national.Province, error) {
	old, err := c.changeable(code)
	switch {
	case err != nil:
		return nil, err
	case old.LogState != nil && state.Generation < old.LogState.Generation:
		return nil, trust.Refuse(trust.Rollback, "log generation %d of %s, below %d, with which session %d began", state.Generation, code, old.LogState.Generation, old.Session)
	}
	e := *old
	e.LogState = &state
	e.Session = 2
	if published := c.published(code); published != nil {
		e.Session = published.Session + 1
	}
	return &e, c.saveDraft(c.Draft.with(e), now)
}

// RaiseFormat has the next list put a format version in force, which holds for all provinces at once. behind are those whose nodes do not
// all read it: from then on they judge nothing and publish nothing until they have a newer program. A version that is not above the published
// one is refused with Rollback.
func (c *Coordinator) RaiseFormat(version int, behind []trust.Province, now trust.Time) error {
	if err := c.CheckEditable(); err != nil {
		return err
	}
	if c.Last() != nil && version <= c.Last().Policy.FormatVersion {
		return trust.Refuse(trust.Rollback, "format version %d, the published list has %d", version, c.Last().Policy.FormatVersion)
	}
	draft := c.Draft
	draft.Policy.FormatVersion, draft.Behind = version, behind
	return c.saveDraft(draft, now)
}

// changeable returns the province's entry in the draft if it may be changed.
func (c *Coordinator) changeable(code trust.Province) (*national.Province, error) {
	if err := c.CheckEditable(); err != nil {
		return nil, err
	}
	e := c.entry(code)
	switch {
	case e == nil:
		return nil, trust.Refuse(trust.UnknownProvince, "%s is not in the list; admit it first", code)
	case e.Status == national.Withdrawn:
		return nil, trust.Refuse(trust.WrongSuccession, "%s was withdrawn at %s, and a withdrawal is permanent", code, e.Since)
	}
	return e, nil
}
