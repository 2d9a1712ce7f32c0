// Package httpapi implements the HTTP API of a node, as specified in docs/reference/http-api.md. It verifies credentials, accepts status events
// and lists, and reports the state of the registry. Start with the table in routes.go.
//
// Every body has a size limit and a time limit. Errors are problem details (RFC 9457) with a code from a fixed set. Logs and error
// responses never repeat a value from a credential, an event or a query. All durable state belongs to package consensus.
package httpapi
