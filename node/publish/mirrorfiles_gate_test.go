package publish_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/federation/files/filestest"
	"github.com/hutong-project/hutong/node/publish/mirrorfiles"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A gateFixture has a registry on each side of a one-way file gate. It needs fake time.
type gateFixture struct {
	t                  *testing.T
	world              *consensustest.World
	province           *consensustest.Province
	startedAt          time.Time
	outer, inner       *standalone.Registry
	publisher          *files.Publisher
	outerDir, innerDir string
}

func newGateFixture(t *testing.T) *gateFixture {
	f := &gateFixture{
		t:         t,
		world:     consensustest.NewWorld(),
		startedAt: time.Now(),
		outerDir:  t.TempDir(),
		innerDir:  t.TempDir(),
	}
	f.province = f.world.Provinces[consensustest.LocalProvince]
	f.province.NextList(nil)
	f.outer = f.openRegistry()
	f.inner = f.openRegistry()
	f.assertNoError(f.outer.AcceptNationalLists(t.Context(), f.world.RawNationalLists()))
	f.appendRevocations(21)
	f.publisher = files.NewPublisher(files.PublisherConfig{
		Registry: mirrorfiles.NewStore(f.outer.ViewSource),
		Clock:    f.now,
	})
	f.runInBackground(f.publisher.Run)
	return f
}

func (f *gateFixture) now() time.Time {
	return consensustest.StartTime.Std().Add(time.Since(f.startedAt))
}

func (f *gateFixture) assertNoError(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *gateFixture) openRegistry() *standalone.Registry {
	r := trusttest.Must(standalone.Open(standalone.Config{
		Dir:        f.t.TempDir(),
		Pin:        f.world.NationalLists[0].Digest,
		Clock:      f.now,
		CacheBytes: 8 << 20,
	}))
	f.t.Cleanup(func() { _ = r.Close() })
	return r
}

// runInBackground runs a loop until the test ends or stop is called.
func (f *gateFixture) runInBackground(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var loop sync.WaitGroup
	loop.Go(func() {
		if err := run(ctx); err != nil {
			f.t.Error(err)
		}
	})

	stop = func() {
		cancel()
		loop.Wait()
	}

	f.t.Cleanup(stop)
	return stop
}

// defaultResendRate makes a Writer use its default.
const defaultResendRate = 0

func (f *gateFixture) newOuterWriter(rate int64) *files.Writer {
	return files.NewWriter(files.WriterConfig{Dir: f.outerDir, Source: f.publisher, ResendRate: rate})
}

func (f *gateFixture) newInnerFollower(dir *files.Directory) *files.Follower {
	return trusttest.Must(files.NewFollower(files.FollowerConfig{
		Sources:              []files.Source{dir},
		Registry:             f.inner,
		PinnedNationalDigest: f.world.NationalLists[0].Digest,
		Clock:                f.now,
	}))
}

func (f *gateFixture) startGate(cfg filestest.GateConfig) (g *filestest.Gate, stop func()) {
	cfg.SourceDir = f.outerDir
	cfg.DestDir = f.innerDir
	g = filestest.NewGate(cfg)
	return g, f.runInBackground(func(ctx context.Context) error { return g.Run(ctx, time.Second) })
}

// appendRevocations gives the outer registry n more batches.
func (f *gateFixture) appendRevocations(n int) {
	p := f.province
	now := trust.TimeOf(f.now())
	from := len(f.province.Leaves)
	for i := from; i < from+n; i++ {
		p.Append(now, p.SignBatch(uint64(i+1), consensustest.Revocation(fmt.Sprint(i))))
	}

	f.assertNoError(f.outer.AcceptUpdate(f.t.Context(), registry.Update{
		Province:       p.Code,
		Head:           p.NextHead(now, nil).Raw,
		List:           p.Lists[len(p.Lists)-1].Raw,
		FirstLeafIndex: uint64(from),
		Leaves:         slices.Clone(p.Leaves[from:]),
	}))
}

// waitForInnerToCatchUp fails unless the inner registry gets the outer registry's head in time.
func (f *gateFixture) waitForInnerToCatchUp(within time.Duration) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), within)
	defer cancel()

	want := f.outer.View().Provinces[f.province.Code].Head
	err := f.inner.WaitUntil(ctx, func(v *registry.View) bool {
		p := v.Provinces[f.province.Code]
		return p != nil && p.Head != nil && p.Head.Digest == want.Digest
	})
	if err != nil {
		f.t.Fatalf("the inner registry is missing head %d after %v; the directory has %q",
			want.Sequence, within, fileNamesIn(f.innerDir))
	}
}

func fileNamesIn(dir string) (all []string) {
	for _, e := range trusttest.Must(os.ReadDir(dir)) {
		all = append(all, e.Name())
	}

	return all
}

// The writer keeps writing copies of its files, at a limited rate. A one-way gate removes and loses
// all files for eleven minutes. Once it works, the copies bring the inner registry up to date.
func TestCopiesFillAnEmptyDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rate = 20 // bytes a second, so that a copy takes more than one round's share
		f := newGateFixture(t)
		f.runInBackground(f.newOuterWriter(rate).Run)
		time.Sleep(time.Second)
		size := bytesIn(f.outerDir)
		time.Sleep(time.Minute)
		got := bytesIn(f.outerDir) - size
		maxBytes := rate*60 + size
		if got == 0 || got > maxBytes {
			t.Errorf("copies of %d bytes in a minute, want 1 to %d", got, maxBytes)
		}

		_, stop := f.startGate(filestest.GateConfig{LossRate: 1, MovesFiles: true})
		time.Sleep(11 * time.Minute)
		stop()
		f.startGate(filestest.GateConfig{MovesFiles: true})
		f.runInBackground(f.newInnerFollower(files.NewDirectory(f.innerDir)).Run)
		f.waitForInnerToCatchUp(10*time.Minute + time.Duration(size/rate)*time.Second)
	})
}

func bytesIn(dir string) (n int64) {
	for _, name := range fileNamesIn(dir) {
		n += trusttest.Must(os.Stat(filepath.Join(dir, name))).Size()
	}

	return n
}

// The deltas, the resent copies ("again-") and the base of the first 40 seconds are gone from both
// sides of a one-way gate 16 minutes later. The gate's own file stays.
func TestOldFilesAreDeletedOnBothSides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newGateFixture(t)
		f.assertNoError(os.WriteFile(filepath.Join(f.innerDir, "gate.log"), nil, 0o600))
		dir := files.NewDirectory(f.innerDir)
		stopWriter := f.runInBackground(f.newOuterWriter(defaultResendRate).Run)
		_, stopGate := f.startGate(filestest.GateConfig{})
		f.runInBackground(func(ctx context.Context) error { return dir.RunCleanup(ctx, slog.New(slog.DiscardHandler)) })
		for range 3 {
			time.Sleep(10 * time.Second)
			f.appendRevocations(1)
		}

		time.Sleep(10 * time.Second)
		early := slices.DeleteFunc(fileNamesIn(f.innerDir), func(name string) bool {
			return !strings.HasSuffix(name, ".delta") &&
				!strings.HasPrefix(name, "again-") &&
				!strings.HasSuffix(name, "-0.base")
		})

		for range 4 {
			time.Sleep(4 * time.Minute)
			f.appendRevocations(1)
		}

		time.Sleep(10 * time.Second)
		stopWriter()
		stopGate()
		for _, side := range []string{f.outerDir, f.innerDir} {
			left := slices.DeleteFunc(fileNamesIn(side), func(name string) bool {
				return !slices.Contains(early, name)
			})
			if len(left) > 0 || len(early) < 5 {
				t.Errorf("of %d early files, %q are left", len(early), left)
			}
		}

		// A directory in which nothing arrives stays as it is, and is complete.
		time.Sleep(10 * time.Minute)
		before := fileNamesIn(f.innerDir)
		time.Sleep(time.Hour)
		if after := fileNamesIn(f.innerDir); !slices.Equal(before, after) || !slices.Contains(after, "gate.log") {
			t.Errorf("the directory had %q and has %q", before, after)
		}

		f.assertNoError(f.newInnerFollower(dir).SyncOnce(t.Context()))
		f.waitForInnerToCatchUp(time.Second)
	})
}

// A forged base with a huge number in the gate's inner directory does not stop the follower from
// catching up.
func TestForgedBaseDoesNotLast(t *testing.T) {
	for _, sameSeries := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			f := newGateFixture(t)
			rawPointer := trusttest.Must(f.publisher.Fetch(t.Context(), mirrorfile.PointerName))
			pointer := trusttest.Must(mirrorfile.ReadPointer(rawPointer))
			baseName := mirrorfile.BaseName(pointer.Series, pointer.BaseNumber)
			forged := trusttest.Must(mirrorfile.ReadManifest(trusttest.Must(f.publisher.Fetch(t.Context(), baseName))))
			forged.Number = 1 << 50
			forged.WrittenAt = forged.WrittenAt + 1<<30
			if !sameSeries {
				forged.Series = mirrorfile.Series{1}
			}

			f.assertNoError(os.WriteFile(filepath.Join(f.innerDir, forged.FileName()), forged.Marshal(), 0o600))
			f.runInBackground(f.newOuterWriter(defaultResendRate).Run)
			f.startGate(filestest.GateConfig{})
			f.runInBackground(f.newInnerFollower(files.NewDirectory(f.innerDir)).Run)
			for range 8 {
				time.Sleep(10 * time.Second)
				f.appendRevocations(1)
			}

			f.waitForInnerToCatchUp(3 * time.Second)
		})
	}
}

// TestStickHasOnlyTheNewestBase checks that writing to a USB stick again repairs a truncated file
// and removes the files of the previous base. The outer directory is the stick, and the log starts
// with 21 leaves.
func TestStickHasOnlyTheNewestBase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newGateFixture(t)
		f.assertNoError(f.newOuterWriter(defaultResendRate).WriteOnce(t.Context()))
		first := fileNamesIn(f.outerDir)
		document := filepath.Join(
			f.outerDir,
			first[slices.IndexFunc(first, func(name string) bool { return strings.HasSuffix(name, ".doc") })],
		)
		f.assertNoError(os.Truncate(document, 10))
		if err := f.newInnerFollower(files.NewDirectory(f.outerDir)).SyncOnce(t.Context()); err == nil {
			t.Error("SyncOnce(a stick with a cut file) = nil")
		}

		f.appendRevocations(11) // 32 leaves are one subtree
		time.Sleep(time.Second)
		f.assertNoError(f.newOuterWriter(defaultResendRate).WriteOnce(t.Context()))
		if got := fileNamesIn(f.outerDir); len(got) != 5 {
			t.Errorf("the stick has %q, want the pointer, a base, two lists and a subtree", got)
		}

		f.assertNoError(f.newInnerFollower(files.NewDirectory(f.outerDir)).SyncOnce(t.Context()))
		f.waitForInnerToCatchUp(time.Second)
	})
}

// subtreeCounter counts the subtrees that are fetched from a source.
type subtreeCounter struct {
	files.Source
	fetched atomic.Int64
}

func (s *subtreeCounter) Fetch(ctx context.Context, name string) ([]byte, error) {
	if strings.HasSuffix(name, ".log") {
		s.fetched.Add(1)
	}

	return s.Source.Fetch(ctx, name)
}

// A writer exports the mirror files to a directory in which one log file is truncated. WriteOnce
// repairs the file before it returns. Run first writes the pointer file, with which readers start,
// without fetching any log file, and repairs the file in the following seconds.
func TestRestartedWriterPublishesBeforeItChecksTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newGateFixture(t)
		f.assertNoError(f.newOuterWriter(defaultResendRate).WriteOnce(t.Context()))

		// The file with the first 2^4 leaves of the log.
		part := trusttest.Must(filepath.Glob(filepath.Join(f.outerDir, "*-4-0-*.log")))[0]
		whole := trusttest.Must(os.ReadFile(part))
		corruptPart := func() { f.assertNoError(os.Truncate(part, int64(len(whole)-1))) }
		isPartIntact := func() bool { return slices.Equal(trusttest.Must(os.ReadFile(part)), whole) }

		corruptPart()
		f.assertNoError(f.newOuterWriter(defaultResendRate).WriteOnce(t.Context()))
		if !isPartIntact() {
			t.Error("WriteOnce has left a corrupt part")
		}

		corruptPart()
		f.assertNoError(os.Remove(filepath.Join(f.outerDir, mirrorfile.PointerName)))

		source := &subtreeCounter{Source: f.publisher}
		f.runInBackground(files.NewWriter(files.WriterConfig{Dir: f.outerDir, Source: source}).Run)
		time.Sleep(time.Second)

		published := slices.Contains(fileNamesIn(f.outerDir), mirrorfile.PointerName)
		if fetched := source.fetched.Load(); !published || fetched != 0 {
			t.Errorf("published = %t after %d subtrees were fetched, want true after none", published, fetched)
		}

		time.Sleep(10 * time.Second)
		if !isPartIntact() {
			t.Error("Run has left a corrupt part")
		}
	})
}
