package reports

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

type note struct {
	At   trust.Time
	Text string
}

func (n *note) ReceivedAt() trust.Time       { return n.At }
func (n *note) IsNewerThan(other *note) bool { return n.At > other.At }
func (n *note) IsWellFormed() bool           { return n != nil }

func now() trust.Time { return trust.TimeOf(time.Now()) }

// fakeMembers counts the bytes of the reports that it delivers.
type fakeMembers struct {
	stores      map[string]*atomic.Pointer[Store[*note]]
	copiedBytes atomic.Int64
}

func (m *fakeMembers) OtherMembers() []string { return slices.Collect(maps.Keys(m.stores)) }

func (m *fakeMembers) FetchPage(_ context.Context, id string, after Cursor) (Page, error) {
	page, err := m.stores[id].Load().PageAfter(after)
	m.copiedBytes.Add(int64(len(page.Reports)))
	return page, err
}

func newConfig(t *testing.T) Config[*note] {
	return Config[*note]{
		File:         filepath.Join(t.TempDir(), "notes.json"),
		IsObsolete:   func(_ string, n *note) bool { return n.Text == "obsolete" },
		SyncInterval: time.Second,
		Now:          now,
		Logger:       slog.New(slog.DiscardHandler),
	}
}

// startFollower runs a store that copies from source.
func startFollower(t *testing.T, source *Store[*note]) (*Store[*note], *fakeMembers) {
	members := &fakeMembers{stores: map[string]*atomic.Pointer[Store[*note]]{"source": {}}}
	members.stores["source"].Store(source)
	cfg := newConfig(t)
	cfg.Members = members
	follower := Open(cfg)
	go func() { _ = follower.Run(t.Context()) }()

	synctest.Wait()
	return follower, members
}

func assertText(t *testing.T, s *Store[*note], key, want string) {
	t.Helper()
	var got string
	if n, ok := s.Lookup(key); ok {
		got = n.Text
	}

	if got != want {
		t.Errorf("Lookup(%q) = %q, want %q", key, got, want)
	}
}

func TestOnlyChangesAreCopiedInPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := Open(newConfig(t))
		const total = 2*maxPageReports + 1
		for i := range total {
			source.Put(fmt.Sprint(i), &note{now(), "first"})
		}

		if page := trusttest.Must(source.PageAfter(Cursor{})); !page.More || page.Next.Version != maxPageReports {
			t.Errorf("PageAfter(0) ends at %d, more: %v, want %d, true", page.Next.Version, page.More, maxPageReports)
		}

		follower, members := startFollower(t, source)
		if got, _ := follower.size(); got != total {
			t.Errorf("the follower has %d reports, want %d", got, total)
		}

		members.copiedBytes.Store(0)
		source.Put("7", &note{now() + 1, "second"})
		time.Sleep(5 * time.Second)
		assertText(t, follower, "7", "second")
		if got := members.copiedBytes.Load(); got > 100 {
			t.Errorf("copying one change took %d bytes, want at most 100", got)
		}

		assertText(t, Open(follower.cfg), "7", "second")
	})
}

func TestRestartedMemberIsReadFromItsStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := Open(newConfig(t))
		source.Put("a", &note{now(), "new"})
		source.Put("b", &note{now(), "new"})
		follower, members := startFollower(t, source)

		restarted := Open(newConfig(t))
		restarted.Put("c", &note{now(), "new"})
		restarted.Put("a", &note{now() - 1, "old"})
		restarted.Put("b", &note{now() + 3600, "from a wrong clock"})
		members.stores["source"].Store(restarted)
		time.Sleep(2 * time.Second)
		for _, key := range []string{"a", "b", "c"} {
			assertText(t, follower, key, "new")
		}
	})
}

func TestObsoleteReportIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		follower, _ := startFollower(t, Open(newConfig(t)))
		follower.Put("a", &note{now(), "obsolete"})
		follower.Put("b", &note{now(), "current"})
		time.Sleep(forgetInterval + 2*time.Second)
		reopened := Open(follower.cfg)
		assertText(t, reopened, "a", "")
		assertText(t, reopened, "b", "current")
	})
}

func TestCorruptFileIsEmpty(t *testing.T) {
	for _, content := range []string{"{", `{"a":null}`, `{"a":7}`} {
		cfg := newConfig(t)
		trusttest.Must(0, os.WriteFile(cfg.File, []byte(content), 0o600))
		if got, _ := Open(cfg).size(); got != 0 {
			t.Errorf("Open(%s) has %d reports, want 0", content, got)
		}
	}
}
