package statuslists

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

const (
	there   = trust.Province("330000")
	address = "https://status.example/1"
)

func now() trust.Time { return trust.TimeOf(time.Now()) }

// cluster is a Registry that accepts every list. It also has the state of the other province's nodes.
type cluster struct {
	view *registry.View

	mu      sync.Mutex
	leading bool
	held    *tokenstatus.List
	gives   *tokenstatus.List // nil: nobody has it
	asked   int
	drops   int
}

func (c *cluster) View() *registry.View { return c.view }

func (c *cluster) Leading() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leading
}

func (c *cluster) DropStatusLists(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drops++
	return nil
}

func (c *cluster) AdoptStatusList(_ context.Context, p trust.Province, at string, _ []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p != there || at != address {
		return errors.New("adopting another list")
	}
	c.held = c.gives
	return nil
}

func (c *cluster) set(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

// StatusList implements Registry.
func (c *cluster) StatusList(trust.Province, string) (*tokenstatus.List, trust.Digest, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.held, trust.Digest{}, nil
}

// nodes is the Source.
type nodes struct{ *cluster }

func (n nodes) StatusList(context.Context, trust.Province, string, trust.Digest) ([]byte, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.asked++
	if n.gives == nil {
		return nil, errors.New("nobody has it")
	}
	return []byte("list"), nil
}

// naming returns a province whose trust list names the addresses.
func naming(t *testing.T, code trust.Province, addresses ...string) *registry.Province {
	t.Helper()
	key, err := sm2sig.Generate(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := certs.SelfSigned(rand.Reader, certs.Template{CommonName: "a", NotBefore: now() - 1, NotAfter: now() + 1e8}, key)
	if err != nil {
		t.Fatal(err)
	}
	entry := &national.Province{Code: code, Status: national.Admitted, Since: 1, Anchoring: national.Pinned, Algorithms: []string{"SM2"}}
	anchor := list.Anchor{ID: "a", Certificate: der}
	for _, uri := range addresses {
		anchor.StatusLists = append(anchor.StatusLists, list.StatusList{URI: uri})
	}
	l := list.List{Province: code, Issued: now(), NextUpdate: now() + 1e8, Anchors: []list.Anchor{anchor}}
	return &registry.Province{
		Code: code, Entry: entry, List: list.Evaluate(&list.Document{List: l}, entry, nil).Held(), Head: &head.Document{Head: head.Head{Province: code}},
	}
}

func viewOf(provinces ...*registry.Province) *registry.View {
	v := registry.View{National: &national.Document{List: national.List{Policy: national.DefaultPolicy()}}, Provinces: map[trust.Province]*registry.Province{}}
	for _, p := range provinces {
		v.National.Provinces, v.Provinces[p.Code] = append(v.National.Provinces, *p.Entry), p
	}
	return registry.New(v)
}

// stalling is a Source and an HTTP transport. It counts the requests for address and stalls all others.
type stalling struct{ requests atomic.Int32 }

func (s *stalling) StatusList(ctx context.Context, _ trust.Province, at string, _ trust.Digest) ([]byte, error) {
	if at == address {
		s.requests.Add(1)
		return nil, errors.New("not found")
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	<-ctx.Done()
	return nil, ctx.Err()
}

func (s *stalling) RoundTrip(r *http.Request) (*http.Response, error) {
	_, err := s.StatusList(r.Context(), "", r.URL.String(), trust.Digest{})
	return nil, err
}

func TestStallingOriginDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var slow []string
		for i := range list.MaxStatusLists - 1 {
			slow = append(slow, fmt.Sprintf("https://slow.example/%d", i))
		}
		own := naming(t, "310000", append(slow, address)...)
		own.Local = true
		for name, view := range map[string]*registry.View{
			"province": viewOf(naming(t, "110000", slow...), naming(t, there, address)),
			"server":   viewOf(own),
		} {
			k, source := New(Config{Registry: &cluster{view: view, leading: true}, Logger: slog.New(slog.DiscardHandler)}), new(stalling)
			k.client.Transport = source
			ctx, cancel := context.WithTimeout(t.Context(), 59*time.Second)
			err := k.Run(ctx, source)
			cancel()
			if n := source.requests.Load(); n != 4 || err != nil {
				t.Errorf("beside a stalling %s: %d requests in a minute, %v; want 4", name, n, err)
			}
		}
	})
}

// Only the leader fetches: often without a copy, then once a minute. Missing and expired lists are reported.
func TestKeeper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{view: viewOf(naming(t, there, address))}
		k := New(Config{Registry: c, Logger: slog.New(slog.DiscardHandler)})
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- k.Run(ctx, nodes{c}) }()
		pass := func(d time.Duration) (asked int) { // fake time
			t.Helper()
			c.set(func() { c.asked = 0 })
			time.Sleep(d)
			synctest.Wait()
			c.set(func() { asked = c.asked })
			return asked
		}
		says := func(want string) {
			t.Helper()
			all := k.Deadlines()
			if len(all) != 1 || all[0].Due(now()) != (want != "") || !strings.Contains(all[0].Text(now()), want) {
				t.Errorf("Deadlines() = %+v, want one with %q", all, want)
			}
		}

		if n := pass(10 * time.Minute); n != 0 {
			t.Errorf("a node that does not lead asked %d times, want never", n)
		}
		says("is missing")
		c.set(func() { c.leading = true })
		if n := pass(time.Minute); n != 4 {
			t.Errorf("a leader without a copy asked %d times in a minute, want 4", n)
		}
		says("nobody has it")
		c.set(func() {
			c.gives = &tokenstatus.List{Address: address, Issued: now(), TTL: time.Hour, Bits: 1, Packed: []byte{0}}
		})
		pass(time.Minute)
		says("")
		if n := pass(10 * time.Minute); n != 10 {
			t.Errorf("a leader with a copy asked %d times in ten minutes, want 10", n)
		}
		pass(26 * time.Hour) // the same list again and again: past its ttl and a day of grace
		says("expired at")
		if c.drops != 1 {
			t.Errorf("what no trust list names was dropped %d times under one trust list, want once", c.drops)
		}
		stop()
		if err := <-ended; err != nil {
			t.Errorf("Run() = %v, want nil", err)
		}
	})
}
