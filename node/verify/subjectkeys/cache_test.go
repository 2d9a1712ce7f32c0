package subjectkeys

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	localProvince  trust.Province = "310000"
	remoteProvince trust.Province = "330000"
)

func newKey(b byte) *statuslog.SubjectKey {
	k, err := statuslog.ReadSubjectKey(bytes.Repeat([]byte{b}, statuslog.SubjectKeySize))
	if err != nil {
		panic(err)
	}

	return k
}

// fakeRegistry is a Registry that lists subject keys.
type fakeRegistry struct {
	mu      sync.Mutex
	view    *registry.View
	changed chan struct{}
}

func (b *fakeRegistry) View() *registry.View {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.view
}

func (b *fakeRegistry) Changed() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.changed
}

// listKeys makes the trust list of remoteProvince name these keys. The first is the current key.
func (b *fakeRegistry) listKeys(keys ...*statuslog.SubjectKey) {
	l := list.List{Province: remoteProvince}
	for i, k := range keys {
		if i == 0 {
			l.SubjectKeyDigest = k.Digest()
		} else {
			l.EarlierSubjectKeys = append(l.EarlierSubjectKeys, k.Digest())
		}
	}

	p := &registry.Province{
		Code: remoteProvince,
		List: (&list.Evaluated{Document: &list.Document{List: l}}).ToIndexed(),
	}
	b.mu.Lock()
	defer b.mu.Unlock()

	b.view = registry.NewView(registry.View{
		LocalProvince: localProvince,
		National:      &national.Document{},
		Provinces:     map[trust.Province]*registry.Province{remoteProvince: p, localProvince: {Code: localProvince}},
	})
	if b.changed != nil {
		close(b.changed)
	}

	b.changed = make(chan struct{})
}

// A fakeFetcher plays the other nodes, from which the cache fetches keys.
type fakeFetcher struct {
	mu         sync.Mutex
	keys       map[trust.Digest]*statuslog.SubjectKey
	fetchCount int
}

func (fetcher *fakeFetcher) FetchSubjectKey(
	_ context.Context,
	code trust.Province,
	d trust.Digest,
) (*statuslog.SubjectKey, error) {
	fetcher.mu.Lock()
	defer fetcher.mu.Unlock()

	fetcher.fetchCount++
	if k := fetcher.keys[d]; k != nil && code == remoteProvince {
		return k, nil
	}

	return nil, errors.New("nobody has it")
}

func (fetcher *fakeFetcher) serveKeyAs(as trust.Digest, k *statuslog.SubjectKey) {
	fetcher.mu.Lock()
	defer fetcher.mu.Unlock()
	fetcher.keys[as] = k
}

// startCache opens a cache and runs it until the test ends or stop is called.
func startCache(t *testing.T, cfg Config, from Fetcher) (k *Cache, stop func()) {
	t.Helper()
	k, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := k.Run(ctx, from); err != nil {
			t.Errorf("Run() = %v, want nil", err)
		}
	}()

	stop = func() {
		cancel()
		<-done
	}

	t.Cleanup(stop)
	return k, stop
}

func advanceClock(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// TestCache checks that the cache fetches a listed key, rejects one with the wrong digest, keeps it
// across a restart, and deletes it when no list names it.
func TestCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		localKey := newKey(1)
		firstKey := newKey(2)
		secondKey := newKey(3)
		b := &fakeRegistry{}
		fetcher := &fakeFetcher{keys: map[trust.Digest]*statuslog.SubjectKey{}}
		b.listKeys(firstKey)
		dir := filepath.Join(t.TempDir(), "subject-keys")
		cfg := Config{
			Dir:       dir,
			Protector: keyfile.WithPassphrase("p"),
			LocalKeys: []*statuslog.SubjectKey{localKey},
			Registry:  b,
			Logger:    slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		}
		k, stop := startCache(t, cfg, fetcher)
		advanceClock(fetchBackoff - time.Second)
		if k.SubjectKey(localKey.Digest()) != localKey {
			t.Error("without a source: the local key is missing")
		}

		if k.SubjectKey(firstKey.Digest()) != nil {
			t.Error("without a source: the cache has a key that nobody served")
		}

		if got := k.MissingCount(); got != 1 {
			t.Errorf("without a source: MissingCount() = %v, want 1", got)
		}

		if fetcher.fetchCount != 1 {
			t.Errorf("without a source: fetcher.fetchCount = %v, want 1", fetcher.fetchCount)
		}

		fetcher.serveKeyAs(firstKey.Digest(), secondKey) // a lie
		advanceClock(fetchBackoff)
		if k.SubjectKey(firstKey.Digest()) != nil || k.SubjectKey(secondKey.Digest()) != nil {
			t.Error("a key with another SM3 is held")
		}

		fetcher.serveKeyAs(firstKey.Digest(), firstKey)
		advanceClock(2 * fetchBackoff)
		if k.SubjectKey(firstKey.Digest()) == nil {
			t.Error("once the key is served: the cache does not have it")
		}

		if got := k.MissingCount(); got != 0 {
			t.Errorf("once the key is served: MissingCount() = %v, want 0", got)
		}

		fetchCount := fetcher.fetchCount
		advanceClock(10 * fetchBackoff)
		if fetcher.fetchCount != fetchCount {
			t.Errorf("a key that is held was asked for %d times more", fetcher.fetchCount-fetchCount)
		}

		stop()

		// A node that starts again has it, also when nobody answers.
		k, stop = startCache(t, cfg, &fakeFetcher{})
		if got := k.SubjectKey(firstKey.Digest()); got == nil || *got != *firstKey {
			t.Errorf("after a restart the key is %v, want %v", got, firstKey)
		}

		b.listKeys(secondKey, firstKey)
		advanceClock(3 * time.Second)
		if k.SubjectKey(firstKey.Digest()) == nil {
			t.Error("after a rotation: the earlier key is gone")
		}

		if got := k.MissingCount(); got != 1 {
			t.Errorf("after a rotation: MissingCount() = %v, want 1", got)
		}

		b.listKeys()
		advanceClock(3 * time.Second)
		if k.SubjectKey(firstKey.Digest()) != nil {
			t.Error("the cache keeps a key that no list names")
		}

		if k.SubjectKey(localKey.Digest()) == nil {
			t.Error("the local key is gone")
		}

		stop()
		if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
			t.Errorf("files left = %v, %v, want none", left, err)
		}

		for _, secret := range []*statuslog.SubjectKey{localKey, firstKey, secondKey} {
			if strings.Contains(log.String(), hex.EncodeToString(secret.Bytes()[:4])) {
				t.Errorf("the log holds a key: %s", log.String())
			}
		}
	})
}

// A stored file that does not contain the key of its name is ignored.
func TestInvalidStoredKeys(t *testing.T) {
	firstKey := newKey(2)
	secondKey := newKey(3)
	protector := keyfile.WithPassphrase("p")
	dir := t.TempDir()
	b := &fakeRegistry{}
	b.listKeys(firstKey, secondKey)
	save := func(name string, k *statuslog.SubjectKey, passphrase string) {
		t.Helper()
		if err := keyfile.SaveSubjectKey(filepath.Join(dir, name), k, keyfile.WithPassphrase(passphrase)); err != nil {
			t.Fatal(err)
		}
	}

	save(firstKey.Digest().String()+keyFileExtension, secondKey, "p")
	save(secondKey.Digest().String()+keyFileExtension, secondKey, "another")
	save("notes"+keyFileExtension, firstKey, "p")
	k, err := Open(Config{Dir: dir, Protector: protector, Registry: b, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}

	if k.MissingCount() != 2 {
		t.Errorf("MissingCount() = %d, want 2", k.MissingCount())
	}

	k.DeleteFetched()
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("files left = %v, %v, want the one that does not belong to a key", left, err)
	}
}

// stallingFetcher is a Fetcher that responds only for remoteProvince.
type stallingFetcher struct{ *fakeFetcher }

func (fetcher stallingFetcher) FetchSubjectKey(
	ctx context.Context,
	code trust.Province,
	d trust.Digest,
) (*statuslog.SubjectKey, error) {
	if code != remoteProvince {
		<-ctx.Done()
	}

	return fetcher.fakeFetcher.FetchSubjectKey(ctx, code, d)
}

// A province that never responds does not delay the key of another, even if it lists that key too.
func TestStallingProvince(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slow trust.Province = "110000"
		b := &fakeRegistry{}
		firstKey := newKey(1)

		// The slow province lists five keys. remoteProvince lists only the first, and joins the
		// view later.
		b.listKeys(firstKey, newKey(2), newKey(3), newKey(4), newKey(5))
		stalled := &registry.Province{Code: slow, List: b.view.Provinces[remoteProvince].List}
		b.listKeys(firstKey)
		both := registry.NewView(registry.View{
			Provinces: map[trust.Province]*registry.Province{
				slow:           stalled,
				remoteProvince: b.view.Provinces[remoteProvince],
			},
		})
		b.view = registry.NewView(registry.View{Provinces: map[trust.Province]*registry.Province{slow: stalled}})
		fetcher := &fakeFetcher{keys: map[trust.Digest]*statuslog.SubjectKey{firstKey.Digest(): firstKey}}
		k, stop := startCache(t, Config{
			Dir:       t.TempDir(),
			Protector: keyfile.WithPassphrase("p"),
			Registry:  b,
			Logger:    slog.New(slog.DiscardHandler),
		}, stallingFetcher{fetcher})
		advanceClock(time.Second)
		b.mu.Lock()
		b.view = both
		b.mu.Unlock()
		advanceClock(fetchBackoff / 2)
		if k.SubjectKey(firstKey.Digest()) == nil {
			t.Error("the key is missing while another province stalls")
		}

		advanceClock(10 * fetchBackoff)
		stop()
		if fetcher.fetchCount > 6 {
			t.Errorf("%d requests, want at most one for each of the 6 listings", fetcher.fetchCount)
		}
	})
}

func TestWrongPassphraseCostsNoKey(t *testing.T) {
	firstKey := newKey(1)
	dir := t.TempDir()
	openCache := func(passphrase string) *Cache {
		t.Helper()
		k, err := Open(Config{
			Dir:       dir,
			Protector: keyfile.WithPassphrase(passphrase),
			Logger:    slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}

		return k
	}

	for _, passphrase := range []string{"first", "second"} { // the second replaces a file that it cannot read
		if err := openCache(passphrase).storeKey(firstKey.Digest(), firstKey); err != nil {
			t.Fatal(err)
		}
	}

	mistaken := openCache("first")
	if mistaken.SubjectKey(firstKey.Digest()) != nil {
		t.Error("the key can be read with a wrong passphrase")
	}

	if openCache("second").SubjectKey(firstKey.Digest()) == nil {
		t.Error("the key is lost after a start with a wrong passphrase")
	}

	mistaken.DeleteFetched()
	if left, _ := os.ReadDir(dir); len(left) != 0 {
		t.Errorf("DeleteFetched() left %d unreadable files, want none", len(left))
	}
}
