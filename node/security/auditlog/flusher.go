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
	anonymousEvery = 10
	summaryEvery   = 60
	expiryEvery    = 3600
)

// After a signature that failed or took over slowSignature, the log writes without signatures for
// signBackoff, so that changes stay fast.
const (
	slowSignature = time.Second
	signBackoff   = 10 * time.Second
)

// A flusher is the goroutine that moves a Log's queue to the disk.
type flusher struct {
	*Log
	w                writer
	signAfter        time.Time
	signature, saved []byte // the latest signature; the one in the checkpoint file
}

func (f *flusher) run(ctx context.Context) {
	defer close(f.done)

	tick := time.NewTicker(time.Second)
	defer tick.Stop()

	for seconds := 0; ; {
		select {
		case <-f.wake:
			f.flush()
		case <-tick.C:
			seconds++
			f.maintain(seconds)
		case <-ctx.Done():
			f.finish()
			return
		}
	}
}

func (f *flusher) maintain(seconds int) {
	if seconds%summaryEvery == 0 {
		f.summarize()
	}

	free := f.cfg.Free()
	f.mu.Lock()
	f.free = free
	due := f.next.named || f.state.Unwritable || seconds%anonymousEvery == 0
	f.mu.Unlock()
	if due {
		f.flush()
	}

	if seconds%expiryEvery == 0 && !f.cfg.ClockInDoubt() {
		if err := f.expire(); err != nil {
			f.cfg.Logger.Warn("deleting expired segments of the audit log", "error", err)
		}
	}

	f.saveCheckpoint()
}

// flush writes and signs the queue. While the disk fails, entries stay in the queue, which is bounded.
func (f *flusher) flush() {
	g := &group{done: make(chan struct{})}
	displaced, err := f.w.prepare()
	if displaced {
		f.cfg.Logger.Error("the audit log was tampered with", "segment", f.w.header.Segment-1)
	}

	f.mu.Lock()
	f.state.Tampered = f.state.Tampered || displaced
	if err == nil {
		g, f.next = f.next, g
	}

	f.mu.Unlock()
	if err == nil {
		f.w.addEntries(g.entries)
		err = f.w.write()
	}

	g.err = err
	if err == nil && !f.w.signed && !time.Now().Before(f.signAfter) {
		f.sign()
		err = f.w.write()
	}

	if f.set(&f.state.Unwritable, err) {
		f.cfg.Logger.Error("the audit log cannot be written; this node refuses changes", "error", err)
	}

	if err == nil {
		f.mu.Lock()
		f.latest = f.signature
		f.state.Line = f.w.number
		f.mu.Unlock()
	}

	close(g.done)
}

func (f *flusher) sign() {
	begin := time.Now()
	signature, err := f.w.sign()
	if err == nil {
		f.signature = signature
	}

	if err != nil || time.Since(begin) > slowSignature {
		f.signAfter = time.Now().Add(signBackoff)
	}

	if f.set(&f.state.Unsigned, err) {
		f.cfg.Logger.Error("the audit log cannot be signed; it continues unsigned", "error", err)
	}
}

// set stores in a field of the state whether err is a failure, and reports whether the failure is new.
func (f *flusher) set(failing *bool, err error) (began bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	began = err != nil && !*failing
	*failing = err != nil
	return began
}

func (f *flusher) saveCheckpoint() {
	latest := f.Checkpoint()
	if bytes.Equal(latest, f.saved) {
		return
	}

	err := atomicfile.Replace(f.cfg.Checkpoint, latest, func(path string) error {
		_, err := ReadCheckpoint(path)
		return err
	})
	if err == nil {
		f.saved = latest
	}

	if f.set(&f.state.Unwitnessed, err) {
		f.cfg.Logger.Error("saving the checkpoint of the audit log", "error", err)
	}
}

// summarize queues one entry with the counts of the omitted ones.
func (f *flusher) summarize() {
	e := Entry{Time: f.cfg.Now(), Action: Omitted}
	f.mu.Lock()
	defer f.mu.Unlock()

	if len(f.omitted) == 0 || f.state.Unwritable {
		return
	}

	for s, n := range f.omitted {
		e.Note("count", strings.TrimSpace(fmt.Sprintf("%d %s %s", n, s.action, s.who)))
	}

	slices.Sort(e.About)
	clear(f.omitted)
	f.enqueue(&e, e.size())
}

// expire deletes old segments after a durable signature covers the announcement.
func (f *flusher) expire() error {
	old, err := f.w.announceExpiry()
	f.flush()
	if err != nil || !f.w.signed || len(f.w.pending) > 0 {
		return err
	}

	for _, segment := range old {
		if err := os.Remove(f.w.path(segment)); err != nil {
			return err
		}

		if err := atomicfile.SyncDir(f.cfg.Dir); err != nil { // a crash must leave no gap
			return err
		}
	}

	return nil
}

func (f *flusher) finish() {
	f.summarize()
	f.flush()
	f.w.add(kindStop, []byte("{}"))
	err := f.w.write()
	if err == nil {
		f.sign()
		err = f.w.write()
	}

	f.mu.Lock()
	f.state.Unwritable = true
	if err == nil {
		f.latest = f.signature
	}

	f.mu.Unlock()
	if err != nil {
		f.cfg.Logger.Error("closing the audit log", "error", err)
	}

	f.saveCheckpoint()
	f.w.closeFile()
}
