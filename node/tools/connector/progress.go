package connector

import (
	"math"
	"sync"
)

// ProgressCallbacks holds the callbacks through which a Connector reports on long-running work.
// Each may be nil, and must be safe for concurrent use.
type ProgressCallbacks struct {
	// OnRead is called with the number of rows read during the first pass. total is 0 if it is
	// unknown.
	OnRead func(done, total uint64)
	// OnSend is called with the number of changed rows that a pass has processed. In a store, it is
	// called with the number of rows that the first comparison has processed.
	OnSend func(done, total uint64)
	// OnList is called with the number of listings that RunPass has sent from the backlog. total is always 0.
	OnList func(done, total uint64)
	// OnPassDone is called at the end of each pass.
	OnPassDone func()
}

// reportReadProgress reports the progress of the first pass. It ignores later passes, whose
// comparisons run in the background indefinitely.
func (c *Connector) reportReadProgress(done, total int) {
	if report := c.cfg.Progress.OnRead; report != nil && !c.firstPassDone.Load() {
		report(uint64(done), uint64(total))
	}
}

// reportReadProgress reports the rows that the tenant has parsed. Those of a store count in loadProgress.
func (t *tenant) reportReadProgress(done, total int) {
	if !t.connector.isStore() {
		t.connector.reportReadProgress(done, total)
	}
}

// trackSendProgress returns the function to call for each pending row of v.
func (t *tenant) trackSendProgress(v *storeView) (advance func()) {
	report := t.cfg.Progress.OnSend
	if report == nil {
		return func() {}
	}

	if t.connector.isStore() {
		return func() { t.connector.loadProgress.advance(0) } // a display prints only when it gets a report
	}

	var done uint64
	total := uint64(v.countRows(tablePending, math.MaxInt))
	return func() {
		done++
		report(done, total)
	}
}

// reportListings adds to the number of listings that have been sent from the backlog.
func (c *Connector) reportListings(count int) {
	done := c.listedCount.Add(uint64(count))
	if report := c.cfg.Progress.OnList; report != nil && !c.isService {
		report(done, 0)
	}
}

// A loadProgress adds up the progress of all tenants during the first comparison of a store. It is safe for
// concurrent use.
type loadProgress struct {
	mu          sync.Mutex
	report      func(done, total uint64) // nil once that comparison has ended
	done, total uint64
}

// start sets the number of rows, unless it is set already.
func (p *loadProgress) start(rowCount int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.total == 0 {
		p.total = uint64(rowCount)
	}
}

func (p *loadProgress) advance(rowCount int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.report != nil {
		p.done = min(p.done+uint64(rowCount), p.total)
		p.report(p.done, p.total)
	}
}

func (p *loadProgress) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.report = nil
}

func (c *Connector) reportPassDone() {
	c.firstPassDone.Store(true)
	c.loadProgress.stop()
	if c.cfg.Progress.OnPassDone != nil {
		c.cfg.Progress.OnPassDone()
	}
}
