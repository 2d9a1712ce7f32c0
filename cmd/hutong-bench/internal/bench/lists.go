package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node/localnet/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Limits of Lists: all other provinces, and as many anchors as fit into a trust list.
const (
	MaxLists   = 33
	MaxAnchors = 8000
)

// A ListsReport is the output of `hutong-bench lists`.
type ListsReport struct {
	Bench   string `json:"bench"`
	Lists   int    `json:"lists"`
	Anchors int    `json:"anchors"` // of each list
	Bytes   int    `json:"list_bytes"`
	Cores   int    `json:"cores"`

	Adopting float64 `json:"adopting_s"`    // from the first update until all are adopted
	Applying float64 `json:"apply_ms"`      // of all lists; the cluster's writes are blocked for this time
	Longest  float64 `json:"apply_max_ms"`  // of the slowest entry
	Loading  float64 `json:"start_ms"`      // loading the state at start-up
	Opening  float64 `json:"open_ms"`       // opening a whole node, including the log comparison and Raft
	One      float64 `json:"first_one_ms"`  // first anchor search after start-up, in one province
	Any      float64 `json:"first_any_ms"`  // first search in all provinces
	Again    float64 `json:"second_any_ms"` // second search in all provinces

	Heap     float64 `json:"heap_mib"`      // live heap of the opened node
	HeapUsed float64 `json:"heap_used_mib"` // after the searches
}

// Lists measures what it costs a single node to adopt the trust lists of other provinces.
func Lists(ctx context.Context, lists, anchors int, progress func(string)) (*ListsReport, error) {
	if err := cmp.Or(inRange("lists", 1, MaxLists, lists), inRange("anchors", 1, MaxAnchors, anchors)); err != nil {
		return nil, err
	}
	progress(fmt.Sprintf("building %d trust lists of %d anchors", lists, anchors))
	w, updates := foreignLists(lists, anchors)
	report := &ListsReport{Bench: "lists", Lists: lists, Anchors: anchors, Bytes: len(updates[0].List), Cores: cores()}
	return report, withTempDir(func(dir string) error {
		cfg := sample.RegistryConfig(filepath.Join(dir, "node"), w)
		progress("adopting them")
		r, stop, err := sample.StartRegistry(ctx, cfg.Dir, w)
		if err != nil {
			return err
		}
		start := time.Now()
		for i := 0; err == nil && i < len(updates); i++ {
			err = r.AdoptUpdate(ctx, updates[i])
		}
		report.Adopting = time.Since(start).Seconds()
		if err := errors.Join(err, stop()); err != nil {
			return err
		}
		progress("replaying the log")
		replay, err := repair.ReplayLog(cfg, filepath.Join(dir, "replay"))
		if err != nil {
			return err
		}
		report.Applying, report.Longest, report.Loading = milliseconds(replay.Applying), milliseconds(replay.Longest), milliseconds(replay.Loading)
		progress("restarting the node")
		return report.restart(cfg, updates[0].Province)
	})
}

// foreignLists returns a world and, for n other provinces, a trust list with a head over an empty log. To save time, all lists contain
// the same certificates. The first anchor is the CA of the others.
func foreignLists(n, anchors int) (w *trusttest.World, updates []registry.Update) {
	w = trusttest.NewWorld(trusttest.Config{})
	ca := w.Root.Subordinate("bench 0")
	shared := make([]list.Anchor, anchors)
	for i := range shared {
		c := ca.Certificate
		if i > 0 {
			c = ca.Certify(certs.Template{CommonName: fmt.Sprint("bench ", i)}, trusttest.NewKey().Public())
		}
		a := trusttest.BareAnchor(fmt.Sprintf("anchor-%06d", i), c.Raw)
		a.CredentialTypes, a.Formats, a.Since = []string{titleType}, []string{"HT1"}, c.NotBefore
		a.StatusKeys = []list.StatusKey{{Key: trusttest.NewKey().Public()}}
		shared[i] = a
	}
	w.Admit(sample.Code)
	var others []*trusttest.Province
	for _, code := range provincesExcept(sample.Code)[:n] {
		others = append(others, w.Admit(code))
	}
	w.NextNational(nil)
	for _, p := range others {
		for i := range shared {
			shared[i].Authority = trusttest.AuthorityCode(p.Code, i)
		}
		p.NewAnchors = shared
		l := p.NextList(nil)
		updates = append(updates, registry.Update{Province: p.Code, List: l.Raw, Head: p.NextHead(w.Now(), nil).Raw})
		p.Lists = nil // parsed lists would slow down garbage collection during the measurement
	}
	return w, updates
}

// restart reopens the registry and times the first anchor searches.
func (r *ListsReport) restart(cfg consensus.Config, one trust.Province) error {
	before, start := liveMiB(), time.Now()
	reopened, err := consensus.Open(cfg)
	if err != nil {
		return err
	}
	r.Opening = milliseconds(time.Since(start))
	r.Heap = liveMiB() - before
	reading := reopened.Reading()
	search := func(code trust.Province, took *float64) error {
		start := time.Now()
		c := &credential.Credential{Province: code, Anchor: "anchor-000000"}
		var found []*list.Anchored
		for _, p := range reading.View.Searched(c) {
			if a := p.Anchor(c.Anchor); a != nil {
				found = append(found, a)
			}
		}
		*took = milliseconds(time.Since(start))
		return require(len(found) > 0, "the adopted trust lists contain no anchors")
	}
	err = errors.Join(search(one, &r.One), search("", &r.Any), search("", &r.Again))
	r.HeapUsed = liveMiB() - before
	return errors.Join(err, reading.Close(), reopened.Close())
}

// liveMiB collects the garbage and returns the size of the heap.
func liveMiB() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc >> 20)
}

// Print writes the report as a table.
func (r *ListsReport) Print(w io.Writer) {
	fmt.Fprintf(w, "%d trust lists of %d anchors, %.1f MiB each, on %d cores\n\n", r.Lists, r.Anchors, float64(r.Bytes)/(1<<20), r.Cores)
	for _, line := range []struct {
		what string
		ms   float64
	}{
		{"adopting them", 1000 * r.Adopting}, {"  of that, writes are blocked", r.Applying}, {"  by the slowest list", r.Longest},
		{"loading the state at start-up", r.Loading}, {"opening a whole node", r.Opening},
		{"first search in one province", r.One}, {"first search in all provinces", r.Any}, {"second search in all provinces", r.Again},
	} {
		fmt.Fprintf(w, "%-46s %10.1f ms\n", line.what, line.ms)
	}
	fmt.Fprintf(w, "\nThe opened node has a live heap of %.0f MiB, and %.0f MiB after the searches.\n", r.Heap, r.HeapUsed)
}
