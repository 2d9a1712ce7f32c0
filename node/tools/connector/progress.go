package connector

// Progress has the functions through which a Connector reports on long work. Each may be nil, and
// must be safe for concurrent use.
type Progress struct {
	// Read is called with the number of rows read during the first pass. total is 0 if it is unknown.
	Read func(done, total uint64)
	// Send is called with the number of changed rows that a pass has processed.
	Send func(done, total uint64)
	// Done is called at the end of each pass.
	Done func()
}

// reportRead ignores later passes, whose comparisons run in the background indefinitely.
func (c *Connector) reportRead(done, total int) {
	if report := c.cfg.Progress.Read; report != nil && !c.firstPassDone.Load() {
		report(uint64(done), uint64(total))
	}
}

// trackPending returns the function to call for each pending row of v.
func (c *Connector) trackPending(v *view) (advance func()) {
	report := c.cfg.Progress.Send
	if report == nil {
		return func() {}
	}

	var done, total uint64
	rows := v.open(tablePending)
	for rows.First(); rows.Valid(); rows.Next() {
		total++
	}

	v.fail(rows.Close())
	return func() {
		done++
		report(done, total)
	}
}

func (c *Connector) reportPassDone() {
	c.firstPassDone.Store(true)
	if c.cfg.Progress.Done != nil {
		c.cfg.Progress.Done()
	}
}
