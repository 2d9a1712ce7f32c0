// Package federation replicates signed data between provinces over libp2p, as specified in docs/formats/federation.md.
//
// A Node consists of five parts. The pusher sends new heads. The exchanger compares summaries with random peers. The receiver checks
// and queues incoming heads. The fetcher downloads the national list, trust list and leaves that a head depends on, in that order.
// The server responds to the fetchers of other provinces. Packages wire, admission and transport lie below them.
//
// Only listed peers of other provinces are served. All input is bounded in size, time, memory and number before it is parsed, and
// one slow or lying peer delays no other province.
//
// The channel confers no trust: the Registry accepts or refuses each update as a whole. The package does not store, sign or judge.
package federation
