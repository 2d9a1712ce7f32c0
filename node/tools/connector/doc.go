// Package connector copies the statuses of an authority's licences (valid, suspended, revoked, …)
// from the authority's own table into the province's status log, and keeps the two equal. A licence
// is valid only if the log lists it, so the connector lists every valid row.
//
// The connector is a reconciler. In its state directory it keeps a copy of the authority's events
// and a copy of the table, so its memory does not grow with the table. Each pass updates both
// copies, in that order, and sends the difference. Each batch of events states its sequence number,
// and the log refuses any number but the next. A batch that was computed from an outdated log is
// thus rejected, and neither a crash nor a second connector loses or duplicates an event.
//
// A pass reads the table (table.go), decides about each changed row (package rules), holds what is
// unusual (masschange.go), and sends the rest (send.go). A large number of listings goes last
// (listings.go). An unusually large change waits until a person confirms it,
// and a hold mark keeps each of its licences from passing meanwhile. A source that
// returns only some of its rows is an error.
//
// One table may hold the licences of many authorities; it is then called a store. A Connector has what
// belongs to the table, and each authority has a tenant. A single authority is a store's only tenant,
// and gets every row. Polls (poll.go) and comparisons (comparison.go) each run one statement, whose rows
// a router divides among the tenants (router.go). Apart from the table's own daily limit
// (tablebudget.go), no tenant's trouble affects another.
//
// While it can read a complete table, the connector sends issuer heartbeats, which state that the
// log is complete up to a time. Otherwise, or if it stops, the heartbeat becomes overdue, and
// verifiers no longer answer "valid" for the authority's licences. Identifiers of licences appear
// in the state directory, but in no log message, error or request.
package connector
