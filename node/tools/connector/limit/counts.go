package limit

import (
	"context"
	"errors"
	"strings"

	"github.com/hutong-project/hutong/node/tools/connector/compare"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// pendingCounts counts pending rows for the mass-change limit.
type pendingCounts struct {
	ChangeCounts
	impliedAdverse int // the adverse rows that other rows imply
	newAdverse     int // the adverse rows that no budget has seen
	unreadable     int // the flawed rows that are adverse changes; Adverse does not include them
	misnamed       int // the growth of the rows that may be missing rows under a garbled name
	repairs        int // the lifting rows that no budget counts; see rules.Effect.IsRepair

	archived          sourceRowCount // missing rows whose licences would not pass anyway
	garbled           sourceRowCount // rows that have lost their status or their file's expiry date
	unreadableInForce sourceRowCount // the garbled rows that have lost the status of a licence in force
	withoutExpiry     sourceRowCount // the other garbled rows of licences in force

	latestPass    uint64 // pass of the newest row that counts
	wasHeldBefore bool   // a row needs a confirmation whatever the counts are
	restore       restoreSigns
}

// restoreSigns holds what suggests that a table without times of change has been restored from a backup. Such a
// table shows older statuses as if they were new, and lacks what was added after the backup.
type restoreSigns struct {
	liftsAnyStatus bool // a row without a time makes a licence valid again
	liftsOwnStatus bool // it does so after the table itself has shown an adverse status

	lacksAnyRow      bool // a row has left the table without having ended, even one with an irregular name
	lacksRegularRow  bool // such a row had a regular name, so its removal was not the repair of a typing error
	lacksFinalStatus bool // a final status, such as a revocation, has left the table
}

// A sourceRowCount estimates how many rows of the source lie behind some of the connector's rows. One
// source row can give rows for a licence, its key, its lower versions and each revision of its file.
type sourceRowCount struct{ licences, filesOfLicences, otherFiles int }

// add counts r if it is the main row of a licence or a file. The other rows come from the same source rows.
func (c *sourceRowCount) add(r *rules.Row) {
	switch {
	case r.IsLicenceKey(), r.ImpliedByHigherVersion:
	case r.Key.Kind() == statuslog.KindCredential:
		c.licences++
	case !r.AffirmsFile: // an earlier revision, or a row that names nothing
	case r.LicenceSubjects == nil, r.UsesLicenceKey:
		c.otherFiles++
	default:
		c.filesOfLicences++
	}
}

// total returns the estimate. One source row may give both a licence and its file, so those two are not added.
func (c *sourceRowCount) total() int { return max(c.licences, c.filesOfLicences) + c.otherFiles }

// countHeldRows counts the pending rows of the passes after afterPass that may not be sent yet.
func countHeldRows(
	ctx context.Context,
	s *state.Store,
	v *state.View,
	afterPass uint64,
	now trust.Time,
) (counts pendingCounts, _ error) {
	for r := range v.Rows(state.TablePending) {
		if r.FirstSeenPass <= afterPass || isExemptFromLimit(v, r) {
			continue
		}

		if r.IsObsolete(now) {
			counts.addObsolete(r)
			continue
		}

		d := v.Decide(r, now)
		if s.Holds(r, d.Effect) {
			counts.add(r, &d)
		}

		if r.Flaw != 0 && !r.IsMissing {
			counts.addFlaw(r, v.Reconciled(r.Key), &d)
		}

		isNewToBudget := r.FirstSeenPass > s.ChargedPass
		if d.Effect.IsAdverse && !r.IsUnreadable() && isNewToBudget {
			counts.newAdverse++
		}
	}

	return counts, errors.Join(v.Err(), ctx.Err())
}

// isExemptFromLimit reports whether a pending row counts against no daily limit.
func isExemptFromLimit(v *state.View, r *rules.Row) bool {
	switch {
	case r.IsOrphan:
		return true // orphans have a hold of their own
	case r.IsLicenceKey():
		return !v.WasProposed(r) // the key's files count instead, unless a migration has held the key itself
	}

	return r.HasEmptyName // such a row causes no event
}

// addObsolete counts a missing row that concerns no licence that could still pass.
func (c *pendingCounts) addObsolete(r *rules.Row) {
	c.archived.add(r)

	// A row without a name is known by its line. If it only moves, addFlaw counts it under the new line, so its absence
	// from the old line must make up for that.
	if r.IsUnnamed() {
		c.misnamed -= compare.CountNewMisnamedRows(r, nil)
	}
}

// add counts a held row.
func (c *pendingCounts) add(r *rules.Row, d *rules.Decision) {
	prevCounts := c.ChangeCounts
	c.addEffect(r, d)
	c.addDefect(r, d)

	isCounted := c.ChangeCounts != prevCounts
	if isCounted || d.Problem == rules.ProblemFinal {
		c.latestPass = max(c.latestPass, r.FirstSeenPass)
	}
}

// addEffect counts what a held row would do to the status of its licence.
func (c *pendingCounts) addEffect(r *rules.Row, d *rules.Decision) {
	c.wasHeldBefore = c.wasHeldBefore || d.Effect.NeedsConfirmation
	switch {
	case d.Effect.IsAdverse && r.IsUnreadable():
		c.unreadable++
	case d.Effect.IsAdverse:
		c.Adverse++
		if r.ImpliedByHigherVersion {
			c.impliedAdverse++
		}
	case d.Effect.LiftsStatus:
		c.Lifted++
		if d.Effect.IsRepair {
			c.repairs++
		}

		c.restore.liftsAnyStatus = c.restore.liftsAnyStatus || r.IsUndated
		if r.IsUndated && r.FollowsAdverse {
			c.restore.liftsOwnStatus = true
		}
	}
}

// addDefect counts a held row that is missing or flawed, and notes the signs of a restored table.
func (c *pendingCounts) addDefect(r *rules.Row, d *rules.Decision) {
	switch {
	case r.ImpliedByHigherVersion: // its higher version counts
	case r.IsMissing && d.StopsLicence:
		c.Missing++
	case r.IsMissing:
		c.archived.add(r)
	case suggestsWrongQuery(r):
		c.Flawed++
	}

	c.restore.noteLoss(r, d.Problem)
}

// noteLoss records it if the problem of a row shows that the table has lost something.
func (s *restoreSigns) noteLoss(r *rules.Row, problem rules.Problem) {
	switch problem {
	case rules.ProblemMissing:
		s.lacksAnyRow = true
		s.lacksRegularRow = s.lacksRegularRow || !r.MayBeMisnamed()
	case rules.ProblemFinal: // the log has a final status, and the row has none
		s.lacksFinalStatus = s.lacksFinalStatus || r.FollowsAdverse // the table itself had shown it
	}
}

// addFlaw counts what a flawed row has lost: its name, its status or its file's expiry date. Many such losses suggest
// a garbled table. reconciled is the row's previous version, or nil.
func (c *pendingCounts) addFlaw(r, reconciled *rules.Row, d *rules.Decision) {
	c.misnamed += compare.CountNewMisnamedRows(r, reconciled)

	hasLostExpiry := hasFileLostExpiry(r, reconciled)
	if r.IsUnreadable() || hasLostExpiry {
		c.garbled.add(r)
	}

	// A licence in force counts once, as having lost either its date or its status.
	switch {
	case hasLostExpiry && r.HasBadExpires: // the unreadable date is what stops the licence
		c.withoutExpiry.add(r)
	case d.StopsLicence:
		c.unreadableInForce.add(r)
	case hasLostExpiry:
		c.withoutExpiry.add(r)
	}
}

// hasFileLostExpiry reports whether r is about a valid file, and no longer states the expiry date that its previous
// version had. reconciled is that version, or nil.
func hasFileLostExpiry(r, reconciled *rules.Row) bool {
	isValidFile := r.AffirmsFile && r.Status == statuslog.StatusValid
	hadExpiry := reconciled != nil && !reconciled.StatedExpiry().IsZero()
	return isValidFile && hadExpiry && r.StatedExpiry().IsZero()
}

// suggestsWrongQuery reports whether r has a flaw that a correct query would rarely return.
func suggestsWrongQuery(r *rules.Row) bool {
	switch r.Flaw {
	case 0, rules.ProblemBadFile, rules.ProblemFileExpiry:
		return false
	case rules.ProblemLowerVersions: // with identifier.VerbatimPrefix, the authority says that the row is right
		return !strings.HasPrefix(r.Name, identifier.VerbatimPrefix)
	default:
		return true
	}
}

// isPlausibleFirstLoad reports whether a first load of rowCount rows needs no confirmation. It has years
// of changes, but few tables have mostly adverse rows or only bad ones.
func (c *pendingCounts) isPlausibleFirstLoad(rowCount int, limits ChangeCounts) bool {
	statedAdverse := c.Adverse - c.impliedAdverse // a superseded lower version has no row of its own
	hasOnlyFlaws := c.Flawed > 0 && c.Flawed >= rowCount
	exceedsLimits := c.Flawed > limits.Flawed || c.Lifted > limits.Lifted
	return !isMostlyAdverse(statedAdverse, rowCount, limits) && !hasOnlyFlaws && !exceedsLimits
}

// isMostlyAdverse reports whether the adverse rows are more than half of all rows, and also exceed the daily limit.
func isMostlyAdverse(adverseCount, rowCount int, limits ChangeCounts) bool {
	return adverseCount > max(rowCount/2, limits.Adverse)
}

// markCount returns how many of the held rows get a hold mark. While the heartbeat goes on, every row that would end a
// licence needs one. Otherwise only readable adverse rows get one, and none of a first load, which may be the wrong
// table.
func (c *pendingCounts) markCount(isContained, isFirstLoad bool) int {
	switch {
	case isContained:
		return c.Adverse + c.unreadable
	case isFirstLoad:
		return 0
	}

	return c.Adverse
}

// maxGarbledRows is the number of garbled rows that even the smallest table may have.
const maxGarbledRows = 20

// isMostlyGarbled reports whether too many of rowCount rows are garbled to treat them individually.
// Every such export would cost each licence in force two events of its limited history. validCount is the
// number of rows that still say valid.
func (c *pendingCounts) isMostlyGarbled(rowCount, validCount int) bool {
	garbledInForce := c.unreadableInForce.total() + c.withoutExpiry.total()
	intactInForce := validCount - c.withoutExpiry.total()
	return garbledInForce > intactInForce && c.garbled.total() > max(rowCount/2, maxGarbledRows)
}

// vanishedCount returns the number of missing licences in force that no new row makes up for, as when a
// renewal replaces a file. shrinkage is the number of rows by which the table has shrunk.
func (c *pendingCounts) vanishedCount(shrinkage int) int {
	// Archived rows explain a part of the shrinkage. New rows with a doubtful name hide a part of it, because they
	// may be the missing rows themselves.
	unexplainedLoss := max(shrinkage-c.archived.total()+c.misnamed, 0)
	return min(c.Missing, unexplainedLoss)
}

// looksRestored reports whether the licences that become valid again may merely come from a backup. That is likely
// if the table has lost something at the same time. hasShrunk says that no new rows make up for the missing ones,
// as they would after a renewal.
func (s restoreSigns) looksRestored(hasShrunk bool) bool {
	if s.liftsOwnStatus && s.lacksAnyRow { // the table itself has gone backwards, so the slightest loss is enough
		return true
	}

	hasLostLicence := s.lacksRegularRow && hasShrunk
	return s.liftsAnyStatus && (hasLostLicence || s.lacksFinalStatus)
}
