// Package connector keeps an authority's statuses in the log equal to those of its own table. docs/integrate/sync.md has the rules, and
// docs/decisions/0084 the reasons.
//
// It is a reconciler. It keeps a copy of the authority's events and a copy of the table on disk, and sends their difference. Each batch
// names its number, so the log refuses a batch that was decided on an older log. A crash or a second connector therefore neither loses
// nor doubles an event. Memory does not grow with the table.
//
// A row that cannot be trusted makes its licence not valid. A source that withholds rows is an error. A mass change waits for a person.
// A final status is never lifted, except from a local number that passes to a higher version. Identifiers appear in the state directory,
// and in no log, error or request.
package connector
