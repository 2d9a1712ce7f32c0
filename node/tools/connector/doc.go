// Package connector copies the statuses of an authority's licences (valid, suspended, revoked, …)
// from the authority's own table into the province's status log, and keeps the two equal. A licence
// is valid only if the log lists it, so the connector lists every valid row.
//
// The connector is a reconciler. In its state directory it keeps a copy of the authority's events
// and a copy of the table, so its memory does not grow with the table. Each pass updates both
// copies, in that order, and sends the difference. A row travels through these packages, and each
// imports only earlier ones:
//
//	source    reads it from a database or an export
//	snapshot  gives it to its authority
//	parse     turns it into the rows of licences and files
//	compare   stores those that say something new as pending
//	limit     holds an unusually large change for a person
//	report    tells that person, and reads the answer
//	send      sends the events of the other rows, and the listings last
//
// Package rules says what a row means for the log, state stores it, and remote talks to the node. Package
// authority takes these steps in order for one authority, and workers keeps authorities out of each other's way.
// Package samples stands apart: it collects sealed files from a table before anybody is enrolled.
//
// This package says when to read, and for whom. A poll (poll.go) reads the rows that have changed, and a
// comparison (comparison.go) the whole table. One table may hold the licences of many authorities; it is then called
// a store. What differs between the two kinds of table is in store.go and single.go.
//
// While it can read a complete table, the connector sends issuer heartbeats, which state that the
// log is complete up to a time. Otherwise, or if it stops, the heartbeat becomes overdue, and
// verifiers no longer answer "valid" for the authority's licences. Identifiers of licences appear
// in the state directory, but in no log message, error or request.
package connector
