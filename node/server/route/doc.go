// Package route is what a handler of the HTTP API is written with. It has no routes of its own, and it does not listen.
//
// A Route declares one endpoint: who may call it, how the audit log records it, and what openapi.json says about it. A Call is one
// request with its response. Shared holds what all handlers of a server use: the registry, the subject keys and the memory quotas.
// The Guard runs every call in one order: log-in, policy, audit log, handler.
//
// Every body has a size limit and a time limit. Errors are problem details (RFC 9457). Logs and error responses never repeat a value
// from a credential, an event or a query.
package route
