package auditlog

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/base/atomicfile"
)

// Intervals in seconds. Anonymous entries wait longer than others, because a trickle of them would
// cost a signature each.
const (
	anonymousFlushSeconds = 10
	omittedSummarySeconds = 60
	expiryCheckSeconds    = 3600
)

// After a signature that failed or took over slowSignThreshold, the log writes without signatures
// for signBackoff, so that changes stay fast.
const (
	slowSignThreshold = time.Second
	signBackoff       = 10 * time.Second
)

// A flusher is the goroutine that moves a Log's queue to the disk.
type flusher struct {
	*Log
	writer                         writer
	nextSignAt                     time.Time
	lastSignature, savedCheckpoint []byte // the latest signature; the one in the checkpoint file
}

func (f *flusher) run(ctx context.Context) {
	defer close(f.done)

	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()

	for seconds := 0; ; {
		select {
		case <-f.wakeCh:
			f.flush()
		case <-ticker.C:
			seconds++
			f.runPeriodicTasks(seconds)
		case <-ctx.Done():
			f.shutdown()
			return
		}
	}
}

func (f *flusher) runPeriodicTasks(elapsedSeconds int) {
	if elapsedSeconds%omittedSummarySeconds == 0 {
		f.summarizeOmitted()
	}

	freeBytes := f.cfg.FreeBytes()
	f.mu.Lock()
	f.freeBytes = freeBytes
	isFlushDue := f.pendingBatch.hasAuthenticatedEntry || f.state.Unwritable ||
		elapsedSeconds%anonymousFlushSeconds == 0
	f.mu.Unlock()
	if isFlushDue {
		f.flush()
	}

	if elapsedSeconds%expiryCheckSeconds == 0 && !f.cfg.ClockInDoubt() {
		if err := f.expireSegments(); err != nil {
			f.cfg.Logger.Warn("deleting expired segments of the audit log", "error", err)
		}
	}

	f.saveCheckpoint()
}

// flush writes and signs the queue. While the disk fails, entries stay in the queue, which is bounded.
func (f *flusher) flush() {
	batch := &entryBatch{done: make(chan struct{})}
	wasTampered, err := f.writer.flushAndRotate()
	if wasTampered {
		f.cfg.Logger.Error("the audit log was tampered with", "segment", f.writer.header.Segment-1)
	}

	f.mu.Lock()
	f.state.Tampered = f.state.Tampered || wasTampered
	if err == nil {
		batch, f.pendingBatch = f.pendingBatch, batch
	}

	f.mu.Unlock()
	if err == nil {
		f.writer.addEntries(batch.entries)
		err = f.writer.flush()
	}

	batch.err = err
	if err == nil && !f.writer.endsWithSignature && !time.Now().Before(f.nextSignAt) {
		f.sign()
		err = f.writer.flush()
	}

	if f.setFailureFlag(&f.state.Unwritable, err) {
		f.cfg.Logger.Error("the audit log cannot be written; this node refuses changes", "error", err)
	}

	if err == nil {
		f.mu.Lock()
		f.lastDurableSignature = f.lastSignature
		f.state.LastDurableLine = f.writer.lastLine
		f.mu.Unlock()
	}

	close(batch.done)
}

func (f *flusher) sign() {
	start := time.Now()
	signature, err := f.writer.sign()
	if err == nil {
		f.lastSignature = signature
	}

	if err != nil || time.Since(start) > slowSignThreshold {
		f.nextSignAt = time.Now().Add(signBackoff)
	}

	if f.setFailureFlag(&f.state.Unsigned, err) {
		f.cfg.Logger.Error("the audit log cannot be signed; it continues unsigned", "error", err)
	}
}

// setFailureFlag sets flag, a field of the state, to whether err is non-nil, and reports whether
// the failure is new.
func (f *flusher) setFailureFlag(flag *bool, err error) (isNew bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	isNew = err != nil && !*flag
	*flag = err != nil
	return isNew
}

func (f *flusher) saveCheckpoint() {
	checkpoint := f.Checkpoint()
	if bytes.Equal(checkpoint, f.savedCheckpoint) {
		return
	}

	err := atomicfile.Replace(f.cfg.CheckpointFile, checkpoint, func(path string) error {
		_, err := ReadCheckpoint(path)
		return err
	})
	if err == nil {
		f.savedCheckpoint = checkpoint
	}

	if f.setFailureFlag(&f.state.CheckpointStale, err) {
		f.cfg.Logger.Error("saving the checkpoint of the audit log", "error", err)
	}
}

// summarizeOmitted queues one entry with the counts of the omitted entries.
func (f *flusher) summarizeOmitted() {
	entry := Entry{Time: f.cfg.Now(), Action: ActionOmitted}
	f.mu.Lock()
	defer f.mu.Unlock()

	if len(f.omittedCounts) == 0 || f.state.Unwritable {
		return
	}

	for key, count := range f.omittedCounts {
		entry.Note("count", strings.TrimSpace(fmt.Sprintf("%d %s %s", count, key.action, key.principal)))
	}

	slices.Sort(entry.About)
	clear(f.omittedCounts)
	f.enqueue(&entry, entry.estimateSize())
}

// expireSegments deletes old segments once a durable signature covers the line that announces their
// deletion.
func (f *flusher) expireSegments() error {
	expiredSegments, err := f.writer.announceExpiry()
	f.flush()
	if err != nil {
		return err
	}

	if !f.writer.endsWithSignature || len(f.writer.pendingLines) > 0 {
		return nil // the announcement must be signed and written before anything is deleted
	}

	for _, segment := range expiredSegments {
		if err := os.Remove(f.writer.segmentPath(segment)); err != nil {
			return err
		}

		if err := atomicfile.SyncDir(f.cfg.Dir); err != nil { // a crash must leave no gap
			return err
		}
	}

	return nil
}

func (f *flusher) shutdown() {
	f.summarizeOmitted()
	f.flush()
	f.writer.addLine(kindStop, []byte("{}"))
	err := f.writer.flush()
	if err == nil {
		f.sign()
		err = f.writer.flush()
	}

	f.mu.Lock()
	f.state.Unwritable = true
	if err == nil {
		f.lastDurableSignature = f.lastSignature
	}

	f.mu.Unlock()
	if err != nil {
		f.cfg.Logger.Error("closing the audit log", "error", err)
	}

	f.saveCheckpoint()
	f.writer.closeFile()
}
