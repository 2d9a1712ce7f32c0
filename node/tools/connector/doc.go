// Package connector copies the statuses of an authority's licences (valid, suspended, revoked, …)
// from the authority's own table into the province's status log, and keeps the two equal. A licence
// that has no event in the log counts as in force, so a revocation that is not copied lets a
// revoked licence pass. With positive coverage, the connector lists every valid licence instead, and
// a licence without an event is indeterminate.
//
// The connector is a reconciler. In its state directory it keeps a copy of the authority's events
// and a copy of the table, so its memory does not grow with the table. Each pass updates both
// copies, in that order, and sends the difference. Each batch of events states its sequence number,
// and the log refuses any number but the next. A batch that was computed from an outdated log is
// thus rejected, and neither a crash nor a second connector loses or duplicates an event.
//
// The table may be wrong: restored from a backup, half loaded, or edited by mistake. The rules
// therefore make it easy to end a licence's validity and hard to restore it. Any status other than
// valid is called adverse, and to lift one is to make the licence valid again.
//   - A row that is missing, contradictory or unreadable gives its licence the adverse status
//     "other" (see decideEvent).
//   - So does an affirmed file that never had a row, unless an officer has linked it to an identifier
//     or marked it as unlisted (see orphanFinder).
//   - A row lifts a suspension only if it became valid after the suspension (see
//     replacementProblem).
//   - A final status, such as revoked, is never lifted.
//   - A missing expiry date never means permanent.
//   - An unusually large change is held until a person confirms it (see applyMassChangeLimit).
//     Only its own licences wait, and a hold mark keeps each of them from passing.
//   - A source that returns only some of its rows is an error.
//   - What another source of the authority has stated is protected like a person's statement.
//
// While it can read a complete table, the connector sends issuer heartbeats, which state that the
// log is complete up to a time. Otherwise, or if it stops, the heartbeat becomes overdue, and
// verifiers no longer answer "valid" for the authority's licences. Identifiers of licences appear
// in the state directory, but in no log message, error or request.
package connector
