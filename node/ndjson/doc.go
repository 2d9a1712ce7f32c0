// Package ndjson answers questions that come one a line, in their order: NDJSON in, NDJSON out.
//
// It promises that memory does not grow with the number of lines: Answer holds a few parts of up to Together lines, and reads on
// only as fast as answers are taken. What is wrong with one line is that line's own answer. Whoever asks one question and
// waits gets the answer at once: a part is closed when no further line has arrived.
//
// What a question means and how its answer looks is the Judge's business. docs/http-api.md has the form of both.
package ndjson
