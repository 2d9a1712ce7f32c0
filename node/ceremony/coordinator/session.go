package coordinator

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
)

// NewSession gives a province of the draft the session after its present one, with the log state that stands: the way
// out of equivocation, and of a stolen head key that jumped ahead. All numbers of the province begin anew, nothing of an
// old session is taken again, and its cluster goes on from that state once it has published a trust list. A second call
// before the list is published changes the state, not the session: readers would skip a session without need.
//
// A state that no log can have is refused with Contradiction or Malformed, a smaller generation than the session before
// began with as Rollback, a withdrawn province with WrongSuccession.
func (c *Coordinator) NewSession(code trust.Province, state national.LogState, now trust.Time) (*national.Province, error) {
	if c.pending != nil {
		return nil, ErrPending
	}
	old := c.entry(code)
	switch {
	case old == nil:
		return nil, trust.Refuse(trust.UnknownProvince, "%s is not in the list; admit it first", code)
	case old.Status == national.Withdrawn:
		return nil, trust.Refuse(trust.WrongSuccession, "%s is withdrawn since %s, and a withdrawal is for ever", code, old.Since)
	case old.LogState != nil && state.Generation < old.LogState.Generation:
		return nil, trust.Refuse(trust.Rollback, "log generation %d of %s, below %d, with which session %d began", state.Generation, code, old.LogState.Generation, old.Session)
	}
	e := *old
	e.LogState = &state
	e.Session = 2
	if published := c.published(code); published != nil {
		e.Session = published.Session + 1
	}
	draft := c.Draft
	draft.Provinces = put(draft.Provinces, e)
	return &e, c.saveDraft(draft, now)
}
