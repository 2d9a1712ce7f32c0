// Package ndjson processes a stream of newline-delimited requests, and writes one response line for
// each, in the same order. Batch verification uses it. The Handler defines what requests and
// responses mean.
//
// Lines are handled in chunks. Process keeps only a few of them, and reads no faster than the
// client consumes the responses, so memory does not grow with the length of the stream. A chunk
// ends as soon as no more lines are buffered, so a client that sends one line and waits gets its
// response at once. A bad line affects only its own response.
package ndjson
