package disk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The errors of Canary.Run.
var (
	// ErrFull is returned when the disk has no space for the canary file.
	ErrFull = errors.New("the disk is full")
	// ErrHung is returned when a write or its sync exceeds the limit.
	ErrHung = errors.New("the disk does not respond")
	// ErrFailing is returned when writes have failed for the whole limit.
	ErrFailing = errors.New("the disk fails")
	// ErrNoFiles is returned when no file could be opened for the whole limit. It says nothing
	// about the disk.
	ErrNoFiles = errors.New("there is no file descriptor left")
)

// IsFull reports whether err means a full disk or an exceeded quota.
func IsFull(err error) bool {
	return errors.Is(err, ErrFull) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// IsOutOfFiles reports whether err means that the process or the system has too many open files.
func IsOutOfFiles(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

const (
	canaryFile  = "canary"
	nextCanary  = "next-canary"
	canaryBytes = 4096
)

// Config configures a Canary. All fields are required.
type Config struct {
	FS    vfs.FS
	Dir   string
	Every time.Duration // pause between two writes
	Limit time.Duration // how long writes may hang or fail before Run returns
}

// A Canary monitors one disk. Call Run once. The other methods are safe for concurrent use.
type Canary struct {
	cfg Config

	mu    sync.Mutex
	begun time.Time     // start of the write in progress, or zero
	took  time.Duration // duration of the last successful write
	last  error         // result of the last finished write
}

// New returns a canary. Run starts it.
func New(cfg Config) *Canary { return &Canary{cfg: cfg} }

// Run writes periodically until ctx is done (nil) or the disk fails. It returns ErrFull
// immediately, and ErrHung, ErrFailing or ErrNoFiles after the limit. A hung write cannot be
// canceled, so its goroutine is abandoned.
func (c *Canary) Run(ctx context.Context) error {
	pause := time.NewTimer(0)
	defer pause.Stop()

	var bad time.Time // start of the first write since the last success
	for {
		select {
		case <-pause.C:
		case <-ctx.Done():
			return nil
		}

		now := time.Now()
		if bad.IsZero() {
			bad = now
		}

		done := make(chan error, 1)
		c.begin(now)
		go func() { done <- c.write() }()
		ended, err := c.await(ctx, done, time.Until(bad.Add(c.cfg.Limit)))
		switch {
		case !ended && ctx.Err() != nil:
			return nil
		case !ended:
			return fmt.Errorf("%w: a write of %d bytes has not been synced for %s",
				ErrHung, canaryBytes, time.Since(now).Round(time.Millisecond))
		}

		c.end(now, err)
		switch {
		case IsFull(err):
			return fmt.Errorf("%w: %w", ErrFull, err)
		case err == nil:
			bad = time.Time{}
		case time.Since(bad) >= c.cfg.Limit && IsOutOfFiles(err):
			return fmt.Errorf("%w: %w", ErrNoFiles, err)
		case time.Since(bad) >= c.cfg.Limit:
			return fmt.Errorf("%w: %w", ErrFailing, err)
		}

		pause.Reset(min(c.cfg.Every, c.cfg.Limit/2))
	}
}

// await waits for a write until the limit plus a short grace period, because the timer can fire
// first after the process was suspended. The grace period also follows ctx, so that no write
// outlives Run on a healthy disk.
func (c *Canary) await(ctx context.Context, done <-chan error, limit time.Duration) (ended bool, err error) {
	select {
	case err = <-done:
		return true, err
	case <-time.After(limit):
	case <-ctx.Done():
	}

	select {
	case err = <-done:
		return true, err
	case <-time.After(min(c.cfg.Limit/4, time.Second)):
		return false, nil
	}
}

// write creates a new file and renames it over the old one. Reusing the old file's blocks would
// succeed even on a full disk.
func (c *Canary) write() error {
	next := c.cfg.FS.PathJoin(c.cfg.Dir, nextCanary)
	if err := WriteSynced(c.cfg.FS, next, bytes.NewReader(bytes.Repeat([]byte{0xca}, canaryBytes))); err != nil {
		return err
	}

	return c.cfg.FS.Rename(next, c.cfg.FS.PathJoin(c.cfg.Dir, canaryFile))
}

func (c *Canary) begin(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.begun = now
}

func (c *Canary) end(begun time.Time, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.begun = time.Time{}
	c.last = err
	if err == nil {
		c.took = time.Since(begun)
	}
}

// Latency returns the duration of the last synced write, or of the write in progress if that is longer.
func (c *Canary) Latency() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.begun.IsZero() {
		return c.took
	}

	return max(c.took, time.Since(c.begun))
}

// Doubt describes a disk problem that has not reached the limit yet, or returns "".
func (c *Canary) Doubt() string {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch {
	case c.last != nil:
		return "its last test write failed: " + c.last.Error()
	case !c.begun.IsZero() && time.Since(c.begun) > c.cfg.Limit/2:
		return fmt.Sprintf("a test write has been under way for %s", time.Since(c.begun).Round(time.Millisecond))
	}

	return ""
}

// WriteSynced creates or truncates a file, copies content into it and syncs it. It does not sync
// the directory.
func WriteSynced(fs vfs.FS, path string, content io.Reader) error {
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}

	if _, err = io.Copy(f, content); err == nil {
		err = f.Sync()
	}

	return errors.Join(err, f.Close())
}
