package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/sm2sig"
)

// MaxLists and MaxAnchors bound what is measured: every other province, and as many anchors as fit into a trust list.
const (
	MaxLists   = 33
	MaxAnchors = 8000
)

// ListsReport is what a node pays for the trust lists of other provinces.
type ListsReport struct {
	Bench   string `json:"bench"`
	Lists   int    `json:"lists"`
	Anchors int    `json:"anchors"` // of each list
	Bytes   int    `json:"list_bytes"`
	Cores   int    `json:"cores"`

	Adopting float64 `json:"adopting_s"`    // from the first update until all are adopted
	Applying float64 `json:"apply_ms"`      // of all lists together: how long they hold up the writes of a cluster
	Longest  float64 `json:"apply_max_ms"`  // of the entry that took longest
	Loading  float64 `json:"start_ms"`      // at a start: until the state is there from which questions are answered
	Opening  float64 `json:"open_ms"`       // a whole node: log and state compared, Raft started
	One      float64 `json:"first_one_ms"`  // the first question after a start about a credential of one province
	Any      float64 `json:"first_any_ms"`  // the first that may be about any
	Again    float64 `json:"second_any_ms"` // the one after it
}

// Lists has a node of one adopt trust lists of so many other provinces, each with so many anchors, and measures what that costs
// it. Its folder is gone when it returns.
func Lists(ctx context.Context, lists, anchors int, progress func(string)) (_ *ListsReport, err error) {
	if lists < 1 || lists > MaxLists || anchors < 1 || anchors > MaxAnchors {
		return nil, fmt.Errorf("measuring %d trust lists of %d anchors, want 1 to %d of 1 to %d", lists, anchors, MaxLists, MaxAnchors)
	}
	dir, err := os.MkdirTemp("", "hutong-bench-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	progress(fmt.Sprintf("making %d trust lists of %d anchors", lists, anchors))
	c, err := newCountry(lists, anchors)
	if err != nil {
		return nil, fmt.Errorf("making trust lists: %w", err)
	}
	report := &ListsReport{Bench: "lists", Lists: lists, Anchors: anchors, Bytes: len(c.updates[0].List), Cores: runtime.GOMAXPROCS(0)}
	const address = "127.0.0.1:0" // nobody else is ever dialled
	cfg := consensus.Config{
		Dir: filepath.Join(dir, "node"), NodeID: "bench", Bind: address, Bootstrap: true,
		Members: []consensus.Member{{ID: "bench", Address: address}}, Own: ownProvince, Pin: c.pin, HeadKeys: []*sm2sig.PrivateKey{c.own},
		Logger: slog.New(slog.DiscardHandler), HeartbeatTimeout: 50 * time.Millisecond,
	}
	progress("adopting them")
	if err := c.adopt(ctx, cfg, report); err != nil {
		return nil, err
	}
	progress("applying the same log again")
	replay, err := consensus.ReplayLog(cfg, filepath.Join(dir, "replay"))
	if err != nil {
		return nil, err
	}
	report.Applying, report.Longest, report.Loading = milliseconds(replay.Applying), milliseconds(replay.Longest), milliseconds(replay.Loading)
	progress("starting the node again")
	return report, c.restart(cfg, report)
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// adopt runs a node until it holds all lists.
func (c *country) adopt(ctx context.Context, cfg consensus.Config, report *ListsReport) (err error) {
	r, err := consensus.Open(cfg)
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- r.Run(running) }()
	defer func() {
		stop()
		err = errors.Join(err, <-ended, r.Close())
	}()
	for err = consensus.ErrNoLeader; errors.Is(err, consensus.ErrNoLeader) && ctx.Err() == nil; {
		err = r.AdoptNational(ctx, [][]byte{c.national})
	}
	begun := time.Now()
	for i := 0; err == nil && i < len(c.updates); i++ {
		err = r.AdoptUpdate(ctx, c.updates[i])
	}
	report.Adopting = time.Since(begun).Seconds()
	return err
}

// restart opens the node's folder again and asks the first questions.
func (c *country) restart(cfg consensus.Config, report *ListsReport) error {
	begun := time.Now()
	r, err := consensus.Open(cfg)
	if err != nil {
		return err
	}
	report.Opening = milliseconds(time.Since(begun))
	reading := r.Reading()
	ask := func(v *registry.View, code trust.Province) (float64, error) {
		begun := time.Now()
		found := v.Candidates(&credential.Credential{Province: code, KIDRule: credential.KIDNone})
		if len(found) == 0 {
			return 0, fmt.Errorf("the trust lists that were adopted name nobody")
		}
		return milliseconds(time.Since(begun)), nil
	}
	for _, question := range []struct {
		code trust.Province
		took *float64
	}{{c.updates[0].Province, &report.One}, {"", &report.Any}, {"", &report.Again}} {
		if *question.took, err = ask(reading.View, question.code); err != nil {
			break
		}
	}
	return errors.Join(err, reading.Close(), r.Close())
}

// Print writes the report for people.
func (r *ListsReport) Print(w io.Writer) {
	fmt.Fprintf(w, "%d trust lists of %d anchors, %.1f MiB each, on %d cores\n\n", r.Lists, r.Anchors, float64(r.Bytes)/(1<<20), r.Cores)
	for _, line := range []struct {
		what string
		ms   float64
	}{
		{"adopting them", 1000 * r.Adopting}, {"  of that, every write of the cluster waits", r.Applying}, {"  for one of them at most", r.Longest},
		{"a start loads the state in", r.Loading}, {"a whole node opens in", r.Opening},
		{"first question about one province", r.One}, {"first question about any", r.Any}, {"the next", r.Again},
	} {
		fmt.Fprintf(w, "%-46s %10.1f ms\n", line.what, line.ms)
	}
}
