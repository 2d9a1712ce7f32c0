package connector

import (
	"cmp"
	"sync"
	"sync/atomic"
)

// A progress passes the progress of all authorities to the callbacks. It is safe for concurrent use.
type progress struct {
	callbacks ProgressCallbacks
	onLoad    func(done, total uint64) // gets the rows that the first comparison has parsed; may be nil

	listedCount atomic.Uint64

	mu sync.Mutex
	// isFirstPassDone ends the reports about comparisons, which then run in the background indefinitely.
	isFirstPassDone     bool
	loadDone, loadTotal uint64
}

// reportRead reports the rows that the first comparison has read.
func (p *progress) reportRead(done, total int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.callbacks.OnRead != nil && !p.isFirstPassDone {
		p.callbacks.OnRead(uint64(done), uint64(total))
	}
}

// startLoad sets the number of rows to parse, unless it is set already.
func (p *progress) startLoad(rowCount int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.loadTotal = cmp.Or(p.loadTotal, uint64(rowCount))
}

// advanceLoad adds to the number of rows that the first comparison has parsed.
func (p *progress) advanceLoad(rowCount int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.onLoad != nil && !p.isFirstPassDone {
		p.loadDone = min(p.loadDone+uint64(rowCount), p.loadTotal)
		p.onLoad(p.loadDone, p.loadTotal)
	}
}

// trackSending returns the function to call for each pending row of a round, which reports the progress. countRows
// returns the number of those rows, and is called only if somebody listens.
func (p *progress) trackSending(countRows func() int) (onRow func()) {
	if p.callbacks.OnSend == nil {
		return func() {}
	}

	var done uint64
	total := uint64(countRows())
	return func() {
		done++
		p.callbacks.OnSend(done, total)
		if done == total && p.hasFirstPassEnded() { // in a service, no pass waits for a later round
			p.reportPassDone()
		}
	}
}

func (p *progress) hasFirstPassEnded() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.isFirstPassDone
}

// reportListings adds to the number of listings that have been sent from the backlog.
func (p *progress) reportListings(count int) {
	done := p.listedCount.Add(uint64(count))
	if p.callbacks.OnList != nil {
		p.callbacks.OnList(done, 0)
	}
}

func (p *progress) endFirstPass() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.isFirstPassDone = true
}

func (p *progress) reportPassDone() {
	p.endFirstPass()
	if p.callbacks.OnPassDone != nil {
		p.callbacks.OnPassDone()
	}
}
