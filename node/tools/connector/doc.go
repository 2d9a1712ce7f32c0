// Package connector copies the statuses of an authority's licences (valid, suspended, revoked, …)
// from the authority's own table into the province's status log, and keeps the two equal. A licence
// is valid only if the log lists it, so the connector lists every valid row.
//
// The connector is a reconciler. In its state directory it keeps a copy of the authority's events
// and a copy of the table, so a row takes only a few bytes of memory, and only during a comparison.
// Each pass updates both copies, in that order, and sends the difference. A row travels through these
// packages, and each imports only earlier ones:
//
//	source    reads it from a database or an export
//	snapshot  gives it to its authority
//	memo      lets a comparison skip it if nothing about it has changed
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
//
// # Terms
//
// All these packages use the following words.
//
//   - An adverse status is any but valid. To lift it is to make the licence valid again.
//   - A listing is the event that first states that a licence is valid. The backlog has the rows that wait for one.
//   - A subject is the keyed hash by which the log names a licence or a file. After a change of the province's subject
//     key, each has several, and its row is stored under the oldest.
//   - A sealed file has a signed range for each revision. To affirm the file is to list its last range. A licence key,
//     the table's own primary key, links the files of a licence that has no identifier.
//   - A row with a higher version of an identifier implies a row with the status "superseded" for each lower one.
//   - A flaw is a fault in a row's own cells. A problem is a flaw or a conflict with the log, and is reported.
//   - A stored row is pending until the log agrees with it, and then reconciled. It is missing once the table has
//     lost it.
//   - A pass, in the stored state, is the number of a read that found a change. Each row has that of its last change.
//   - A hold keeps pending rows from being sent until a person confirms them with a code. Meanwhile a hold mark, an
//     event with the status "other", keeps each licence from passing. A hold is contained if the heartbeat goes on.
//   - An orphan is a licence or file that the log keeps valid although no row accounts for it.
//   - The memo has a record of what each row depended on at the last comparison. The journal names the subjects under
//     which anything has been stored since then. A subject is dirty if a comparison must decide about it again.
//   - A share is one authority's rows in a read of the table. A stray is a row of no connected authority.
//   - A source is a table under the name that its heartbeats carry; an authority may have several. A state directory
//     claims that name by choosing an instance number above all earlier ones, and announces it to the cluster, which
//     then refuses the lower instances. The authority's generation changes when the log may have lost some of its
//     changes, as after a restore.
//   - An officer is a person who writes to the authority's log by hand. An authority may require a second officer
//     for some changes. An anchor is the entry of the trust list that enrols one of its signers.
//   - A round is one attempt of an authority to send its changes and its heartbeat. It loses a race if another writer
//     takes the number of its batch.
package connector
