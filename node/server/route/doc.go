// Package route is the framework in which the handlers of the HTTP API are written. It has no
// routes of its own, and it does not listen.
//
// A Route declares one endpoint: who may call it, how the audit log records it, whether it is a
// status endpoint (one whose response can say that a credential is in force), and what openapi.json
// says about it. These declarations are required, so a new route cannot omit access control or
// auditing by accident. The Guard applies them to every request in the same order: authentication,
// policy, audit log, handler. A Call is one request with its response. Shared holds what all
// handlers of a server use: the registry, the subject keys and the memory quotas.
//
// Every body has a size limit and a time limit. Errors are problem details (RFC 9457). Logs and
// error responses never repeat a value from a credential, an event or a URL query, because it may
// be personal data.
package route
