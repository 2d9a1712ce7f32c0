// Package keylog is the key server's usage log: one line for each creation, use and destruction of
// a key.
//
// The log is also the server's only mutable state about keys. The key inventory and the high-water
// marks (the highest number signed in each series) are rebuilt from it at startup, so one write and
// one sync make a signature's log line and its high-water mark durable together. The log is a
// bounded series of files. Each file begins with a snapshot of the state, so the oldest files can
// be deleted.
//
// The lines form an HMAC-SM3 chain, and a separate file records how far the chain must reach, so a
// changed or removed line or file is detected. Replacing the whole directory by an older copy is
// not detected; that requires comparing the last check value with one from an earlier report.
package keylog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// ErrWriteFailed is returned after a failure that leaves the content of the disk unknown. The Log
// must be opened again.
var ErrWriteFailed = errors.New("the key usage log cannot be written")

// Config configures a Log.
type Config struct {
	Dir          string
	HMACKey      [32]byte // for the check values
	MaxFileBytes int64    // Flush starts a new file beyond this size
	MaxFiles     uint64   // the number of files that Flush keeps; at least one
}

// A Log is safe for concurrent use. Only one may be open for a directory. Its locks are taken in
// the order of the fields.
type Log struct {
	cfg Config

	verifyMu sync.Mutex // while it is held, Flush does not delete files

	flushMu     sync.Mutex
	savedExtent extent // as in extentFile

	syncMu       sync.Mutex // callers that wait here share the next sync
	syncedExtent extent

	// mu orders the lines. It is held for writes to the page cache, and for a sync only when a file
	// is full.
	mu            sync.Mutex
	file          logFile
	writtenExtent extent
	state         state
	pendingCounts map[Entry]uint64
	writeErr      error
}

// logFile is the subset of os.File in which tests inject failures.
type logFile interface {
	WriteAt(data []byte, offset int64) (int, error)
	Truncate(size int64) error
	Sync() error
	Close() error
}

func now() trust.Time { return trust.TimeOf(time.Now()) }

// Open verifies and replays the last file. It truncates a torn write that a crash left at the end.
// It starts a new usage log if cfg.Dir does not exist.
func Open(cfg Config) (*Log, error) {
	if _, err := os.Stat(cfg.Dir); errors.Is(err, fs.ErrNotExist) {
		if err := createLog(cfg); err != nil {
			return nil, err
		}
	}

	l := &Log{
		cfg:           cfg,
		pendingCounts: map[Entry]uint64{},
		state: state{
			keys:          map[trust.KeyID]keyclient.KeyInfo{},
			marksBySeries: map[string]keyclient.HighWaterMark{},
		},
	}
	lines, err := cfg.readLines(extentFile, nil)
	if err != nil {
		return nil, err
	}

	if err := strictjson.Unmarshal(lines[0].text, &l.savedExtent); err != nil {
		return nil, err
	}

	// A crash may leave a later file, but only with its first line.
	if nextFileLines, _ := cfg.readLines(fileName(l.savedExtent.Last+1), nil); len(nextFileLines) > 1 {
		return nil, fmt.Errorf("%w: %s has been replaced by an older copy",
			ErrCorrupt, filepath.Join(cfg.Dir, extentFile))
	}

	if lines, err = cfg.readLines(fileName(l.savedExtent.Last), &l.savedExtent); err != nil {
		return nil, err
	}

	l.writtenExtent = l.savedExtent
	for _, line := range lines {
		var e Entry
		if err := strictjson.Unmarshal(line.text, &e); err != nil {
			return nil, err
		}

		l.state.apply(&e)
		l.writtenExtent.Size = line.endOffset
		l.writtenExtent.Check = line.checkValue
	}

	if l.file, err = os.OpenFile(filepath.Join(cfg.Dir, fileName(l.writtenExtent.Last)), os.O_WRONLY, 0); err != nil {
		return nil, err
	}

	if err := l.file.Truncate(l.writtenExtent.Size); err != nil {
		return nil, errors.Join(err, l.file.Close())
	}

	return l, nil
}

// createLog creates an empty usage log atomically.
func createLog(cfg Config) error {
	finalDir := cfg.Dir
	cfg.Dir += ".new"
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return err
	}

	firstLine, err := cfg.writeSingleLineFile(fileName(1), newStartEntry(&state{startedAt: now()}, trust.Digest{}))
	if err != nil {
		return err
	}

	firstExtent := extent{1, 1, firstLine.endOffset, firstLine.checkValue}
	if _, err := cfg.writeSingleLineFile(extentFile, firstExtent); err != nil {
		return err
	}

	if err := os.Rename(cfg.Dir, finalDir); err != nil {
		return err
	}

	return atomicfile.SyncDir(filepath.Dir(finalDir))
}

func newStartEntry(s *state, prevCheckValue trust.Digest) Entry {
	keys, marks := s.sortedInventory()
	return Entry{Time: now(), Op: "start", Start: &snapshot{prevCheckValue, s.startedAt, keys, marks}}
}

// Append writes e with the current time. It returns a RefusalError if e contradicts the key
// inventory or a high-water mark. The check and the write happen under one lock, so two conflicting
// entries cannot both succeed.
//
// An entry that sets a high-water mark, or adds or destroys a key, is synced before Append returns.
// Otherwise a power failure could make the key server forget a signature that it has released, and
// sign that number again. Other entries are only written: they survive a crash of the process at
// once, and a power failure after the next Flush.
func (l *Log) Append(e Entry) error {
	l.mu.Lock()
	err := l.checkEntryLocked(&e)
	if err == nil {
		err = l.writeLocked(e)
	}

	writtenExtent := l.writtenExtent
	l.mu.Unlock()
	mustBeDurable := e.HighWaterMark != nil || e.Origin != nil || e.Op == OpDestroy
	if err == nil && e.Failure == "" && mustBeDurable {
		return l.syncUpTo(writtenExtent)
	}

	return err
}

// AppendAggregated is like Append for uses that unauthenticated peers can cause, such as TLCP
// handshakes. It only counts them in memory, and Flush writes one line for all entries that differ
// only in Input. The log is bounded, so with a line for each use a flood of handshakes could push
// the older lines out.
func (l *Log) AppendAggregated(e Entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if err := l.checkEntryLocked(&e); err != nil {
		return err
	}

	e.Input = trust.Digest{}
	l.pendingCounts[e]++
	return nil
}

// CheckEntry returns the RefusalError that Append would return now, or ErrWriteFailed. It writes
// nothing.
func (l *Log) CheckEntry(e Entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.checkEntryLocked(&e)
}

func (l *Log) checkEntryLocked(e *Entry) error {
	if err := l.state.checkEntry(e); err != nil && l.writeErr == nil {
		return RefusalError{err}
	}

	return l.writeErr
}

// writeLocked appends e to the file. The caller must hold mu. If it fails because the disk is full,
// a later write can still succeed.
func (l *Log) writeLocked(e Entry) error {
	e.Time = now()
	line, checkValue, err := l.cfg.encodeLine(l.writtenExtent.Check, e)
	if err != nil {
		return err
	}

	if _, err := l.file.WriteAt(line, l.writtenExtent.Size); err != nil {
		if truncateErr := l.recordWriteErrLocked(l.file.Truncate(l.writtenExtent.Size)); truncateErr != nil {
			return truncateErr
		}

		return err
	}

	l.writtenExtent.Size += int64(len(line))
	l.writtenExtent.Check = checkValue
	l.state.apply(&e)
	return nil
}

// recordWriteErrLocked marks the Log as failed unless err is nil, and returns the first such error.
// The caller must hold mu.
func (l *Log) recordWriteErrLocked(err error) error {
	if err != nil && l.writeErr == nil {
		l.writeErr = fmt.Errorf("%w: %v", ErrWriteFailed, err)
	}

	return l.writeErr
}

func (l *Log) syncUpTo(target extent) error {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()

	if l.syncedExtent.Last > target.Last || (l.syncedExtent.Last == target.Last && l.syncedExtent.Size >= target.Size) {
		return nil
	}

	l.mu.Lock()
	target = l.writtenExtent
	l.mu.Unlock()
	err := l.file.Sync() // l.file changes only under both locks
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.recordWriteErrLocked(err) == nil {
		l.syncedExtent = target
	}

	return l.writeErr
}

// Flush makes all entries durable and protects them against truncation. It also enforces the size
// limit. Call it every second.
func (l *Log) Flush() error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()

	writtenExtent, err := l.writePendingCounts()
	if syncErr := l.syncUpTo(writtenExtent); syncErr != nil {
		return syncErr
	}

	if err != nil {
		return err
	}

	if writtenExtent == l.savedExtent {
		return nil // the extent is already saved
	}

	if writtenExtent.Size >= l.cfg.MaxFileBytes {
		return l.rotate()
	}

	return l.saveExtent(writtenExtent)
}

func (l *Log) writePendingCounts() (extent, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for e, count := range l.pendingCounts {
		merged := e
		merged.Count = count
		if err := l.writeLocked(merged); err != nil {
			return l.writtenExtent, err
		}

		delete(l.pendingCounts, e)
	}

	return l.writtenExtent, l.writeErr
}

func (l *Log) saveExtent(x extent) error {
	_, err := l.cfg.writeSingleLineFile(extentFile, x)
	if err == nil {
		l.savedExtent = x
	}

	return err
}

// rotate starts the next file and deletes the oldest. The new file takes effect with the extent
// that names it.
func (l *Log) rotate() error {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()

	l.mu.Lock()
	defer l.mu.Unlock()

	if err := l.recordWriteErrLocked(l.file.Sync()); err != nil {
		return err
	}

	oldExtent := l.writtenExtent
	name := fileName(l.writtenExtent.Last + 1)
	firstLine, err := l.cfg.writeSingleLineFile(name, newStartEntry(&l.state, oldExtent.Check))
	if err != nil {
		return err
	}

	f, err := os.OpenFile(filepath.Join(l.cfg.Dir, name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}

	newExtent := extent{oldExtent.First, oldExtent.Last + 1, firstLine.endOffset, firstLine.checkValue}
	if newExtent.Last-newExtent.First >= l.cfg.MaxFiles && l.verifyMu.TryLock() {
		defer l.verifyMu.Unlock()
		newExtent.First = newExtent.Last - l.cfg.MaxFiles + 1
	}

	if err := l.recordWriteErrLocked(l.saveExtent(newExtent)); err != nil {
		return errors.Join(err, f.Close())
	}

	err = l.file.Close()
	l.file = f
	l.writtenExtent = newExtent
	l.syncedExtent = newExtent
	for number := oldExtent.First; number < newExtent.First; number++ {
		err = errors.Join(err, os.Remove(filepath.Join(l.cfg.Dir, fileName(number))))
	}

	return err
}

// HasKey reports whether the key inventory contains the key with the given ID.
func (l *Log) HasKey(id trust.KeyID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	_, ok := l.state.keys[id]
	return ok
}

// HighWaterMark returns the high-water mark of a series. If there is none, only Series is set.
func (l *Log) HighWaterMark(series string) (m keyclient.HighWaterMark, found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	m, found = l.state.marksBySeries[series]
	m.Series = series
	return m, found
}

// Inventory returns all keys, oldest first, and all high-water marks.
func (l *Log) Inventory() ([]keyclient.KeyInfo, []keyclient.HighWaterMark) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.sortedInventory()
}

// Verify reads and verifies all retained files. It does not block appends.
func (l *Log) Verify() keyclient.UsageLog {
	l.verifyMu.Lock()
	defer l.verifyMu.Unlock()

	writtenExtent, writeErr := l.writePendingCounts()
	lineCount, err := l.cfg.verifyFiles(writtenExtent)
	// startedAt is constant after Open
	r := keyclient.UsageLog{Since: l.state.startedAt, Lines: lineCount, Last: writtenExtent.Check}
	if err == nil {
		err = writeErr
	}

	if err != nil {
		r.Problem = err.Error()
	}

	return r
}

// Close flushes and closes the Log. No other call may be in progress.
func (l *Log) Close() error {
	err := l.Flush() // may replace the file
	return errors.Join(err, l.file.Close())
}
