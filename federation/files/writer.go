package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust/offline/delta"
)

// DefaultRate is the default of WriterConfig.Rate.
const DefaultRate = 1 << 20

const (
	// baseInterval is the time between two bases, and so the delay that a lost delta causes.
	baseInterval = 5 * time.Second
	// copyInterval is the longest time between two copies of a part, if the rate allows.
	copyInterval = 10 * time.Minute
	// unfinished is the name of a file while it is written. Gates skip it for its dot.
	unfinished = ".unfinished"
)

// WriterConfig configures a Writer.
type WriterConfig struct {
	Dir    string       // created if missing; it must have no other writer
	Source Source       // a running Publisher
	Rate   int64        // bytes a second for copies; 0 means DefaultRate
	Logger *slog.Logger // nil discards
}

// A Writer keeps a directory filled for a one-way gate, a web server or a memory stick
// (docs/formats/directory.md). It expects no answer, so it sends each part again and again. Use
// either Run or Once.
type Writer struct {
	cfg     WriterConfig
	walker  Walker
	sweeper sweeper
	running bool // Run was called; Once has no later chance to check a file

	// the last one written
	base delta.Name
	// number of the next delta; 0: wait for a base
	next uint64
	// the base, its parts, and those of later deltas. A gate may have moved the files away
	sent map[string]*sending
	// bytes left for copies; negative after a large one
	allowance int64
}

// A sending says when a file was first and last written.
type sending struct {
	name        string
	first, last time.Time
	unchecked   bool // an earlier run wrote the file, and this one has not read it
}

// NewWriter returns a Writer.
func NewWriter(cfg WriterConfig) *Writer {
	cfg.Rate = cmp.Or(cfg.Rate, DefaultRate)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))

	w := &Writer{cfg: cfg, sweeper: sweeper{dir: Dir(cfg.Dir)}, sent: map[string]*sending{}}
	w.walker.stored = w.storedChildren
	return w
}

// Once writes the newest base and the parts that the directory lacks, and then deletes all other
// files of the format. If it fails, an earlier base remains usable.
func (w *Writer) Once(ctx context.Context) error {
	err := w.writeBase(ctx, time.Now())
	if err == nil {
		err = w.syncNames()
	}

	if err == nil {
		err = w.sweeper.sweep(ctx, w.needs, 0)
	}

	if err != nil {
		return fmt.Errorf("publishing to %s: %w", w.cfg.Dir, err)
	}

	return nil
}

// Run writes each delta at once, and a base and copies every five seconds. It logs a failure, such
// as a full disk, and tries again. It returns nil when ctx ends.
func (w *Writer) Run(ctx context.Context) error {
	w.running = true

	var swept time.Time
	for failing := false; ctx.Err() == nil; {
		now := time.Now()
		err := errors.Join(w.writeBase(ctx, now), w.writeCopies(ctx, now))
		if now.Sub(swept) >= tidyInterval {
			swept = now
			err = errors.Join(err, w.sweeper.sweep(ctx, w.needs, keepFiles))
		}

		err = errors.Join(err, w.writeDeltas(ctx, time.Now().Add(baseInterval)))
		if errors.Is(err, ErrNotReady) || ctx.Err() != nil {
			continue // the publisher says why
		}

		if err != nil && !failing {
			w.cfg.Logger.Warn("the directory gets no new files", "directory", w.cfg.Dir, "error", err)
		} else if err == nil && failing {
			w.cfg.Logger.Info("the directory gets new files again", "directory", w.cfg.Dir)
		}

		failing = err != nil
	}

	return nil
}

// needs reports whether a file must stay. Until this run has written a base, that of an earlier run
// must remain usable.
func (w *Writer) needs(name string) bool { return w.base.Kind == 0 || w.sent[name] != nil }

// syncNames makes the names in the directory durable. Windows has no call for that.
func (w *Writer) syncNames() error {
	if runtime.GOOS == "windows" {
		return nil
	}

	dir, err := os.Open(w.cfg.Dir)
	if err != nil {
		return err
	}

	return errors.Join(dir.Sync(), dir.Close())
}

// writeBase writes the newest base if it is new: first its parts, and last the pointer.
func (w *Writer) writeBase(ctx context.Context, now time.Time) error {
	p, err := fetch(ctx, w.cfg.Source, delta.PointerName, delta.ReadPointer)
	if err != nil {
		return err
	}

	base := delta.Name{Kind: delta.KindBase, Series: p.Series, Number: p.BaseNumber}
	if base != w.base {
		if err := os.MkdirAll(w.cfg.Dir, 0o755); err != nil {
			return err
		}

		named, err := w.writeManifest(ctx, base.String(), now)
		if err == nil {
			err = w.write(delta.PointerName, p.Marshal())
		}

		if err != nil {
			return err
		}

		w.sent[base.String()] = &sending{name: base.String(), first: now, last: now}
		named[base.String()] = true
		maps.DeleteFunc(w.sent, func(name string, _ *sending) bool { return !named[name] })
	}

	if w.next == 0 || base.Series != w.base.Series {
		w.next = base.Number + 1
	}

	w.base = base
	return nil
}

// writeDeltas writes deltas as they appear, and returns at the deadline.
func (w *Writer) writeDeltas(ctx context.Context, deadline time.Time) (err error) {
	waiting, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()

	for w.next != 0 && waiting.Err() == nil {
		name := delta.DeltaName(w.base.Series, w.next)
		if _, err = w.cfg.Source.Fetch(waiting, name); err != nil && waiting.Err() != nil {
			return nil
		} else if err == nil {
			_, err = w.writeManifest(ctx, name, time.Now())
		}

		w.next++
		if err != nil {
			w.next = 0
		}
	}

	<-waiting.Done()
	if errors.Is(err, ErrMissing) {
		return nil // the publisher has moved on, and the next base bridges the gap
	}

	return err
}

// writeManifest writes a base or a delta after the parts that have not been sent. It returns the
// names of all its parts.
func (w *Writer) writeManifest(ctx context.Context, name string, now time.Time) (named map[string]bool, err error) {
	m, err := fetchManifest(ctx, w.cfg.Source, name)
	if err != nil {
		return nil, err
	}

	named = map[string]bool{}
	err = w.walker.EachPart(ctx, w.cfg.Source, m, func(part string, fetch func() ([]byte, error)) error {
		named[part] = true
		if w.sent[part] != nil {
			return ctx.Err()
		}

		if w.checksLater(part) {
			w.sent[part] = &sending{name: part, first: now, last: now, unchecked: true}
			return ctx.Err()
		}

		if _, err := w.sweeper.dir.read(part, part); err != nil { // otherwise an earlier run wrote it
			raw, err := fetch()
			if err == nil {
				err = w.write(part, raw)
			}

			if err != nil {
				return err
			}
		}

		w.sent[part] = &sending{name: part, first: now, last: now}
		return ctx.Err()
	})
	if err != nil {
		return nil, fmt.Errorf("writing the parts of %s: %w", name, err)
	}

	return named, w.write(name, m.Marshal())
}

// writeCopies sends the files again that are due. The pause doubles with each copy. Half of the
// rate is first offered to the newest files, which a receiver is most likely waiting for. The rest
// goes round, so that no file starves.
func (w *Writer) writeCopies(ctx context.Context, now time.Time) error {
	share := w.cfg.Rate * int64(baseInterval/time.Second)
	w.allowance = min(w.allowance, 0) + share
	all := slices.Collect(maps.Values(w.sent))
	slices.SortFunc(all, func(a, b *sending) int { return cmp.Or(a.last.Compare(b.last), cmp.Compare(a.name, b.name)) })
	young := slices.DeleteFunc(slices.Clone(all), func(s *sending) bool { return now.Sub(s.first) > copyInterval })
	slices.SortStableFunc(young, func(a, b *sending) int { return b.first.Compare(a.first) })
	for i, s := range slices.Concat(young, all) {
		due := now.Sub(s.last) >= min(max(s.last.Sub(s.first), baseInterval), copyInterval)
		if !due || w.allowance <= 0 || (i < len(young) && w.allowance <= share/2) {
			continue
		}

		raw, err := w.cfg.Source.Fetch(ctx, s.name)
		if errors.Is(err, ErrMissing) {
			continue // the next base no longer names it
		} else if err == nil {
			err = w.write(fmt.Sprintf("%s%d-%s", copyPrefix, now.Unix(), s.name), raw)
		}

		if err != nil {
			return err
		}

		s.last = now
		w.allowance = w.allowance - int64(len(raw))

		err = w.repair(s, raw)
		if err != nil {
			return err
		}
	}

	return nil
}

// write makes a file appear whole. The content is durable, but after a crash the name may be missing.
func (w *Writer) write(name string, raw []byte) error {
	temporary := filepath.Join(w.cfg.Dir, unfinished)
	if err := os.Remove(temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	// a gate or a web server reads it as another user
	f, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}

	_, err = f.Write(raw)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(temporary))
	}

	return os.Rename(temporary, filepath.Join(w.cfg.Dir, name))
}
