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

	"github.com/hutong-project/hutong/trust/mirrorfile"
)

// DefaultResendRate is the default of WriterConfig.ResendRate.
const DefaultResendRate = 1 << 20

const (
	// baseInterval is the time between two bases, and so the delay that a lost delta causes.
	baseInterval = 5 * time.Second
	// maxResendInterval is the longest time between two copies of a part, if the rate allows.
	maxResendInterval = 10 * time.Minute
	// tempFileName is the name of a file while it is being written. Gates skip it because it starts
	// with a dot.
	tempFileName = ".unfinished"
)

// WriterConfig configures a Writer.
type WriterConfig struct {
	Dir        string       // created if missing; it must have no other writer
	Source     Source       // a running Publisher
	ResendRate int64        // bytes per second; 0 means DefaultResendRate
	Logger     *slog.Logger // nil discards log output
}

// A Writer keeps a directory filled for a one-way gate, a web server or a memory stick
// (docs/formats/directory.md). It expects no response, so it sends each part repeatedly. Use either
// Run or WriteOnce.
type Writer struct {
	cfg          WriterConfig
	walker       PartWalker
	sweeper      sweeper
	isContinuous bool // Run was called; WriteOnce has no later chance to check a file

	// lastBase is the base that was written most recently.
	lastBase mirrorfile.FileName
	// nextDeltaNumber is the number of the next delta to write, or 0 to wait for a base.
	nextDeltaNumber uint64
	// sentFiles holds the base, its parts and the parts of later deltas. A gate may have moved the
	// files away.
	sentFiles map[string]*sentFile
	// resendBudgetBytes is the number of bytes left for copies. It is negative after a large copy.
	resendBudgetBytes int64
}

// A sentFile records when a file was first and last written.
type sentFile struct {
	name                    string
	firstSentAt, lastSentAt time.Time
	needsCheck              bool // an earlier run wrote the file, and this one has not read it
}

// NewWriter returns a Writer.
func NewWriter(cfg WriterConfig) *Writer {
	cfg.ResendRate = cmp.Or(cfg.ResendRate, DefaultResendRate)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))

	w := &Writer{cfg: cfg, sweeper: sweeper{dir: NewDirectory(cfg.Dir)}, sentFiles: map[string]*sentFile{}}
	w.walker.storedChildren = w.storedChildren
	return w
}

// WriteOnce writes the newest base and the parts that the directory is missing, and then deletes
// all other files of the format. If it fails, an earlier base remains usable.
func (w *Writer) WriteOnce(ctx context.Context) error {
	if err := w.writeBase(ctx, time.Now()); err != nil {
		return fmt.Errorf("publishing to %s: %w", w.cfg.Dir, err)
	}

	if err := w.syncDir(); err != nil {
		return fmt.Errorf("publishing to %s: %w", w.cfg.Dir, err)
	}

	if err := w.sweeper.sweep(ctx, w.isNeeded, 0); err != nil {
		return fmt.Errorf("publishing to %s: %w", w.cfg.Dir, err)
	}

	return nil
}

// Run writes each delta at once, and a base and copies every five seconds. It logs a failure, such
// as a full disk, and tries again. It returns nil when ctx is done.
func (w *Writer) Run(ctx context.Context) error {
	w.isContinuous = true

	var lastSweepAt time.Time
	for wasFailing := false; ctx.Err() == nil; {
		now := time.Now()
		err := errors.Join(w.writeBase(ctx, now), w.resendDueFiles(ctx, now))
		if now.Sub(lastSweepAt) >= cleanupInterval {
			lastSweepAt = now
			err = errors.Join(err, w.sweeper.sweep(ctx, w.isNeeded, fileRetention))
		}

		err = errors.Join(err, w.writeDeltas(ctx, time.Now().Add(baseInterval)))
		if errors.Is(err, ErrNotReady) || ctx.Err() != nil {
			continue // the publisher reports the cause
		}

		if err != nil && !wasFailing {
			w.cfg.Logger.Warn("cannot write new files to the directory", "directory", w.cfg.Dir, "error", err)
		} else if err == nil && wasFailing {
			w.cfg.Logger.Info("new files are being written to the directory again", "directory", w.cfg.Dir)
		}

		wasFailing = err != nil
	}

	return nil
}

// isNeeded reports whether a file must stay. Until this run has written a base, the base of an
// earlier run must remain usable.
func (w *Writer) isNeeded(name string) bool { return w.lastBase.Kind == 0 || w.sentFiles[name] != nil }

// syncDir makes the names in the directory durable. Windows has no call for that.
func (w *Writer) syncDir() error {
	if runtime.GOOS == "windows" {
		return nil
	}

	dir, err := os.Open(w.cfg.Dir)
	if err != nil {
		return err
	}

	return errors.Join(dir.Sync(), dir.Close())
}

// writeBase writes the newest base if it has changed. The parts are written first and the pointer
// last.
func (w *Writer) writeBase(ctx context.Context, now time.Time) error {
	pointer, err := fetchAndParse(ctx, w.cfg.Source, mirrorfile.PointerName, mirrorfile.ReadPointer)
	if err != nil {
		return err
	}

	base := mirrorfile.FileName{Kind: mirrorfile.KindBase, Series: pointer.Series, Number: pointer.BaseNumber}
	if base != w.lastBase {
		if err := os.MkdirAll(w.cfg.Dir, 0o755); err != nil {
			return err
		}

		neededNames, err := w.writeManifest(ctx, base.String(), now)
		if err != nil {
			return err
		}

		if err := w.writeFile(mirrorfile.PointerName, pointer.Marshal()); err != nil {
			return err
		}

		w.sentFiles[base.String()] = &sentFile{name: base.String(), firstSentAt: now, lastSentAt: now}
		neededNames[base.String()] = true
		maps.DeleteFunc(w.sentFiles, func(name string, _ *sentFile) bool { return !neededNames[name] })
	}

	if w.nextDeltaNumber == 0 || base.Series != w.lastBase.Series {
		w.nextDeltaNumber = base.Number + 1
	}

	w.lastBase = base
	return nil
}

// writeDeltas writes deltas as they appear, and returns at the deadline.
func (w *Writer) writeDeltas(ctx context.Context, deadline time.Time) (err error) {
	waitCtx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()

	for w.nextDeltaNumber != 0 && waitCtx.Err() == nil {
		name := mirrorfile.DeltaName(w.lastBase.Series, w.nextDeltaNumber)
		_, err = w.cfg.Source.Fetch(waitCtx, name)
		if err != nil && waitCtx.Err() != nil {
			return nil // no new delta appeared before the deadline
		}

		if err != nil {
			w.nextDeltaNumber = 0
			break
		}

		if _, err = w.writeManifest(ctx, name, time.Now()); err != nil {
			w.nextDeltaNumber = 0
			break
		}

		w.nextDeltaNumber++
	}

	<-waitCtx.Done()
	if errors.Is(err, ErrMissing) {
		return nil // the publisher has moved on, and the next base bridges the gap
	}

	return err
}

// writeManifest writes a base or a delta after the parts that have not been sent. It returns the
// names of all its parts.
func (w *Writer) writeManifest(ctx context.Context, name string, now time.Time) (partNames map[string]bool, err error) {
	manifest, err := fetchManifest(ctx, w.cfg.Source, name)
	if err != nil {
		return nil, err
	}

	partNames = map[string]bool{}
	err = w.walker.WalkParts(ctx, w.cfg.Source, manifest, func(partName string, fetch func() ([]byte, error)) error {
		partNames[partName] = true
		if w.sentFiles[partName] != nil {
			return ctx.Err()
		}

		if w.canDeferCheck(partName) {
			w.sentFiles[partName] = &sentFile{name: partName, firstSentAt: now, lastSentAt: now, needsCheck: true}
			return ctx.Err()
		}

		if _, err := w.sweeper.dir.readIntact(partName, partName); err != nil { // otherwise an earlier run wrote it
			raw, err := fetch()
			if err != nil {
				return err
			}

			if err := w.writeFile(partName, raw); err != nil {
				return err
			}
		}

		w.sentFiles[partName] = &sentFile{name: partName, firstSentAt: now, lastSentAt: now}
		return ctx.Err()
	})
	if err != nil {
		return nil, fmt.Errorf("writing the parts of %s: %w", name, err)
	}

	return partNames, w.writeFile(name, manifest.Marshal())
}

// resendDueFiles resends the files that are due. The interval doubles with each copy. Half of the
// rate is first offered to the newest files, which a receiver is most likely to be waiting for. The
// rest is shared round-robin, so that no file is starved.
func (w *Writer) resendDueFiles(ctx context.Context, now time.Time) error {
	bytesPerInterval := w.cfg.ResendRate * int64(baseInterval/time.Second)
	w.resendBudgetBytes = min(w.resendBudgetBytes, 0) + bytesPerInterval
	allFiles := slices.Collect(maps.Values(w.sentFiles))
	slices.SortFunc(allFiles, func(a, b *sentFile) int {
		return cmp.Or(a.lastSentAt.Compare(b.lastSentAt), cmp.Compare(a.name, b.name))
	})
	recentFiles := slices.DeleteFunc(
		slices.Clone(allFiles),
		func(s *sentFile) bool { return now.Sub(s.firstSentAt) > maxResendInterval },
	)
	slices.SortStableFunc(recentFiles, func(a, b *sentFile) int { return b.firstSentAt.Compare(a.firstSentAt) })
	for i, file := range slices.Concat(recentFiles, allFiles) {
		resendInterval := min(max(file.lastSentAt.Sub(file.firstSentAt), baseInterval), maxResendInterval)
		isDue := now.Sub(file.lastSentAt) >= resendInterval
		isRecentShareSpent := i < len(recentFiles) && w.resendBudgetBytes <= bytesPerInterval/2
		if !isDue || w.resendBudgetBytes <= 0 || isRecentShareSpent {
			continue
		}

		raw, err := w.cfg.Source.Fetch(ctx, file.name)
		if errors.Is(err, ErrMissing) {
			continue // the next base no longer names it
		}

		if err != nil {
			return err
		}

		if err := w.writeFile(fmt.Sprintf("%s%d-%s", copyPrefix, now.Unix(), file.name), raw); err != nil {
			return err
		}

		file.lastSentAt = now
		w.resendBudgetBytes -= int64(len(raw))

		err = w.repairIfCorrupt(file, raw)
		if err != nil {
			return err
		}
	}

	return nil
}

// writeFile writes a file atomically. The content is durable, but after a crash the name may be
// missing.
func (w *Writer) writeFile(name string, raw []byte) error {
	tempPath := filepath.Join(w.cfg.Dir, tempFileName)
	if err := os.Remove(tempPath); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	// A gate or a web server reads the file as a different user.
	f, err := os.OpenFile(tempPath, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}

	_, err = f.Write(raw)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(tempPath))
	}

	return os.Rename(tempPath, filepath.Join(w.cfg.Dir, name))
}
