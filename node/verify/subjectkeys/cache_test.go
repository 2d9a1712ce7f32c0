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
	here  trust.Province = "310000"
	there trust.Province = "330000"
)

func key(b byte) *statuslog.SubjectKey {
	k, err := statuslog.ReadSubjectKey(bytes.Repeat([]byte{b}, statuslog.SubjectKeySize))
	if err != nil {
		panic(err)
	}

	return k
}

// beliefs is a Registry that lists subject keys.
type beliefs struct {
	mu      sync.Mutex
	view    *registry.View
	changed chan struct{}
}

func (b *beliefs) View() *registry.View {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.view
}

func (b *beliefs) Changed() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.changed
}

// name makes the list of there name these keys, the present one first.
func (b *beliefs) name(keys ...*statuslog.SubjectKey) {
	l := list.List{Province: there}
	for i, k := range keys {
		if i == 0 {
			l.SubjectKeyDigest = k.Digest()
		} else {
			l.EarlierSubjectKeys = append(l.EarlierSubjectKeys, k.Digest())
		}
	}

	p := &registry.Province{Code: there, List: (&list.Evaluated{Document: &list.Document{List: l}}).ToIndexed()}
	b.mu.Lock()
	defer b.mu.Unlock()

	b.view = registry.NewView(registry.View{
		LocalProvince: here,
		National:      &national.Document{},
		Provinces:     map[trust.Province]*registry.Province{there: p, here: {Code: here}},
	})
	if b.changed != nil {
		close(b.changed)
	}

	b.changed = make(chan struct{})
}

// source is the other nodes.
type source struct {
	mu    sync.Mutex
	gives map[trust.Digest]*statuslog.SubjectKey
	asked int
}

func (s *source) FetchSubjectKey(
	_ context.Context,
	code trust.Province,
	d trust.Digest,
) (*statuslog.SubjectKey, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.asked++
	if k := s.gives[d]; k != nil && code == there {
		return k, nil
	}

	return nil, errors.New("nobody has it")
}

func (s *source) give(as trust.Digest, k *statuslog.SubjectKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gives[as] = k
}

// running opens a cache and runs it until the test ends or stop is called.
func running(t *testing.T, cfg Config, from Fetcher) (k *Cache, stop func()) {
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

func later(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		own := key(1)
		one := key(2)
		two := key(3)
		b := &beliefs{}
		s := &source{gives: map[trust.Digest]*statuslog.SubjectKey{}}
		b.name(one)
		dir := filepath.Join(t.TempDir(), "subject-keys")
		cfg := Config{
			Dir:       dir,
			Protector: keyfile.WithPassphrase("p"),
			LocalKeys: []*statuslog.SubjectKey{own},
			Registry:  b,
			Logger:    slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		}
		k, stop := running(t, cfg, s)
		later(fetchBackoff - time.Second)
		if k.SubjectKey(own.Digest()) != own || k.SubjectKey(one.Digest()) != nil || k.MissingCount() != 1 ||
			s.asked != 1 {
			t.Errorf("without a source: %d missing after %d queries, want 1 after 1", k.MissingCount(), s.asked)
		}

		s.give(one.Digest(), two) // a lie
		later(fetchBackoff)
		if k.SubjectKey(one.Digest()) != nil || k.SubjectKey(two.Digest()) != nil {
			t.Error("a key with another SM3 is held")
		}

		s.give(one.Digest(), one)
		later(2 * fetchBackoff)
		if k.SubjectKey(one.Digest()) == nil || k.MissingCount() != 0 {
			t.Error("a key that can be had is not held")
		}

		asked := s.asked
		later(10 * fetchBackoff)
		if s.asked != asked {
			t.Errorf("a key that is held was asked for %d times more", s.asked-asked)
		}

		stop()

		// A node that starts again has it, also when nobody answers.
		k, stop = running(t, cfg, &source{})
		if got := k.SubjectKey(one.Digest()); got == nil || *got != *one {
			t.Errorf("after a restart the key is %v, want %v", got, one)
		}

		b.name(two, one)
		later(3 * time.Second)
		if k.SubjectKey(one.Digest()) == nil || k.MissingCount() != 1 {
			t.Error("the earlier key is gone once there is a new one")
		}

		b.name()
		later(3 * time.Second)
		if k.SubjectKey(one.Digest()) != nil || k.SubjectKey(own.Digest()) == nil {
			t.Error("want the key that no list names forgotten, and the local one kept")
		}

		stop()
		if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
			t.Errorf("files left = %v, %v, want none", left, err)
		}

		for _, secret := range []*statuslog.SubjectKey{own, one, two} {
			if strings.Contains(log.String(), hex.EncodeToString(secret.Bytes()[:4])) {
				t.Errorf("the log holds a key: %s", log.String())
			}
		}
	})
}

// A stored file that does not contain the key of its name is ignored.
func TestInvalidStoredKeys(t *testing.T) {
	one := key(2)
	two := key(3)
	protector := keyfile.WithPassphrase("p")
	dir := t.TempDir()
	b := &beliefs{}
	b.name(one, two)
	save := func(name string, k *statuslog.SubjectKey, passphrase string) {
		t.Helper()
		if err := keyfile.SaveSubjectKey(filepath.Join(dir, name), k, keyfile.WithPassphrase(passphrase)); err != nil {
			t.Fatal(err)
		}
	}

	save(one.Digest().String()+keyFileExtension, two, "p")
	save(two.Digest().String()+keyFileExtension, two, "another")
	save("notes"+keyFileExtension, one, "p")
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

// stalling is a Fetcher that responds only for the province there.
type stalling struct{ *source }

func (s stalling) FetchSubjectKey(
	ctx context.Context,
	code trust.Province,
	d trust.Digest,
) (*statuslog.SubjectKey, error) {
	if code != there {
		<-ctx.Done()
	}

	return s.source.FetchSubjectKey(ctx, code, d)
}

// A province that never responds does not delay the key of another, even if it lists that key too.
func TestStallingProvince(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slow trust.Province = "110000"
		b := &beliefs{}
		one := key(1)
		b.name(one, key(2), key(3), key(4), key(5))
		stalled := &registry.Province{Code: slow, List: b.view.Provinces[there].List}
		b.name(one)
		both := registry.NewView(registry.View{
			Provinces: map[trust.Province]*registry.Province{slow: stalled, there: b.view.Provinces[there]},
		})
		b.view = registry.NewView(registry.View{Provinces: map[trust.Province]*registry.Province{slow: stalled}})
		s := &source{gives: map[trust.Digest]*statuslog.SubjectKey{one.Digest(): one}}
		k, stop := running(t, Config{
			Dir:       t.TempDir(),
			Protector: keyfile.WithPassphrase("p"),
			Registry:  b,
			Logger:    slog.New(slog.DiscardHandler),
		}, stalling{s})
		later(time.Second)
		b.mu.Lock()
		b.view = both
		b.mu.Unlock()
		later(fetchBackoff / 2)
		if k.SubjectKey(one.Digest()) == nil {
			t.Error("the key is missing while another province stalls")
		}

		later(10 * fetchBackoff)
		stop()
		if s.asked > 6 {
			t.Errorf("%d requests, want at most one for each of the 6 listings", s.asked)
		}
	})
}

func TestWrongPassphraseCostsNoKey(t *testing.T) {
	one := key(1)
	dir := t.TempDir()
	open := func(passphrase string) *Cache {
		t.Helper()
		k, err := Open(
			Config{Dir: dir, Protector: keyfile.WithPassphrase(passphrase), Logger: slog.New(slog.DiscardHandler)},
		)
		if err != nil {
			t.Fatal(err)
		}

		return k
	}

	for _, passphrase := range []string{"first", "second"} { // the second replaces a file that it cannot read
		if err := open(passphrase).storeKey(one.Digest(), one); err != nil {
			t.Fatal(err)
		}
	}

	mistaken := open("first")
	if mistaken.SubjectKey(one.Digest()) != nil || open("second").SubjectKey(one.Digest()) == nil {
		t.Error("want the key with the right passphrase only, also after a start with a wrong one")
	}

	mistaken.DeleteFetched()
	if left, _ := os.ReadDir(dir); len(left) != 0 {
		t.Errorf("DeleteFetched() left %d unreadable files, want none", len(left))
	}
}
