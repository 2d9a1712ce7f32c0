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
	t      *testing.T
	a, b   *province
	origin *site

	skipped atomic.Int64 // seconds by which all clocks are ahead of the bubble
}

func (w *world) clock() time.Time {
	return time.Now().Add(time.Duration(w.skipped.Load()) * time.Second)
}

func (w *world) now() trust.Time { return trust.TimeOf(w.clock()) }

type province struct {
	*consensustest.Province
	w        *world
	position uint64
}

func inWorld(t *testing.T, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{World: consensustest.NewWorld(), t: t}
		w.a = &province{w: w, Province: w.Provinces[consensustest.LocalProvince]}
		w.b = &province{w: w, Province: w.Provinces[consensustest.ForeignProvince]}
		w.origin = w.site()
		w.check(w.origin.AcceptNationalLists(t.Context(), w.RawNationalLists()))
		for _, p := range []*province{w.a, w.b} {
			p.NextList(nil)
			w.revoke(p, "first")
		}

		test(t, w)
	})
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// run runs f until stop is called or the test ends.
func (w *world) run(f func(context.Context) error) (stop func()) {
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

// await waits for a condition for at most limit, in the bubble's time.
func (w *world) await(what string, limit time.Duration, condition func() bool) {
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

// pass lets time pass in the bubble.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// log appends a batch of the police.
func (p *province) log(events ...statuslog.Event) {
	leaf := statuslog.Leaf{Position: p.position, Recorded: p.w.now(), RawBatch: p.SignBatch(p.position+1, events...)}
	raw := leaf.Marshal()
	p.position++
	p.Leaves = append(p.Leaves, raw)
	p.Tree.Append(raw)
}

// sign returns the update with the next head and the whole log.
func (p *province) sign() registry.Update {
	h := p.NextHead(p.w.now(), nil)
	return registry.Update{
		Province: p.Code,
		Head:     h.Raw,
		List:     p.Lists[len(p.Lists)-1].Raw,
		Leaves:   slices.Clone(p.Leaves),
	}
}

// revoke logs one batch for each handle, and gives origin the next head.
func (w *world) revoke(p *province, handles ...string) {
	w.t.Helper()
	for _, handle := range handles {
		p.log(consensustest.Revocation(handle))
	}

	w.check(w.origin.AcceptUpdate(w.t.Context(), p.sign()))
}

// grow logs batches of about 370 KB each, and gives origin the next head.
func (w *world) grow(p *province, batches int) {
	w.t.Helper()
	for range batches {
		events := make([]statuslog.Event, 1000)
		for i := range events {
			events[i] = consensustest.Revocation(fmt.Sprint(p.position, "-", i))
			events[i].Reason = strings.Repeat("r", statuslog.MaxReasonBytes)
			events[i].SourceStatusCode = strings.Repeat("s", statuslog.MaxSourceStatusCodeBytes)
		}

		p.log(events...)
	}

	w.revoke(p)
}

// nextEntry gives origin a national list with a changed entry.
func (w *world) nextEntry(p *province, change func(*national.Province)) {
	w.NextNational(func(l *national.List) {
		change(&l.Provinces[slices.IndexFunc(l.Provinces, func(e national.Province) bool { return e.Code == p.Code })])
	})

	w.check(w.origin.AcceptNationalLists(w.t.Context(), w.RawNationalLists()))
}

// A site is a registry with its publisher.
type site struct {
	*standalone.Registry
	w         *world
	publisher *files.Publisher
}

func (w *world) site() *site {
	r := must(standalone.Open(standalone.Config{
		Dir:   "/mirror",
		Pin:   w.NationalLists[0].Digest,
		FS:    consensustest.MemFS(),
		Clock: w.clock,
	}))
	w.t.Cleanup(func() { w.check(r.Close()) })
	s := &site{Registry: r, w: w}
	s.restartPublisher()
	return s
}

func (s *site) restartPublisher() {
	s.publisher = files.NewPublisher(
		files.PublisherConfig{Registry: mirrorfiles.NewStore(s.ViewSource), Clock: s.w.clock},
	)
	s.w.run(s.publisher.Run)
}

func (s *site) follower(sources ...files.Source) *files.Follower {
	return must(files.NewFollower(files.FollowerConfig{
		Sources:              sources,
		Registry:             s.Registry,
		PinnedNationalDigest: s.w.NationalLists[0].Digest,
		Clock:                s.w.clock,
	}))
}

func (s *site) follow(sources ...files.Source) *files.Follower {
	f := s.follower(sources...)
	s.w.run(f.Run)
	return f
}

// once follows a source once, after its publisher has also published the heads that pin nothing new.
func (s *site) once(source files.Source) error {
	pass(3 * time.Second)
	return s.follower(source).SyncOnce(s.w.t.Context())
}

// has returns the condition that s has the newest head of each province.
func (s *site) has(provinces ...*province) func() bool {
	return func() bool {
		return !slices.ContainsFunc(provinces, func(p *province) bool {
			held := s.View().Provinces[p.Code]
			return held == nil || held.Head == nil || held.Head.Digest != p.Heads[len(p.Heads)-1].Digest
		})
	}
}

func (s *site) wantStatus(p *province, handle string, want statuslog.Status) {
	s.w.t.Helper()
	d := s.ReadTx()
	defer d.Close()

	entries := must(d.Events(
		p.Code,
		consensustest.Police,
		statuslog.KindCredential,
		consensustest.Revocation(handle).Subject,
	))
	if got := statuslog.Fold(entries, s.w.now()).Status; got != want {
		s.w.t.Errorf("status(%s, %q) = %v, want %v", p.Code, handle, got, want)
	}
}

// A tap is a source that records what is fetched, and may change it.
type tap struct {
	name string

	mu      sync.Mutex
	from    files.Source
	change  func(ctx context.Context, name string, raw []byte) ([]byte, error) // may be nil
	fetched []string
}

func (t *tap) String() string { return t.name }

func (t *tap) set(from files.Source, change func(ctx context.Context, name string, raw []byte) ([]byte, error)) *tap {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.from = from
	t.change = change
	t.fetched = nil
	return t
}

func (t *tap) Fetch(ctx context.Context, name string) ([]byte, error) {
	t.mu.Lock()
	from := t.from
	t.mu.Unlock()
	raw, err := from.Fetch(ctx, name)
	t.mu.Lock()
	change := t.change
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

// count returns how many files with a suffix were delivered since set.
func (t *tap) count(suffix string) (n int) {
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

// put copies the publisher's newest delta, or its newest base and the pointer, with their parts.
func (s *memoryDir) put(w *world, base bool) {
	pass(3 * time.Second)
	ctx := w.t.Context()
	from := w.origin.publisher
	pointer := must(from.Fetch(ctx, mirrorfile.PointerName))
	p := must(mirrorfile.ReadPointer(pointer))
	name := mirrorfile.DeltaName(p.Series, p.BaseNumber)
	if base {
		name = mirrorfile.BaseName(p.Series, p.BaseNumber)
		defer s.files.Store(mirrorfile.PointerName, pointer)
	}

	raw := must(from.Fetch(ctx, name))
	w.check(s.walker.WalkParts(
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
