// Package federation replicates signed data between provinces over libp2p, as specified in
// docs/formats/federation.md.
//
// Each province must judge the credentials of all others without asking them, so it keeps a copy of
// their trust lists and status logs. There is no consensus between provinces: each is the only
// writer of its own data, and commits to it in a signed head, like a signed tree head of RFC 6962.
// Any peer can therefore relay that data, and none can alter it.
//
// A Node has five parts. The pusher sends each new head to the other provinces. The exchanger
// compares summaries with random peers, which repairs missed pushes. The receiver checks and queues
// incoming heads. The fetcher downloads the national list, trust list and leaves that a head
// depends on, in that order. The server responds to the fetchers of other provinces. Packages wire,
// listpatch, admission and transport provide the layers below these parts.
//
// Only listed peers of other provinces are served. All input is bounded in size, time, memory and
// number before it is parsed, and a slow or lying peer cannot delay other provinces. A peer's data
// is not trusted just because the peer is admitted: the Registry verifies each update, and accepts
// or refuses it as a whole. The package does not store, sign or judge.
package federation
