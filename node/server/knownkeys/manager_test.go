package knownkeys

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	now  trust.Time = 1_780_000_000
	here            = trust.Province("310000")
	they            = trust.Province("110000")
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}

// A fake is a registry whose view the test changes.
type fake struct {
	mu      sync.Mutex
	view    *registry.View
	changed chan struct{}
}

func newFake() *fake { return &fake{view: view(nil), changed: make(chan struct{})} }

func (f *fake) View() *registry.View {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.view
}

func (f *fake) Changed() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changed
}

func (f *fake) set(v *registry.View) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.view = v
	close(f.changed)
	f.changed = make(chan struct{})
}

func view(lists map[trust.Province]*list.Indexed) *registry.View {
	v := registry.View{
		LocalProvince: here,
		Provinces:     map[trust.Province]*registry.Province{"440000": {Code: "440000"}},
	}
	for code, l := range lists {
		v.Provinces[code] = &registry.Province{Code: code, List: l}
	}

	return registry.NewView(v)
}

// held is a stored list with an anchor for each key.
func held(code trust.Province, keys ...*sm2sig.PrivateKey) *list.Indexed {
	l := list.List{
		Version:    list.FormatVersion,
		Province:   code,
		Epoch:      1,
		Number:     1,
		Issued:     now,
		NextUpdate: now + 1000,
	}
	var roots []*certs.Certificate // each anchor is a single signer
	for i, key := range keys {
		name := fmt.Sprintf("a%d", i)
		der := must(certs.CreateSelfSigned(rand.Reader, certs.Template{
			CommonName: name,
			NotBefore:  now,
			NotAfter:   now + 1000,
		}, key))
		roots = append(roots, must(certs.Parse(der)))
		l.Anchors = append(l.Anchors, list.Anchor{
			ID:             name,
			Name:           name,
			Authority:      "x",
			Roles:          []list.Role{list.RoleIssuer},
			Certificate:    der,
			Status:         list.Granted,
			Since:          1,
			StatusSigner:   list.SignerSelf,
			StatusCoverage: list.Coverage{Kind: list.CoverageNone},
		})
	}

	entry := &national.Province{Code: code, Status: national.Admitted, Since: 1, Algorithms: []string{"SM2"}}
	return list.NewLazyIndexed(must(list.Read(must(l.Sign(keys[0])))), entry, roots)
}

// use verifies n signatures under the key of an anchor.
func use(t *testing.T, l *list.Indexed, id string, key *sm2sig.PrivateKey, n int) {
	t.Helper()
	a := (&registry.Province{List: l}).Anchor(id)
	rs := must(key.SignRaw([]byte("m")))
	time.Sleep(keyCollectionInterval) // of the bubble
	synctest.Wait()
	for range n {
		if !a.Certificate.Verify(certs.SM2, []byte("m"), rs) {
			t.Fatal("a good signature does not verify")
		}
	}

	synctest.Wait()
}

func keys(n int) (all []*sm2sig.PrivateKey) {
	for range n {
		all = append(all, must(sm2sig.Generate(rand.Reader)))
	}

	return all
}

func TestManagerFollowsTheLists(t *testing.T) {
	all := keys(5)
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		k := New(f, 3*sm2sig.TableSize, slog.New(slog.DiscardHandler))
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- k.Run(ctx) }()
		check := func(what string, known, tables int) {
			t.Helper()
			synctest.Wait()
			got := k.Stats()
			want := sm2sig.TablesStats{
				KnownKeyCount: known,
				TableCount:    tables,
				UsedBytes:     int64(tables) * sm2sig.TableSize,
				BudgetBytes:   3 * sm2sig.TableSize,
				Misses:        got.Misses,
			}
			if got != want {
				t.Errorf("%s: Stats = %+v, want %+v", what, got, want)
			}
		}

		check("no lists", 0, 0)
		home := held(here, all[0], all[1])
		other := held(they, all[2], all[3], all[4])
		v := view(map[trust.Province]*list.Indexed{here: home, they: other})
		v.Provinces[here].Entry = &national.Province{HeadKeys: []national.Key{{Key: keys(1)[0].Public()}}}
		f.set(v)
		check("lists that nobody uses, and a head key", 1, 0)
		use(t, home, "a0", all[0], 1)
		check("an anchor that was used once", 2, 0)
		for i, key := range all[2:] {
			use(t, other, fmt.Sprint("a", i), key, 64)
		}

		check("three busy anchors", 5, 3)

		use(t, home, "a1", all[1], 64)
		check("a fourth busy anchor", 6, 3)
		missed := k.Stats().Misses
		use(t, home, "a1", all[1], 1)
		if k.Stats().Misses != missed {
			t.Error("the key that is used has no table, want one in place of another's")
		}

		f.set(view(map[trust.Province]*list.Indexed{here: home}))
		check("a list that went", 2, 1)
		f.set(view(nil))
		check("all lists gone", 0, 0)
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("Run = %v, want nil", err)
		}
	})
}

func TestManagerOff(t *testing.T) {
	var logged bytes.Buffer
	log := slog.New(slog.NewTextHandler(&logged, nil))
	for _, c := range []struct {
		name   string
		budget int64
		open   func(int64) (*sm2sig.Tables, error)
		error  bool
	}{
		{"no budget", 0, sm2sig.NewTables, false},
		{"too little for one table", sm2sig.TableSize - 1, sm2sig.NewTables, false},
		{"a test that fails", 1 << 20, func(int64) (*sm2sig.Tables, error) { return nil, sm2sig.ErrSelfTest }, true},
	} {
		logged.Reset()
		synctest.Test(t, func(t *testing.T) {
			f := newFake()
			k := newManager(f, c.budget, log, c.open)
			key := keys(1)[0]
			l := held(here, key)
			f.set(view(map[trust.Province]*list.Indexed{here: l}))
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan error)
			go func() { ended <- k.Run(ctx) }()
			use(t, l, "a0", key, 64)
			if got := k.Stats(); got != (sm2sig.TablesStats{}) {
				t.Errorf("%s: Stats = %+v, want none", c.name, got)
			}

			cancel()
			<-ended
		})

		if got := strings.Contains(logged.String(), "level=ERROR"); got != c.error {
			t.Errorf("%s: an error was logged: %v, want %v:\n%s", c.name, got, c.error, logged.String())
		}
	}
}

// TestSwitch turns the tables on, off and on again while the Manager runs.
func TestSwitch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		k := New(f, 0, slog.New(slog.DiscardHandler))
		all := keys(3)
		l := held(here, all...)
		f.set(view(map[trust.Province]*list.Indexed{here: l}))
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- k.Run(ctx) }()
		for _, c := range []struct{ budget, tables int64 }{{0, 0}, {4, 3}, {0, 0}, {2, 2}, {4, 3}, {1, 1}} {
			k.SetBudget(c.budget * sm2sig.TableSize)
			for i, key := range all {
				use(t, l, fmt.Sprint("a", i), key, 64)
			}

			if got := k.Stats(); int64(got.TableCount) != c.tables || got.UsedBytes != c.tables*sm2sig.TableSize {
				t.Errorf("with room for %d: %+v, want %d tables", c.budget, got, c.tables)
			}
		}

		cancel()
		<-ended
	})
}

func TestMetrics(t *testing.T) {
	r := prometheus.NewRegistry()
	k := New(newFake(), 2*sm2sig.TableSize, slog.New(slog.DiscardHandler))
	if err := k.RegisterMetrics(r); err != nil {
		t.Fatal(err)
	}

	tables := k.ensureTables()
	all := keys(3)
	tables.SetKeys([]*sm2sig.PublicKey{all[0].Public(), all[1].Public(), all[2].Public()})
	for tables.BuildNext() {
	}

	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}

	want := map[string]float64{
		"hutong_known_keys":                   3,
		"hutong_known_key_tables":             2,
		"hutong_known_key_table_bytes":        float64(2 * sm2sig.TableSize),
		"hutong_known_key_table_budget_bytes": float64(2 * sm2sig.TableSize),
		"hutong_known_key_misses_total":       0,
	}
	for _, f := range families {
		m := f.GetMetric()[0]
		if got := m.GetGauge().GetValue() + m.GetCounter().GetValue(); got != want[f.GetName()] {
			t.Errorf("%s = %v, want %v", f.GetName(), got, want[f.GetName()])
		}

		delete(want, f.GetName())
	}

	if len(want) > 0 {
		t.Errorf("metrics missing: %v", want)
	}
}
