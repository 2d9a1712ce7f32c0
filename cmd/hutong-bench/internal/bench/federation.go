package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/hutong-project/hutong/node/nodetest"
	"github.com/hutong-project/hutong/trust/identifier"
	"github.com/hutong-project/hutong/trust/national"
)

// FederationOptions say how Federation measures.
type FederationOptions struct {
	Provinces []int              // numbers of provinces of one node each, 2 to MaxProvinces, measured one after the other
	Samples   int                // revocations followed to every node, idle and again under load, for each number
	Events    []int              // numbers of events that a province that was away catches up with, one after the other
	Singles   int                // single events that it catches up with
	CacheMiB  int                // of each node that catches up or is caught up with; 0: the default of the configuration
	Progress  func(stage string) // told what is begun, and the main figures of what is done, as a long run may be cut off
}

func (o FederationOptions) check() error {
	if len(o.Provinces) == 0 || slices.Min(o.Provinces) < 2 || slices.Max(o.Provinces) > MaxProvinces {
		return fmt.Errorf("measuring federations of %d provinces: want 2 to %d", o.Provinces, MaxProvinces)
	}
	if len(o.Events) == 0 || slices.Min(o.Events) < smallBatch {
		return fmt.Errorf("measuring a catch-up with %d events: want at least %d", o.Events, smallBatch)
	}
	if o.Samples < 1 || o.Singles < 1 {
		return fmt.Errorf("measuring with %d samples and %d single events: want at least 1", o.Samples, o.Singles)
	}
	return nil
}

// MaxProvinces is how many provinces there are.
const MaxProvinces = 34

const (
	auditShare    = 0.03 // of a core, for all nodes together
	loadPerSecond = 1000 // events nationwide while the second half of the samples is taken
	loadBatch     = 32
	inStepWithin  = 5 * time.Minute
)

// A FederationReport is what `hutong-bench federation` prints. Figures and ratios are those of the last number of provinces
// and of the last number of events.
type FederationReport struct {
	Bench    string            `json:"bench"`
	Figures  FederationFigures `json:"figures"`
	Ratios   FederationRatios  `json:"ratios"`
	Spreads  []*Spread         `json:"spreads"`
	CatchUps []*CatchUp        `json:"catchups"`
}

// FederationFigures are what was measured. All nodes, and those who ask them over HTTP, are in one process.
type FederationFigures struct {
	Spread
	CatchUp
	Cores int `json:"cores"`
}

// FederationRatios are what does not depend on the machine's speed alone.
type FederationRatios struct {
	Wire           float64 `json:"wire_over_encoded"`
	CatchUp        float64 `json:"catchup_over_local"`
	CatchUpSingles float64 `json:"catchup_singles_over_local"`
}

// Federation measures provinces of one node each in this process, with real disks and TCP on loopback, below the
// temporary folder. Their folders are gone when it returns.
func Federation(ctx context.Context, o FederationOptions) (*FederationReport, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	r := &FederationReport{Bench: "federation"}
	r.Figures.Cores = runtime.GOMAXPROCS(0)
	for _, n := range o.Provinces {
		s, err := measureSpread(ctx, n, o)
		if err != nil {
			return nil, fmt.Errorf("measuring how revocations spread over %d provinces: %w", n, err)
		}
		o.Progress(s.told())
		r.Spreads = append(r.Spreads, s)
		r.Figures.Spread, r.Ratios.Wire = *s, s.wire()
	}
	for _, n := range o.Events {
		c, err := measureCatchUp(ctx, n, o)
		if err != nil {
			return nil, fmt.Errorf("measuring the catch-up with %d events: %w", n, err)
		}
		o.Progress(c.told())
		r.CatchUps = append(r.CatchUps, c)
		r.Figures.CatchUp = *c
		r.Ratios.CatchUp, r.Ratios.CatchUpSingles = c.overLocal(), c.singlesOverLocal()
	}
	return r, nil
}

// withFederation lets use have a federation of the first n provinces, each with authorities that sign, in step. cacheMiB is
// that of each node; 0: the default.
func withFederation(ctx context.Context, n, authorities, cacheMiB int, use func(*nodetest.Federation) error) (err error) {
	plan := nodetest.Plan{Policy: national.DefaultPolicy()}
	for _, code := range identifier.Provinces() {
		if code == "100000" || len(plan.Clusters) == n {
			continue
		}
		// The audits of all nodes together take what one takes on a machine of its own: 34 of them would take half of two cores.
		c := nodetest.ClusterPlan{Province: code, Exchange: 10 * time.Second, CacheMiB: cacheMiB, AuditShare: auditShare / float64(n)}
		for i := range authorities {
			c.Authorities = append(c.Authorities, nodetest.Grant{ID: fmt.Sprintf("issuer-%02d", i), Types: []string{titleType}})
		}
		plan.Clusters = append(plan.Clusters, c)
	}
	f, err := startFederation(ctx, plan)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close(), os.RemoveAll(filepath.Dir(f.Clusters[0].Dir))) }()
	if err := f.PublishAll(ctx); err != nil {
		return err
	}
	if err := inStep(ctx, f); err != nil {
		return err
	}
	return use(f)
}

// startFederation starts the nodes in a folder of their own. Ports are chosen before the nodes take them, and a hundred
// of them may well meet one that another program took meanwhile: then all is begun anew, a few times.
func startFederation(ctx context.Context, plan nodetest.Plan) (*nodetest.Federation, error) {
	for attempt := 1; ; attempt++ {
		dir, err := os.MkdirTemp("", "hutong-bench-")
		if err != nil {
			return nil, err
		}
		plan.Dir = dir
		f, err := nodetest.Start(ctx, plan)
		if err == nil {
			return f, nil
		}
		err = errors.Join(err, os.RemoveAll(dir))
		if !errors.Is(err, syscall.EADDRINUSE) || attempt == 5 {
			return nil, err
		}
	}
}

// logsInStep waits until every node has adopted every log as far as it was written when the call was made.
func logsInStep(ctx context.Context, f *nodetest.Federation) error {
	ctx, cancel := context.WithTimeout(ctx, inStepWithin)
	defer cancel()
	for _, home := range f.Clusters {
		want, _, err := progress(ctx, home.Nodes[0], home.Province)
		if err != nil {
			return err
		}
		for _, c := range f.Clusters {
			if err := nodetest.Until(ctx, "the log of "+string(home.Province)+" is at "+c.Nodes[0].Name, func() (bool, error) {
				have, _, err := progress(ctx, c.Nodes[0], home.Province)
				return have >= want, err
			}); err != nil {
				return err
			}
		}
	}
	return nil
}

// inStep waits until every node is connected with every other and holds the lists of all.
func inStep(ctx context.Context, f *nodetest.Federation) error {
	ctx, cancel := context.WithTimeout(ctx, inStepWithin)
	defer cancel()
	for _, c := range f.Clusters {
		if err := f.WaitLists(ctx, c.Nodes[0]); err != nil {
			return err
		}
		if err := nodetest.Until(ctx, "all peers are connected at "+c.Nodes[0].Name, func() (bool, error) {
			state, err := c.Nodes[0].Client.Node(ctx)
			return err == nil && state.Connected == len(f.Clusters)-1, err
		}); err != nil {
			return err
		}
	}
	return nil
}
