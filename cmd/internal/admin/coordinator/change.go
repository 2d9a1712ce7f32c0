package coordinator

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A StatusChange is a new status for a province.
type StatusChange struct {
	Status   national.Status
	Reason   string
	LastHead *national.HeadRef // for a withdrawal: the last head that counts
}

// ChangeStatus sets a province's status in the draft, appends the old status to its history and
// returns the entry. A withdrawal is permanent, and fails with NotReady unless the last published
// list suspends the province: an admitted province keeps signing heads, so the given last head
// would be outdated before the list is signed.
func (c *Coordinator) ChangeStatus(
	province trust.Province,
	change StatusChange,
	now trust.Time,
) (*national.Province, error) {
	oldEntry, err := c.editableEntry(province)
	switch {
	case err != nil:
		return nil, err
	case oldEntry.Status == change.Status:
		return nil, fmt.Errorf("changing %s: the province has already been %s since %s",
			province, oldEntry.Status, oldEntry.Since)
	case change.Status == national.Withdrawn && change.LastHead == nil:
		return nil, errors.New("withdrawing a province: its last head is required")
	case change.Status == national.Withdrawn &&
		(c.publishedEntry(province) == nil || c.publishedEntry(province).Status != national.Suspended):
		return nil, trust.Refuse(trust.NotReady,
			"cannot withdraw %s while it is still signing heads; suspend it and publish that national list first",
			province)
	}

	entry := change.applyTo(*oldEntry, now)
	return &entry, c.saveDraft(c.Draft.withProvince(entry), now)
}

func (c StatusChange) applyTo(entry national.Province, now trust.Time) national.Province {
	entry.History = append(
		slices.Clone(entry.History),
		national.Period{Status: entry.Status, Since: entry.Since, Reason: entry.Reason},
	)
	entry.Status = c.Status
	entry.Reason = c.Reason
	entry.LastHead = c.LastHead
	entry.Since = max(now, entry.Since+1) // there may be two changes within one second
	return entry
}

// StartEpoch starts the province's next epoch from the given log state. It resolves equivocation,
// or a stolen head key that skipped ahead. The numbers of the province's lists and heads restart,
// and nodes reject all data of older epochs. The province's cluster resumes once it has published a
// trust list. A second call before publication changes the state but not the epoch number.
//
// Refusals: Contradiction or Malformed (an impossible state), WrongSuccession (a withdrawn province).
func (c *Coordinator) StartEpoch(
	province trust.Province,
	logState national.LogState,
	now trust.Time,
) (*national.Province, error) {
	oldEntry, err := c.editableEntry(province)
	if err != nil {
		return nil, err
	}

	entry := *oldEntry
	entry.LogState = &logState
	entry.Epoch = 2
	if publishedEntry := c.publishedEntry(province); publishedEntry != nil {
		entry.Epoch = publishedEntry.Epoch + 1
	}

	if entry.Compromised != nil {
		return &entry, c.saveDraftIfValidSuccessor(c.Draft.withProvince(entry), now)
	}

	return &entry, c.saveDraft(c.Draft.withProvince(entry), now)
}

// RaiseFormatVersion puts a format version in force for all provinces with the next list.
// laggingProvinces lists the provinces with nodes that cannot read that version. They cannot verify
// or publish until they upgrade. A version that does not exceed the published one is rejected with
// Rollback.
func (c *Coordinator) RaiseFormatVersion(version int, laggingProvinces []trust.Province, now trust.Time) error {
	if err := c.CheckEditable(); err != nil {
		return err
	}

	if c.LastPublished() != nil && version <= c.LastPublished().Policy.FormatVersion {
		return trust.Refuse(trust.Rollback,
			"format version %d must be higher than that of the published national list, which is %d",
			version, c.LastPublished().Policy.FormatVersion)
	}

	draft := c.Draft
	draft.Policy.FormatVersion = version
	draft.Behind = laggingProvinces
	return c.saveDraft(draft, now)
}

// editableEntry returns the province's entry in the draft if it may be changed.
func (c *Coordinator) editableEntry(province trust.Province) (*national.Province, error) {
	if err := c.CheckEditable(); err != nil {
		return nil, err
	}

	entry := c.draftEntry(province)
	switch {
	case entry == nil:
		return nil, trust.Refuse(trust.UnknownProvince, "%s is not in the national list; admit it first", province)
	case entry.Status == national.Withdrawn:
		return nil, trust.Refuse(trust.WrongSuccession, "%s was withdrawn at %s, and a withdrawal is permanent",
			province, entry.Since)
	}

	return entry, nil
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

// SetProvinceClocks gives a member its own clocks in the draft. If clocks is nil, the member
// follows the policy again.
func (c *Coordinator) SetProvinceClocks(province trust.Province, clocks *national.Clocks, now trust.Time) error {
	oldEntry, err := c.editableEntry(province)
	if err != nil {
		return err
	}

	entry := *oldEntry
	entry.Clocks = clocks
	return c.saveDraft(c.Draft.withProvince(entry), now)
}
