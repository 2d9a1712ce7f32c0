// Package probe lets a test count how often a signed document is parsed and verified. A document
// passes several layers of a node, and a layer that repeats a check costs time without failing any
// other test. An observer cannot influence any result. Without an observer, Record costs a single
// atomic load.
//
// Its only observer is TestChecksOfOneRevocation in package node. Coverage counters cannot replace
// the probe, because that test counts the steps for a single document while the node also checks
// other heads.
package probe

import "sync/atomic"

// A Step is a unit of work on a signed document.
type Step uint8

// The steps that are reported.
const (
	StepParse      Step = iota // the document is decoded
	StepSignature              // its signature is verified
	StepSuccession             // a head is compared with its predecessor
)

var observer atomic.Pointer[func(Step, []byte)]

// Observe calls f for every step in this process until stop is called. f must be safe for
// concurrent use. Only one observer is active at a time.
func Observe(f func(step Step, document []byte)) (stop func()) {
	observer.Store(&f)
	return func() { observer.Store(nil) }
}

// Record reports a step. document is a signed status batch or the payload of a head.
func Record(step Step, document []byte) {
	if f := observer.Load(); f != nil {
		(*f)(step, document)
	}
}
