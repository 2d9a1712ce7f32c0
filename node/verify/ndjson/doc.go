// Package ndjson processes a stream of requests, one per line, and writes one response per line in the same order.
//
// Memory does not grow with the number of lines: Process keeps a few chunks and reads only as fast as the responses are consumed. A bad
// line affects only its own response. A chunk closes as soon as no further line is buffered, so a single line is handled immediately.
//
// The Handler defines the meaning of requests and responses; see docs/reference/http-api.md.
package ndjson
