// Package keylog is the key server's usage log: one line for each creation, use and destruction of
// a key.
//
// The log is also the server's only mutable state about keys. The key inventory and the high-water
// marks (the highest number signed in each series) are rebuilt from it at the start, so one write and
// one sync make a signature's log line and its high-water mark durable together. The log is a bounded
// series of files. Each file begins with a snapshot of the state, so the oldest files can be deleted.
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

// ErrBroken is returned after a failure that leaves the content of the disk unknown. The Log must
// be opened again.
var ErrBroken = errors.New("the key usage log cannot be written")

// Config configures a Log.
type Config struct {
	Dir       string
	Key       [32]byte // for the check values
	FileBytes int64    // Flush starts a new file beyond this size
	Files     uint64   // and keeps this many, at least one
}

// A Log is safe for concurrent use. Only one may be open for a directory. Its locks are taken in
// the order of the fields.
type Log struct {
	cfg Config

	verifying sync.Mutex // Flush deletes no file meanwhile

	flushing sync.Mutex
	saved    extent // as in extentFile

	syncing sync.Mutex // callers that wait here share the next sync
	synced  extent

	mu      sync.Mutex // orders the lines; held for writes to the page cache, and for a sync only when a file is full
	file    file
	written extent
	state   state
	counted map[Entry]uint64
	broken  error
}

// file is the part of os.File that tests make fail.
type file interface {
	WriteAt(data []byte, offset int64) (int, error)
	Truncate(size int64) error
	Sync() error
	Close() error
}

func now() trust.Time { return trust.TimeOf(time.Now()) }

// Open verifies and replays the last file. It drops an end that a crash tore. It starts a new usage
// log if cfg.Dir does not exist.
func Open(cfg Config) (*Log, error) {
	if _, err := os.Stat(cfg.Dir); errors.Is(err, fs.ErrNotExist) {
		if err := begin(cfg); err != nil {
			return nil, err
		}
	}

	l := &Log{
		cfg:     cfg,
		counted: map[Entry]uint64{},
		state:   state{keys: map[trust.KeyID]keyclient.Key{}, marks: map[string]keyclient.HighWaterMark{}},
	}
	lines, err := cfg.read(extentFile, nil)
	if err != nil {
		return nil, err
	}

	if err := strictjson.Unmarshal(lines[0].text, &l.saved); err != nil {
		return nil, err
	}

	// A crash may leave a later file, but only with its first line.
	if later, _ := cfg.read(fileName(l.saved.Last+1), nil); len(later) > 1 {
		return nil, fmt.Errorf("%w: %s is an older copy", ErrDamaged, filepath.Join(cfg.Dir, extentFile))
	}

	if lines, err = cfg.read(fileName(l.saved.Last), &l.saved); err != nil {
		return nil, err
	}

	l.written = l.saved
	for _, line := range lines {
		var e Entry
		if err := strictjson.Unmarshal(line.text, &e); err != nil {
			return nil, err
		}

		l.state.apply(&e)
		l.written.Size = line.end
		l.written.Check = line.check
	}

	if l.file, err = os.OpenFile(filepath.Join(cfg.Dir, fileName(l.written.Last)), os.O_WRONLY, 0); err != nil {
		return nil, err
	}

	if err := l.file.Truncate(l.written.Size); err != nil {
		return nil, errors.Join(err, l.file.Close())
	}

	return l, nil
}

// begin creates an empty usage log atomically.
func begin(cfg Config) error {
	final := cfg.Dir
	cfg.Dir += ".new"
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return err
	}

	first, err := cfg.create(fileName(1), startEntry(&state{since: now()}, trust.Digest{}))
	if err != nil {
		return err
	}

	if _, err := cfg.create(extentFile, extent{1, 1, first.end, first.check}); err != nil {
		return err
	}

	if err := os.Rename(cfg.Dir, final); err != nil {
		return err
	}

	return atomicfile.SyncDir(filepath.Dir(final))
}

func startEntry(s *state, previous trust.Digest) Entry {
	keys, marks := s.sorted()
	return Entry{Time: now(), Op: "start", Start: &start{previous, s.since, keys, marks}}
}

// Append writes e with the current time. It returns a Refusal if e contradicts the key inventory or
// a high-water mark. The check and the write happen under one lock, so two conflicting entries
// cannot both succeed.
//
// An entry that sets a high-water mark, or adds or destroys a key, is synced before Append returns.
// Otherwise a power failure could make the key server forget a signature that it has released, and
// sign that number again. Other entries are only written: they survive a crash of the process at
// once, and a power failure after the next Flush.
func (l *Log) Append(e Entry) error {
	l.mu.Lock()
	err := l.admit(&e)
	if err == nil {
		err = l.write(e)
	}

	until := l.written
	l.mu.Unlock()
	if err == nil && e.Failure == "" && (e.HighWaterMark != nil || e.Origin != nil || e.Op == OpDestroy) {
		return l.sync(until)
	}

	return err
}

// Count is like Append for uses that unauthenticated peers can cause, such as TLCP handshakes. It only
// counts them in memory, and Flush writes one line for all entries that differ only in Input. The log
// is bounded, so with a line for each use a flood of handshakes could push the older lines out.
func (l *Log) Count(e Entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if err := l.admit(&e); err != nil {
		return err
	}

	e.Input = trust.Digest{}
	l.counted[e]++
	return nil
}

// Admit returns the Refusal that Append would return now, or ErrBroken. It writes nothing.
func (l *Log) Admit(e Entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.admit(&e)
}

func (l *Log) admit(e *Entry) error {
	if err := l.state.admit(e); err != nil && l.broken == nil {
		return Refusal{err}
	}

	return l.broken
}

// write needs mu. After a full disk, a later write can succeed.
func (l *Log) write(e Entry) error {
	e.Time = now()
	line, check, err := l.cfg.encode(l.written.Check, e)
	if err != nil {
		return err
	}

	if _, err := l.file.WriteAt(line, l.written.Size); err != nil {
		if truncateErr := l.fail(l.file.Truncate(l.written.Size)); truncateErr != nil {
			return truncateErr
		}

		return err
	}

	l.written.Size = l.written.Size + int64(len(line))
	l.written.Check = check
	l.state.apply(&e)
	return nil
}

// fail needs mu. It breaks the Log unless err is nil, and returns the first such error.
func (l *Log) fail(err error) error {
	if err != nil && l.broken == nil {
		l.broken = fmt.Errorf("%w: %v", ErrBroken, err)
	}

	return l.broken
}

func (l *Log) sync(until extent) error {
	l.syncing.Lock()
	defer l.syncing.Unlock()

	if l.synced.Last > until.Last || (l.synced.Last == until.Last && l.synced.Size >= until.Size) {
		return nil
	}

	l.mu.Lock()
	until = l.written
	l.mu.Unlock()
	err := l.file.Sync() // file changes only under both locks
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.fail(err) == nil {
		l.synced = until
	}

	return l.broken
}

// Flush makes all entries durable and protects them against truncation. It also enforces the size
// limit. Call it every second.
func (l *Log) Flush() error {
	l.flushing.Lock()
	defer l.flushing.Unlock()

	until, err := l.writeCounted()
	if syncErr := l.sync(until); syncErr != nil {
		return syncErr
	}

	if err != nil || until == l.saved {
		return err
	}

	if until.Size >= l.cfg.FileBytes {
		return l.rotate()
	}

	return l.save(until)
}

func (l *Log) writeCounted() (extent, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for e, count := range l.counted {
		merged := e
		merged.Count = count
		if err := l.write(merged); err != nil {
			return l.written, err
		}

		delete(l.counted, e)
	}

	return l.written, l.broken
}

func (l *Log) save(x extent) error {
	_, err := l.cfg.create(extentFile, x)
	if err == nil {
		l.saved = x
	}

	return err
}

// rotate starts the next file and deletes the oldest. The new file takes effect with the extent
// that names it.
func (l *Log) rotate() error {
	l.syncing.Lock()
	defer l.syncing.Unlock()

	l.mu.Lock()
	defer l.mu.Unlock()

	if err := l.fail(l.file.Sync()); err != nil {
		return err
	}

	old := l.written
	name := fileName(l.written.Last + 1)
	first, err := l.cfg.create(name, startEntry(&l.state, old.Check))
	if err != nil {
		return err
	}

	f, err := os.OpenFile(filepath.Join(l.cfg.Dir, name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}

	next := extent{old.First, old.Last + 1, first.end, first.check}
	if next.Last-next.First >= l.cfg.Files && l.verifying.TryLock() {
		defer l.verifying.Unlock()
		next.First = next.Last - l.cfg.Files + 1
	}

	if err := l.fail(l.save(next)); err != nil {
		return errors.Join(err, f.Close())
	}

	err = l.file.Close()
	l.file = f
	l.written = next
	l.synced = next
	for number := old.First; number < next.First; number++ {
		err = errors.Join(err, os.Remove(filepath.Join(l.cfg.Dir, fileName(number))))
	}

	return err
}

// Knows reports whether the key inventory has a key.
func (l *Log) Knows(id trust.KeyID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	_, known := l.state.keys[id]
	return known
}

// HighWaterMark returns the high-water mark of a series. If there is none, only Series is set.
func (l *Log) HighWaterMark(series string) (m keyclient.HighWaterMark, found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	m, found = l.state.marks[series]
	m.Series = series
	return m, found
}

// Inventory returns all keys, oldest first, and all high-water marks.
func (l *Log) Inventory() ([]keyclient.Key, []keyclient.HighWaterMark) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.sorted()
}

// Verify reads all retained files. Appends continue meanwhile.
func (l *Log) Verify() keyclient.UsageLog {
	l.verifying.Lock()
	defer l.verifying.Unlock()

	until, unwritten := l.writeCounted()
	lines, err := l.cfg.verify(until)
	r := keyclient.UsageLog{Since: l.state.since, Lines: lines, Last: until.Check} // since is constant after Open
	if err == nil {
		err = unwritten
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
