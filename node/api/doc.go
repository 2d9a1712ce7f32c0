// Package api defines what a node's HTTP API sends and receives (docs/reference/http-api.md): the JSON types, media types and headers, and the
// signature of a request (docs/formats/signed-request.md). Package [github.com/hutong-project/hutong/node/api/client] makes the calls.
//
// The server uses these same types, so they cannot drift from it. Encode and decode them with package strictjson, which refuses what a
// node would refuse. The request and the response of a verification are in package verdict.
//
// The package is part of the public API (docs/integrate/go.md). Of this module it imports only packages under trust. It opens no connection and
// reads no file, and it does not check whether a node would accept a value.
package api
