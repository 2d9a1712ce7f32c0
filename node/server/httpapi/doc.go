// Package httpapi is the HTTP server of a node. docs/reference/http-api.md specifies what it serves.
//
// The server limits connections, filters addresses, limits their rate, and turns a session or a certificate into an access token.
// It then passes the request to a route. It serves only the sessions and openapi.json itself. Its caller supplies all other routes:
//
//   - verifying judges credentials,
//   - issuing changes and looks up their status,
//   - lists serves and accepts signed lists,
//   - operate reports on the node and changes its cluster,
//   - each feature in node/query and node/publish brings its own.
//
// Package route is what they are written with, and package apitest is what they are tested with. All durable state belongs to package consensus.
package httpapi
