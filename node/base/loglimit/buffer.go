package loglimit

import (
	"bytes"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxPendingBytes limits the lines that wait for the output: several thousand of them.
	maxPendingBytes = 1 << 20
	// maxWriteWait is how long a writer waits for its line to reach an output that was keeping up.
	maxWriteWait = 50 * time.Millisecond
)

var totalDroppedLines atomic.Uint64

// DroppedLines returns the number of lines that the Buffers of this process have dropped.
func DroppedLines() uint64 { return totalDroppedLines.Load() }

// A Buffer is an io.Writer that keeps a stalled reader of the log, such as a hung log driver, from
// stalling the process. It is safe for concurrent use. It must not be used for the audit log.
//
// While the output keeps up, Write returns after the line has been written, so that the last lines
// before an exit are not lost. While the output is behind, Write returns at once: it queues up to
// 1 MiB of lines, and drops the rest.
type Buffer struct {
	out         io.Writer
	reportDrops func(out io.Writer, lineCount int)

	mu           sync.Mutex
	pending      bytes.Buffer
	droppedCount int           // lines that followed pending
	drainedCh    chan struct{} // closed when nothing is left to write; nil while no goroutine writes
}

// NewBuffer returns a Buffer that writes to out, and ignores its errors. Where lines are missing
// from the output, the Buffer calls reportDrops to say so.
func NewBuffer(out io.Writer, reportDrops func(out io.Writer, lineCount int)) *Buffer {
	return &Buffer{out: out, reportDrops: reportDrops}
}

// Write takes one line. It never fails.
func (b *Buffer) Write(line []byte) (int, error) {
	if wasIdle := b.enqueue(line); wasIdle {
		b.Flush(maxWriteWait)
	}

	return len(line), nil
}

// Flush waits until all queued lines have been written, or until timeout has passed.
func (b *Buffer) Flush(timeout time.Duration) {
	b.mu.Lock()
	drainedCh := b.drainedCh
	b.mu.Unlock()

	if drainedCh == nil {
		return
	}

	select {
	case <-drainedCh:
	case <-time.After(timeout):
	}
}

// enqueue queues or drops a line, and reports whether it had to start the goroutine that writes.
func (b *Buffer) enqueue(line []byte) (wasIdle bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.pending.Len() < maxPendingBytes {
		b.pending.Write(line)
	} else {
		b.droppedCount++
		totalDroppedLines.Add(1)
	}

	if b.drainedCh != nil {
		return false
	}

	b.drainedCh = make(chan struct{})
	go b.drain()
	return true
}

// drain writes until the queue is empty. Nobody waits for it, because the output may block forever.
func (b *Buffer) drain() {
	for {
		lines, droppedCount := b.takePending()
		if len(lines) == 0 {
			return
		}

		_, _ = b.out.Write(lines) // there is nowhere to report the error
		if droppedCount > 0 {
			b.reportDrops(b.out, droppedCount)
		}
	}
}

// takePending empties the queue. If the queue was already empty, it marks the Buffer as idle.
func (b *Buffer) takePending() (lines []byte, droppedCount int) {
	b.mu.Lock()
	defer b.mu.Unlock()

	lines = b.pending.Bytes()
	droppedCount = b.droppedCount
	b.pending = bytes.Buffer{}
	b.droppedCount = 0
	if len(lines) == 0 {
		close(b.drainedCh)
		b.drainedCh = nil
	}

	return lines, droppedCount
}
