package publish_test

import (
	"cmp"
	"context"
	"fmt"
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
	"github.com/hutong-project/hutong/node/publish/mirrorfiles"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const day = 86400

func must[T any](v T, err error) T { return consensustest.Must(v, err) }

// A world is a federation with two provinces that sign, in a synctest bubble. origin has all that
// they have signed.
type world struct {
	*consensustest.World
	t                    *testing.T
	provinceA, provinceB *province
	origin               *testMirror

	clockOffset atomic.Int64 // seconds by which all clocks are ahead of the bubble
}

func (w *world) clock() time.Time {
	return time.Now().Add(time.Duration(w.clockOffset.Load()) * time.Second)
}

func (w *world) now() trust.Time { return trust.TimeOf(w.clock()) }

type province struct {
	*consensustest.Province
	w        *world
	position uint64
}

func withTwoProvinces(t *testing.T, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{World: consensustest.NewWorld(), t: t}
		w.provinceA = &province{w: w, Province: w.Provinces[consensustest.LocalProvince]}
		w.provinceB = &province{w: w, Province: w.Provinces[consensustest.ForeignProvince]}
		w.origin = w.newMirror()
		w.assertNoError(w.origin.AcceptNationalLists(t.Context(), w.RawNationalLists()))
		for _, p := range []*province{w.provinceA, w.provinceB} {
			p.NextList(nil)
			w.revokeAndPublish(p, "first")
		}

		test(t, w)
	})
}

func (w *world) assertNoError(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// runInBackground runs f until stop is called or the test ends.
func (w *world) runInBackground(f func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var group sync.WaitGroup
	group.Go(func() {
		if err := f(ctx); err != nil {
			w.t.Error(err)
		}
	})

	stop = func() {
		cancel()
		group.Wait()
	}

	w.t.Cleanup(stop)
	return stop
}

// waitFor waits for a condition for at most limit, in the bubble's time.
func (w *world) waitFor(what string, limit time.Duration, condition func() bool) {
	w.t.Helper()
	deadline := time.After(limit)
	for synctest.Wait(); !condition(); synctest.Wait() {
		select {
		case <-deadline:
			w.t.Fatalf("%s: not within %s", what, limit)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// advanceClock lets time pass in the bubble.
func advanceClock(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// appendBatch appends a batch of the police.
func (p *province) appendBatch(events ...statuslog.Event) {
	leaf := statuslog.Leaf{Position: p.position, Recorded: p.w.now(), RawBatch: p.SignBatch(p.position+1, events...)}
	raw := leaf.Marshal()
	p.position++
	p.Leaves = append(p.Leaves, raw)
	p.Tree.Append(raw)
}

// signUpdate returns the update with the next head and the whole log.
func (p *province) signUpdate() registry.Update {
	h := p.NextHead(p.w.now(), nil)
	return registry.Update{
		Province: p.Code,
		Head:     h.Raw,
		List:     p.Lists[len(p.Lists)-1].Raw,
		Leaves:   slices.Clone(p.Leaves),
	}
}

// publishHead gives origin the next head of p.
func (w *world) publishHead(p *province) {
	w.t.Helper()
	w.assertNoError(w.origin.AcceptUpdate(w.t.Context(), p.signUpdate()))
}

// revokeAndPublish logs one batch for each handle, and gives origin the next head.
func (w *world) revokeAndPublish(p *province, handles ...string) {
	w.t.Helper()
	for _, handle := range handles {
		p.appendBatch(consensustest.Revocation(handle))
	}

	w.publishHead(p)
}

// appendLargeBatches logs batches of about 370 KB each, and gives origin the next head.
func (w *world) appendLargeBatches(p *province, batches int) {
	w.t.Helper()
	for range batches {
		events := make([]statuslog.Event, 1000)
		for i := range events {
			events[i] = consensustest.Revocation(fmt.Sprint(p.position, "-", i))
			events[i].Reason = strings.Repeat("r", statuslog.MaxReasonBytes)
			events[i].SourceStatusCode = strings.Repeat("s", statuslog.MaxSourceStatusCodeBytes)
		}

		p.appendBatch(events...)
	}

	w.publishHead(p)
}

// publishNationalEntry gives origin a national list with a changed entry.
func (w *world) publishNationalEntry(p *province, change func(*national.Province)) {
	w.NextNational(func(l *national.List) {
		change(&l.Provinces[slices.IndexFunc(l.Provinces, func(e national.Province) bool { return e.Code == p.Code })])
	})

	w.assertNoError(w.origin.AcceptNationalLists(w.t.Context(), w.RawNationalLists()))
}

// A testMirror is a registry with its publisher.
type testMirror struct {
	*standalone.Registry
	w         *world
	publisher *files.Publisher
}

func (w *world) newMirror() *testMirror {
	r := must(standalone.Open(standalone.Config{
		Dir:   "/mirror",
		Pin:   w.NationalLists[0].Digest,
		FS:    consensustest.NewMemFS(),
		Clock: w.clock,
	}))
	w.t.Cleanup(func() { w.assertNoError(r.Close()) })
	s := &testMirror{Registry: r, w: w}
	s.restartPublisher()
	return s
}

func (s *testMirror) restartPublisher() {
	s.publisher = files.NewPublisher(files.PublisherConfig{
		Registry: mirrorfiles.NewStore(s.ViewSource),
		Clock:    s.w.clock,
	})
	s.w.runInBackground(s.publisher.Run)
}

func (s *testMirror) newFollower(sources ...files.Source) *files.Follower {
	return must(files.NewFollower(files.FollowerConfig{
		Sources:              sources,
		Registry:             s.Registry,
		PinnedNationalDigest: s.w.NationalLists[0].Digest,
		Clock:                s.w.clock,
	}))
}

func (s *testMirror) startFollowing(sources ...files.Source) *files.Follower {
	f := s.newFollower(sources...)
	s.w.runInBackground(f.Run)
	return f
}

// waitAndSyncOnce follows a source once, after its publisher has also published the heads that pin nothing
// new.
func (s *testMirror) waitAndSyncOnce(source files.Source) error {
	advanceClock(3 * time.Second)
	return s.newFollower(source).SyncOnce(s.w.t.Context())
}

// hasNewestHeads reports whether s has the newest head of each of the provinces.
func (s *testMirror) hasNewestHeads(provinces ...*province) bool {
	return !slices.ContainsFunc(provinces, func(p *province) bool {
		stored := s.View().Provinces[p.Code]
		return stored == nil || stored.Head == nil || stored.Head.Digest != p.Heads[len(p.Heads)-1].Digest
	})
}

func (s *testMirror) waitForNewestHeads(what string, limit time.Duration, provinces ...*province) {
	s.w.t.Helper()
	s.w.waitFor(what, limit, func() bool { return s.hasNewestHeads(provinces...) })
}

// noStatus is the status of a credential without events.
const noStatus statuslog.Status = 0

func (s *testMirror) assertStatus(p *province, handle string, want statuslog.Status) {
	s.w.t.Helper()
	tx := s.ReadTx()
	defer tx.Close()

	entries := must(tx.Events(
		p.Code,
		consensustest.Police,
		statuslog.KindCredential,
		consensustest.Revocation(handle).Subject,
	))
	if got := statuslog.Fold(entries, s.w.now()).Status; got != want {
		s.w.t.Errorf("status(%s, %q) = %v, want %v", p.Code, handle, got, want)
	}
}

// noTampering makes a spySource deliver files unchanged.
var noTampering tamperFunc

// A spySource is a source that records what is fetched, and may change it.
type spySource struct {
	name string

	mu      sync.Mutex
	from    files.Source
	tamper  tamperFunc // may be nil
	fetched []string
}

// newSpySource returns a source that serves the files of from. tamper may be nil.
func newSpySource(from files.Source, tamper tamperFunc) *spySource {
	return &spySource{from: from, tamper: tamper}
}

func (t *spySource) String() string { return t.name }

// resetTo replaces the source and the tampering, and forgets what was fetched.
func (t *spySource) resetTo(from files.Source, change tamperFunc) *spySource {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.from = from
	t.tamper = change
	t.fetched = nil
	return t
}

func (t *spySource) Fetch(ctx context.Context, name string) ([]byte, error) {
	t.mu.Lock()
	from := t.from
	t.mu.Unlock()
	raw, err := from.Fetch(ctx, name)
	t.mu.Lock()
	change := t.tamper
	t.mu.Unlock()
	if err == nil && change != nil {
		raw, err = change(ctx, name, slices.Clone(raw))
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	if err == nil {
		t.fetched = append(t.fetched, name)
	}

	return raw, err
}

// countFetched returns how many files with a suffix were delivered since resetTo.
func (t *spySource) countFetched(suffix string) (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, name := range t.fetched {
		if strings.HasSuffix(name, suffix) {
			n++
		}
	}

	return n
}

// A memoryDir is a source like a directory: it has only the files that were put there.
type memoryDir struct {
	files  sync.Map
	walker files.PartWalker
}

func (s *memoryDir) String() string { return "memoryDir" }

func (s *memoryDir) Fetch(_ context.Context, name string) ([]byte, error) {
	if raw, ok := s.files.Load(name); ok {
		return raw.([]byte), nil
	}

	return nil, files.ErrMissing
}

func (s *memoryDir) copyNewestBase(w *world) { s.copyNewest(w, mirrorfile.KindBase) }

func (s *memoryDir) copyNewestDelta(w *world) { s.copyNewest(w, mirrorfile.KindDelta) }

// copyNewest copies the publisher's newest delta, or its newest base and the pointer, with their
// parts.
func (s *memoryDir) copyNewest(w *world, kind mirrorfile.Kind) {
	advanceClock(3 * time.Second)
	ctx := w.t.Context()
	from := w.origin.publisher
	pointer := must(from.Fetch(ctx, mirrorfile.PointerName))
	p := must(mirrorfile.ReadPointer(pointer))
	name := mirrorfile.DeltaName(p.Series, p.BaseNumber)
	if kind == mirrorfile.KindBase {
		name = mirrorfile.BaseName(p.Series, p.BaseNumber)
		defer s.files.Store(mirrorfile.PointerName, pointer)
	}

	raw := must(from.Fetch(ctx, name))
	w.assertNoError(s.walker.WalkParts(
		ctx,
		from,
		must(mirrorfile.ReadManifest(raw)),
		func(name string, fetch func() ([]byte, error)) error {
			part, err := fetch()
			s.files.Store(name, part)
			return cmp.Or(err, mirrorfile.CheckFile(name, part))
		},
	))

	s.files.Store(name, raw)
}
