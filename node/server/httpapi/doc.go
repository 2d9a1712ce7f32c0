// Package httpapi is the HTTP server of a node or a mirror. openapi.json, which is generated from
// the routes, describes what it serves.
//
// The server does what is common to all requests. It limits connections, filters client addresses,
// limits their rate, and turns a browser session or a client certificate into an access token. It
// then passes the request to a route. It implements only the session routes and openapi.json
// itself. The features of the node supply all others, chiefly these packages:
//
//   - verify gives verdicts on credentials,
//   - issuing changes and looks up their status,
//   - lists serves and accepts signed lists,
//   - operate reports on the node and changes its cluster,
//   - those under node/query and node/publish.
//
// Routes are written with package route and tested with package apitest. The server has no durable
// state.
package httpapi
