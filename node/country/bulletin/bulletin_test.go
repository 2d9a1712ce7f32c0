package bulletin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

var errForged = errors.New("forged")

// A testNode has one shelf. Its documents must start with "signed", and the greater one wins.
type testNode struct {
	*Store
	shelf              *Shelf
	members, provinces []*testNode
	expired, replaying atomic.Bool
}

func open(t testing.TB, dir string) *testNode {
	t.Helper()
	st, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	n := &testNode{Store: st}
	n.shelf, err = st.Shelf("note", Rule{
		Wanted: func(name string) bool { return name != "unwanted" && !n.expired.Load() },
		Prefer: func(_ string, raw, held []byte) (bool, error) {
			if !bytes.HasPrefix(raw, []byte("signed")) {
				return false, errForged
			}
			return bytes.Compare(raw, held) > 0, nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func (n *testNode) source(_ context.Context, path string, held trust.Digest) ([]byte, error) {
	return n.Serve(path, held)
}

func (n *testNode) Members() (sources []Source) {
	for _, m := range n.members {
		sources = append(sources, m.source)
	}
	return sources
}

func (n *testNode) Provinces() []Source {
	if len(n.provinces) == 0 {
		return nil
	}
	return []Source{n.provinces[rand.N(len(n.provinces))].source}
}

func (n *testNode) Announce(context.Context) {
	for _, m := range n.members {
		m.Wake()
	}
}

func (n *testNode) Current() bool { return !n.replaying.Load() }

func (n *testNode) want(t *testing.T, when, name, want string) {
	t.Helper()
	if got, err := n.shelf.Get(name); string(got) != want || err != nil {
		t.Errorf("%s: Get(%q) = %q, %v; want %q", when, name, got, err, want)
	}
}

func TestPut(t *testing.T) {
	dir := t.TempDir()
	n := open(t, dir)
	for _, c := range []struct {
		name, raw       string
		stored, refused bool
	}{
		{"a", "signed 2", true, false},
		{"a", "signed 2", false, false},
		{"a", "signed 1", false, false},
		{"a", "unsigned", false, true},
		{"a", "signed 3", true, false},
		{"a", "signed 4" + strings.Repeat(" ", MaxBytes), false, true},
		{"unwanted", "signed", false, true},
		{"../a", "signed", false, true},
		{"", "signed", false, true},
	} {
		if stored, err := n.shelf.Put(c.name, []byte(c.raw)); stored != c.stored || (err != nil) != c.refused {
			t.Errorf("Put(%q, %.10q) = %t, %v; want %t and refused = %t", c.name, c.raw, stored, err, c.stored, c.refused)
		}
	}
	open(t, dir).want(t, "after a restart", "a", "signed 3")

	if err := os.WriteFile(n.file("note/a"), []byte("zzz"), 0o600); err != nil {
		t.Fatal(err)
	}
	n = open(t, dir)
	if stored, err := n.shelf.Put("a", []byte("signed 1")); !stored {
		t.Errorf("Put over a damaged file = false, %v; want true", err)
	}
}

func TestGossip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower, far, farFollower := open(t, t.TempDir()), open(t, t.TempDir()), open(t, t.TempDir()), open(t, t.TempDir())
		leader.members, follower.members = []*testNode{follower}, []*testNode{leader}
		far.members, farFollower.members = []*testNode{farFollower}, []*testNode{far}
		leader.provinces, far.provinces = []*testNode{far}, []*testNode{leader}
		all := []*testNode{leader, follower, far, farFollower}
		var running sync.WaitGroup
		ctx, stop := context.WithCancel(t.Context())
		defer running.Wait()
		defer stop()
		for _, n := range all {
			running.Go(func() { n.Run(ctx, n, 10*time.Second, slog.New(slog.DiscardHandler)) })
		}
		round := func() {
			time.Sleep(10 * time.Second)
			synctest.Wait()
		}

		_, _ = follower.shelf.Put("a", []byte("signed 2"))
		_, _ = farFollower.shelf.Put("a", []byte("signed 1"))
		synctest.Wait()
		leader.want(t, "at once", "a", "signed 2")
		far.want(t, "at once", "a", "signed 1")
		round()
		for _, n := range all {
			n.want(t, "after a round", "a", "signed 2")
			n.expired.Store(true)
		}
		leader.replaying.Store(true)
		round()
		leader.want(t, "while it replays its log", "a", "signed 2")
		follower.want(t, "after the name has expired", "a", "")
	})
}

func TestHostileSource(t *testing.T) {
	n := open(t, t.TempDir())
	var index strings.Builder
	for i := range 100 {
		fmt.Fprintf(&index, "note/%03d %s\n", i, sm3.Sum())
	}
	fmt.Fprintf(&index, "note/unwanted %s\nother/a %[1]s\n", sm3.Sum())
	fetched := 0
	stored, err := n.pull(t.Context(), func(_ context.Context, path string, _ trust.Digest) ([]byte, error) {
		if path == "" {
			return []byte(index.String()), nil
		}
		fetched++
		return []byte("forged"), nil
	})
	if stored != 0 || fetched != maxMisses || !errors.Is(err, errForged) {
		t.Errorf("pull stored %d of %d, %v; want 0 of %d, %v", stored, fetched, err, maxMisses, errForged)
	}
	if paths, _ := n.differing([]byte(index.String())); len(paths) != 100 {
		t.Errorf("differing = %d paths, want the 100 wanted ones", len(paths))
	}
	if raw, _ := n.Serve("../../../etc/hostname", trust.Digest{1}); raw != nil {
		t.Errorf("Serve of a path outside the store = %q, want nil", raw)
	}
}

func FuzzIndex(f *testing.F) {
	line := fmt.Sprintf("note/a %s\n", sm3.Sum())
	for _, seed := range []string{line, line + line, strings.TrimSpace(line), "note/../" + line} {
		f.Add([]byte(seed))
	}
	n := open(f, f.TempDir())
	f.Fuzz(func(t *testing.T, index []byte) {
		paths, _ := n.differing(index)
		for i, path := range paths {
			if strings.Contains(path, ".") || i > 0 && path <= paths[i-1] {
				t.Errorf("differing(%q) = %q, want plain and distinct paths", index, paths)
			}
		}
	})
}
