// Package api defines what the HTTP API of a node sends and receives: the JSON types, media types
// and headers, and the signature of a request (RFC 9421 with SM2; docs/formats/signed-request.md).
// Package [github.com/hutong-project/hutong/node/api/client] makes the calls.
//
// The server uses these same types, so they cannot drift from what it accepts. Encode and decode
// them with package strictjson: Unmarshal refuses the requests that a node would refuse, and
// UnmarshalResponse ignores what a later node adds to a response. The request and the response of a
// verification are in package verdict.
//
// docs/reference/stability.md names the stable part. Of this module it imports only packages under
// trust, so a client links neither Raft nor libp2p. It opens no connection and reads no file, and
// it does not check whether a node would accept a value.
package api
