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
	// ErrHung is returned when a write or its sync exceeds the timeout.
	ErrHung = errors.New("the disk is not responding")
	// ErrFailing is returned when writes have failed for the entire timeout.
	ErrFailing = errors.New("the disk is failing")
	// ErrOutOfFiles is returned when no file could be opened for the entire timeout. It says
	// nothing about the disk.
	ErrOutOfFiles = errors.New("no file descriptors are available")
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
	canaryFile     = "canary"
	nextCanaryFile = "next-canary"
	canaryBytes    = 4096
)

// CanaryConfig configures a Canary. All fields are required.
type CanaryConfig struct {
	FS       vfs.FS
	Dir      string
	Interval time.Duration // pause between two writes
	Timeout  time.Duration // how long writes may hang or fail before Run returns
}

// A Canary monitors one disk. Call Run once. The other methods are safe for concurrent use.
type Canary struct {
	cfg CanaryConfig

	mu             sync.Mutex
	writeStartedAt time.Time     // start of the write in progress, or zero
	lastLatency    time.Duration // duration of the last successful write
	lastErr        error         // result of the last finished write
}

// NewCanary returns a canary. Run starts it.
func NewCanary(cfg CanaryConfig) *Canary { return &Canary{cfg: cfg} }

// Run writes periodically until ctx is done, in which case it returns nil, or until the disk fails.
// It returns ErrFull immediately, and ErrHung, ErrFailing or ErrOutOfFiles after the timeout. A
// hung write cannot be canceled, so its goroutine is abandoned.
func (c *Canary) Run(ctx context.Context) error {
	pauseTimer := time.NewTimer(0)
	defer pauseTimer.Stop()

	var firstAttemptAt time.Time // start of the first write since the last success
	for {
		select {
		case <-pauseTimer.C:
		case <-ctx.Done():
			return nil
		}

		writeStartedAt := time.Now()
		if firstAttemptAt.IsZero() {
			firstAttemptAt = writeStartedAt
		}

		resultCh := make(chan error, 1)
		c.recordStart(writeStartedAt)
		go func() { resultCh <- c.write() }()
		finished, err := c.awaitWrite(ctx, resultCh, time.Until(firstAttemptAt.Add(c.cfg.Timeout)))
		switch {
		case !finished && ctx.Err() != nil:
			return nil
		case !finished:
			return fmt.Errorf("%w: a write of %d bytes has not been synced for %s",
				ErrHung, canaryBytes, time.Since(writeStartedAt).Round(time.Millisecond))
		}

		c.recordResult(writeStartedAt, err)
		switch {
		case IsFull(err):
			return fmt.Errorf("%w: %w", ErrFull, err)
		case err == nil:
			firstAttemptAt = time.Time{}
		case time.Since(firstAttemptAt) >= c.cfg.Timeout && IsOutOfFiles(err):
			return fmt.Errorf("%w: %w", ErrOutOfFiles, err)
		case time.Since(firstAttemptAt) >= c.cfg.Timeout:
			return fmt.Errorf("%w: %w", ErrFailing, err)
		}

		pauseTimer.Reset(min(c.cfg.Interval, c.cfg.Timeout/2))
	}
}

// awaitWrite waits for a write until the timeout plus a short grace period, because the timer can
// fire first after the process was suspended. The grace period also applies when ctx is done, so
// that no write outlives Run on a healthy disk.
func (c *Canary) awaitWrite(
	ctx context.Context,
	resultCh <-chan error,
	timeout time.Duration,
) (finished bool, err error) {
	select {
	case err = <-resultCh:
		return true, err
	case <-time.After(timeout):
	case <-ctx.Done():
	}

	select {
	case err = <-resultCh:
		return true, err
	case <-time.After(min(c.cfg.Timeout/4, time.Second)):
		return false, nil
	}
}

// write creates a new file and renames it over the old one. Reusing the old file's blocks would
// succeed even on a full disk.
func (c *Canary) write() error {
	nextPath := c.cfg.FS.PathJoin(c.cfg.Dir, nextCanaryFile)
	if err := WriteSynced(c.cfg.FS, nextPath, bytes.NewReader(bytes.Repeat([]byte{0xca}, canaryBytes))); err != nil {
		return err
	}

	return c.cfg.FS.Rename(nextPath, c.cfg.FS.PathJoin(c.cfg.Dir, canaryFile))
}

func (c *Canary) recordStart(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeStartedAt = now
}

func (c *Canary) recordResult(startedAt time.Time, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.writeStartedAt = time.Time{}
	c.lastErr = err
	if err == nil {
		c.lastLatency = time.Since(startedAt)
	}
}

// Latency returns the duration of the last synced write, or of the write in progress if that is longer.
func (c *Canary) Latency() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.writeStartedAt.IsZero() {
		return c.lastLatency
	}

	return max(c.lastLatency, time.Since(c.writeStartedAt))
}

// Warning describes a disk problem that has not reached the timeout yet, or returns "".
func (c *Canary) Warning() string {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch {
	case c.lastErr != nil:
		return "the last test write failed: " + c.lastErr.Error()
	case !c.writeStartedAt.IsZero() && time.Since(c.writeStartedAt) > c.cfg.Timeout/2:
		return fmt.Sprintf("a test write has been in progress for %s",
			time.Since(c.writeStartedAt).Round(time.Millisecond))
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

	if _, err := io.Copy(f, content); err != nil {
		return errors.Join(err, f.Close())
	}

	return errors.Join(f.Sync(), f.Close())
}
