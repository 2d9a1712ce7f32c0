// Package rules decides which events make the status log agree with a row of an authority's table. It
// performs no I/O and never reads the clock, so a row, a View and a time always give the same Decision.
// Start with Decide. The functions are safe for concurrent use with different Views.
//
// The table may be wrong: restored from a backup, half loaded, or edited by mistake. The rules
// therefore make it easy to end a licence's validity and hard to restore it. Any status other than
// valid is called adverse, and to lift one is to make the licence valid again.
//   - A row that is missing, contradictory or unreadable gives its licence the adverse status
//     "other" (see decideEvent).
//   - So does an affirmed file that never had a row, unless an officer has linked it to an identifier
//     or marked it as unlisted (see View.OrphanRow).
//   - A row lifts a suspension only if it became valid after the suspension (see
//     replacementProblem).
//   - A final status, such as revoked, is never lifted.
//   - A missing expiry date never means permanent, and an outdated date extends nothing.
//   - An officer's status under one name of a licence stops its other name (see View.Stops).
//   - What another source of the authority has stated is protected like a person's statement.
//
// A comparison skips unchanged rows for up to a week. A change here or in package parse that corrects a wrong
// "valid" must therefore raise the revision in package memo.
package rules
