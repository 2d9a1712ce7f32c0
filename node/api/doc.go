// Package api defines what the HTTP API of a node sends and receives: the JSON types, media types
// and headers, and the signature of a request (RFC 9421 with SM2; docs/formats/signed-request.md).
// Package [github.com/hutong-project/hutong/node/api/client] makes the calls.
//
// The server uses these same types, so they cannot drift from what it accepts. Encode and decode
// them with package strictjson: Unmarshal refuses the requests that a node would refuse, and
// UnmarshalResponse ignores what a newer node adds to a response. The request and the response of a
// verification are in package verdict.
//
// The package is provisional: its Go declarations may change in a minor release, even where the
// JSON that they describe is stable (docs/reference/stability.md).
//
// From this module it imports only packages under trust, so a client links neither Raft nor libp2p.
// It does not open connections, read files, or check whether a node would accept a value.
package api
