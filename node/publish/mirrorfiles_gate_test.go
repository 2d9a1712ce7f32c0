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

// A border has a registry on each side of a gate. It lives in a bubble, so minutes pass at once.
type border struct {
	t            *testing.T
	world        *consensustest.World
	province     *consensustest.Province
	began        time.Time
	outer, inner *standalone.Registry
	publisher    *files.Publisher
	out, in      string
}

func newBorder(t *testing.T) *border {
	b := &border{t: t, world: consensustest.NewWorld(), began: time.Now(), out: t.TempDir(), in: t.TempDir()}
	b.province = b.world.Provinces[consensustest.LocalProvince]
	b.province.NextList(nil)
	b.outer = b.open()
	b.inner = b.open()
	b.check(b.outer.AcceptNationalLists(t.Context(), b.world.RawNationalLists()))
	b.revoke(21)
	b.publisher = files.NewPublisher(
		files.PublisherConfig{Registry: mirrorfiles.NewStore(b.outer.ViewSource), Clock: b.now},
	)
	b.start(b.publisher.Run)
	return b
}

func (b *border) now() time.Time { return consensustest.StartTime.Std().Add(time.Since(b.began)) }

func (b *border) check(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *border) open() *standalone.Registry {
	r := trusttest.Must(standalone.Open(standalone.Config{
		Dir:        b.t.TempDir(),
		Pin:        b.world.NationalLists[0].Digest,
		Clock:      b.now,
		CacheBytes: 8 << 20,
	}))
	b.t.Cleanup(func() { _ = r.Close() })
	return r
}

// start runs a loop until the test ends or stop is called.
func (b *border) start(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var loop sync.WaitGroup
	loop.Go(func() {
		if err := run(ctx); err != nil {
			b.t.Error(err)
		}
	})

	stop = func() {
		cancel()
		loop.Wait()
	}

	b.t.Cleanup(stop)
	return stop
}

func (b *border) writer(rate int64) *files.Writer {
	return files.NewWriter(files.WriterConfig{Dir: b.out, Source: b.publisher, ResendRate: rate})
}

func (b *border) follower(dir *files.Directory) *files.Follower {
	return trusttest.Must(files.NewFollower(files.FollowerConfig{
		Sources:              []files.Source{dir},
		Registry:             b.inner,
		PinnedNationalDigest: b.world.NationalLists[0].Digest,
		Clock:                b.now,
	}))
}

func (b *border) gate(cfg filestest.GateConfig) (g *filestest.Gate, stop func()) {
	cfg.SourceDir = b.out
	cfg.DestDir = b.in
	g = filestest.NewGate(cfg)
	return g, b.start(func(ctx context.Context) error { return g.Run(ctx, time.Second) })
}

// revoke gives the outer registry n more batches.
func (b *border) revoke(n int) {
	p := b.province
	now := trust.TimeOf(b.now())
	from := len(b.province.Leaves)
	for i := from; i < from+n; i++ {
		p.Append(now, p.SignBatch(uint64(i+1), consensustest.Revocation(fmt.Sprint(i))))
	}

	b.check(b.outer.AcceptUpdate(b.t.Context(), registry.Update{
		Province:       p.Code,
		Head:           p.NextHead(now, nil).Raw,
		List:           p.Lists[len(p.Lists)-1].Raw,
		FirstLeafIndex: uint64(from),
		Leaves:         slices.Clone(p.Leaves[from:]),
	}))
}

// agree wants the inner registry to get the head of the outer one within some fake time.
func (b *border) agree(within time.Duration) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), within)
	defer cancel()

	want := b.outer.View().Provinces[b.province.Code].Head
	err := b.inner.WaitUntil(ctx, func(v *registry.View) bool {
		p := v.Provinces[b.province.Code]
		return p != nil && p.Head != nil && p.Head.Digest == want.Digest
	})
	if err != nil {
		b.t.Fatalf("the inner registry is missing head %d after %v; the directory has %q",
			want.Sequence, within, names(b.in))
	}
}

func names(dir string) (all []string) {
	for _, e := range trusttest.Must(os.ReadDir(dir)) {
		all = append(all, e.Name())
	}

	return all
}

// The gate takes all files away and loses them. Later it works, and must bring files that were
// written long ago.
func TestCopiesFillAnEmptyDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rate = 20 // bytes a second, so that a copy takes more than one round's share
		b := newBorder(t)
		b.start(b.writer(rate).Run)
		time.Sleep(time.Second)
		size := bytesIn(b.out)
		time.Sleep(time.Minute)
		got := bytesIn(b.out) - size
		most := rate*60 + size
		if got == 0 || got > most {
			t.Errorf("copies of %d bytes in a minute, want 1 to %d", got, most)
		}

		_, stop := b.gate(filestest.GateConfig{LossRate: 1, MovesFiles: true})
		time.Sleep(11 * time.Minute)
		stop()
		b.gate(filestest.GateConfig{MovesFiles: true})
		b.start(b.follower(files.NewDirectory(b.in)).Run)
		b.agree(10*time.Minute + time.Duration(size/rate)*time.Second)
	})
}

func bytesIn(dir string) (n int64) {
	for _, name := range names(dir) {
		n += trusttest.Must(os.Stat(filepath.Join(dir, name))).Size()
	}

	return n
}

func TestOldFilesAreDeletedOnBothSides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBorder(t)
		b.check(os.WriteFile(filepath.Join(b.in, "gate.log"), nil, 0o600))
		dir := files.NewDirectory(b.in)
		stopWriter := b.start(b.writer(0).Run)
		_, stopGate := b.gate(filestest.GateConfig{})
		b.start(func(ctx context.Context) error { return dir.RunCleanup(ctx, slog.New(slog.DiscardHandler)) })
		for range 3 {
			time.Sleep(10 * time.Second)
			b.revoke(1)
		}

		time.Sleep(10 * time.Second)
		early := slices.DeleteFunc(names(b.in), func(name string) bool {
			return !strings.HasSuffix(name, ".delta") &&
				!strings.HasPrefix(name, "again-") &&
				!strings.HasSuffix(name, "-0.base")
		})

		for range 4 {
			time.Sleep(4 * time.Minute)
			b.revoke(1)
		}

		time.Sleep(10 * time.Second)
		stopWriter()
		stopGate()
		for _, side := range []string{b.out, b.in} {
			left := slices.DeleteFunc(names(side), func(name string) bool { return !slices.Contains(early, name) })
			if len(left) > 0 || len(early) < 5 {
				t.Errorf("of %d early files, %q are left", len(early), left)
			}
		}

		// A directory in which nothing arrives stays as it is, and is complete.
		time.Sleep(10 * time.Minute)
		before := names(b.in)
		time.Sleep(time.Hour)
		if after := names(b.in); !slices.Equal(before, after) || !slices.Contains(after, "gate.log") {
			t.Errorf("the directory had %q and has %q", before, after)
		}

		b.check(b.follower(dir).SyncOnce(t.Context()))
		b.agree(time.Second)
	})
}

func TestForgedBaseDoesNotLast(t *testing.T) {
	for _, sameSeries := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b := newBorder(t)
			pointer := trusttest.Must(
				mirrorfile.ReadPointer(trusttest.Must(b.publisher.Fetch(t.Context(), mirrorfile.PointerName))),
			)
			forged := trusttest.Must(
				mirrorfile.ReadManifest(
					trusttest.Must(
						b.publisher.Fetch(t.Context(), mirrorfile.BaseName(pointer.Series, pointer.BaseNumber)),
					),
				),
			)
			forged.Number = 1 << 50
			forged.WrittenAt = forged.WrittenAt + 1<<30
			if !sameSeries {
				forged.Series = mirrorfile.Series{1}
			}

			b.check(os.WriteFile(filepath.Join(b.in, forged.FileName()), forged.Marshal(), 0o600))
			b.start(b.writer(0).Run)
			b.gate(filestest.GateConfig{})
			b.start(b.follower(files.NewDirectory(b.in)).Run)
			for range 8 {
				time.Sleep(10 * time.Second)
				b.revoke(1)
			}

			b.agree(3 * time.Second)
		})
	}
}

func TestStickHasOnlyTheNewestBase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBorder(t)
		b.check(b.writer(0).WriteOnce(t.Context()))
		first := names(b.out)
		document := filepath.Join(
			b.out,
			first[slices.IndexFunc(first, func(name string) bool { return strings.HasSuffix(name, ".doc") })],
		)
		b.check(os.Truncate(document, 10))
		if err := b.follower(files.NewDirectory(b.out)).SyncOnce(t.Context()); err == nil {
			t.Error("SyncOnce(a stick with a cut file) = nil")
		}

		b.revoke(11) // 32 leaves are one subtree
		time.Sleep(time.Second)
		b.check(b.writer(0).WriteOnce(t.Context()))
		if got := names(b.out); len(got) != 5 {
			t.Errorf("the stick has %q, want the pointer, a base, two lists and a subtree", got)
		}

		b.check(b.follower(files.NewDirectory(b.out)).SyncOnce(t.Context()))
		b.agree(time.Second)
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

func TestRestartedWriterPublishesBeforeItChecksTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBorder(t)
		b.check(b.writer(0).WriteOnce(t.Context()))

		part := trusttest.Must(filepath.Glob(filepath.Join(b.out, "*-4-0-*.log")))[0]
		whole := trusttest.Must(os.ReadFile(part))
		damage := func() { b.check(os.Truncate(part, int64(len(whole)-1))) }
		intact := func() bool { return slices.Equal(trusttest.Must(os.ReadFile(part)), whole) }

		damage()
		b.check(b.writer(0).WriteOnce(t.Context()))
		if !intact() {
			t.Error("Once has left a corrupt part")
		}

		damage()
		b.check(os.Remove(filepath.Join(b.out, mirrorfile.PointerName)))

		source := &subtreeCounter{Source: b.publisher}
		b.start(files.NewWriter(files.WriterConfig{Dir: b.out, Source: source}).Run)
		time.Sleep(time.Second)

		published := slices.Contains(names(b.out), mirrorfile.PointerName)
		if fetched := source.fetched.Load(); !published || fetched != 0 {
			t.Errorf("published = %t after %d subtrees were fetched, want true after none", published, fetched)
		}

		time.Sleep(10 * time.Second)
		if !intact() {
			t.Error("Run has left a corrupt part")
		}
	})
}
