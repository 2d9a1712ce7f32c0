// Package ownlists publishes the province's status log as Token Status Lists (draft-ietf-oauth-status-list) for standard software. See
// docs/formats/status-list.md.
//
// A list shows a credential as valid only if the log did at that time, and is never dated later than its source data. A list is rebuilt
// at most every few seconds, regardless of the request rate. Package consensus assigns the indexes.
package ownlists
