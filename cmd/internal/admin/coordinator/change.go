package coordinator

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A Change is a new status for a province.
type Change struct {
	Status   national.Status
	Reason   string
	LastHead *national.HeadRef // for a withdrawal: the last head that counts
}

// Change sets a province's status in the draft, appends the old status to its history and returns
// the entry. A withdrawal is permanent. It fails with NotReady unless the last published list
// suspends the province. An admitted province keeps signing heads, so the named last head would be
// outdated before the list is signed.
func (c *Coordinator) Change(code trust.Province, change Change, now trust.Time) (*national.Province, error) {
	old, err := c.changeable(code)
	switch {
	case err != nil:
		return nil, err
	case old.Status == change.Status:
		return nil, fmt.Errorf("changing %s: it is already %s, since %s", code, old.Status, old.Since)
	case change.Status == national.Withdrawn && change.LastHead == nil:
		return nil, errors.New("withdrawing a province: its last head is required")
	case change.Status == national.Withdrawn &&
		(c.published(code) == nil || c.published(code).Status != national.Suspended):
		return nil, trust.Refuse(
			trust.NotReady,
			"%s is still signing heads: suspend it and publish that list, then withdraw it",
			code,
		)
	}

	e := change.applyTo(*old, now)
	return &e, c.saveDraft(c.Draft.with(e), now)
}

func (c Change) applyTo(e national.Province, now trust.Time) national.Province {
	e.History = append(slices.Clone(e.History), national.Period{Status: e.Status, Since: e.Since, Reason: e.Reason})
	e.Status = c.Status
	e.Reason = c.Reason
	e.LastHead = c.LastHead
	e.Since = max(now, e.Since+1) // two changes within one second
	return e
}

// NewEpoch starts the province's next epoch from the given log state. It resolves equivocation, or
// a stolen head key that skipped ahead. The numbers of the province's lists and heads restart, and
// nodes reject all data of older epochs. Its cluster continues once it has published a trust list.
// A second call before publication changes the state but not the epoch number.
//
// Refusals: Contradiction or Malformed (an impossible state), WrongSuccession (a withdrawn province).
func (c *Coordinator) NewEpoch(
	code trust.Province,
	state national.LogState,
	now trust.Time,
) (*national.Province, error) {
	old, err := c.changeable(code)
	if err != nil {
		return nil, err
	}

	e := *old
	e.LogState = &state
	e.Epoch = 2
	if published := c.published(code); published != nil {
		e.Epoch = published.Epoch + 1
	}

	if e.Compromised != nil {
		return &e, c.saveSuccessor(c.Draft.with(e), now)
	}

	return &e, c.saveDraft(c.Draft.with(e), now)
}

// RaiseFormat puts a format version in force for all provinces with the next list. behind lists the
// provinces with nodes that cannot read it. They cannot verify or publish until they upgrade. A
// version that does not exceed the published one is rejected with Rollback.
func (c *Coordinator) RaiseFormat(version int, behind []trust.Province, now trust.Time) error {
	if err := c.CheckEditable(); err != nil {
		return err
	}

	if c.Last() != nil && version <= c.Last().Policy.FormatVersion {
		return trust.Refuse(trust.Rollback, "format version %d, the published list has %d",
			version, c.Last().Policy.FormatVersion)
	}

	draft := c.Draft
	draft.Policy.FormatVersion = version
	draft.Behind = behind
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
		return nil, trust.Refuse(trust.WrongSuccession, "%s was withdrawn at %s, and a withdrawal is permanent",
			code, e.Since)
	}

	return e, nil
}

// SetPolicy stores the clocks and the skew for all members in the draft. Refusals: Malformed and
// Contradiction (limits of the format).
func (c *Coordinator) SetPolicy(clocks national.Clocks, skew int, now trust.Time) error {
	if err := c.CheckEditable(); err != nil {
		return err
	}

	draft := c.Draft
	draft.Policy.Clocks = clocks
	draft.Policy.Skew = skew
	return c.saveDraft(draft, now)
}

// SetClocks gives a member its own clocks in the draft. With nil it follows the policy again.
func (c *Coordinator) SetClocks(code trust.Province, clocks *national.Clocks, now trust.Time) error {
	old, err := c.changeable(code)
	if err != nil {
		return err
	}

	e := *old
	e.Clocks = clocks
	return c.saveDraft(c.Draft.with(e), now)
}
