package bench

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/hutong-project/hutong/node/localnet/nodetest"
)

// TLCPOptions configures TLCP.
type TLCPOptions struct {
	Duration time.Duration // for each kind of handshake
	Events   int           // in each catch-up
	Rounds   int
	Progress func(stage string)
}

// A TLCPReport is the output of `hutong-bench tlcp`. Each ratio is the median over the rounds of the figure with TLCP over that without.
type TLCPReport struct {
	Bench   string `json:"bench"`
	Figures struct {
		ClusterTLS  float64 `json:"cluster_tls_us"` // from the dial until the first byte has arrived
		ClusterTLCP float64 `json:"cluster_tlcp_us"`
		Noise       float64 `json:"noise_us"` // from the dial until libp2p has identified the peer
		TLCPNoise   float64 `json:"tlcp_noise_us"`
		Events      float64 `json:"catchup_events_per_s"`
		TLCPEvents  float64 `json:"catchup_tlcp_events_per_s"`
	} `json:"figures"`
	Ratios struct {
		Cluster    float64 `json:"cluster_handshake"`
		Federation float64 `json:"federation_handshake"`
		Events     float64 `json:"events_per_s"`
	} `json:"ratios"`
}

// TLCP measures the cost of TLCP between nodes.
func TLCP(ctx context.Context, o TLCPOptions) (*TLCPReport, error) {
	if o.Duration < 100*time.Millisecond || o.Duration > time.Minute {
		return nil, fmt.Errorf("--duration %s, want 100ms to 1m", o.Duration)
	}
	if err := cmp.Or(inRange("events", smallBatch, MaxEvents, o.Events), inRange("rounds", 1, 100, o.Rounds)); err != nil {
		return nil, err
	}
	r := &TLCPReport{Bench: "tlcp"}
	o.Progress("handshakes")
	if err := withTempDir(func(dir string) error { return r.handshakes(ctx, dir, o.Duration) }); err != nil {
		return nil, err
	}
	plan := planProvinces(2, bulkSenders, 0)
	plan.Clusters[0].TLCP, plan.Clusters[1].TLCP = true, true
	return r, withProvinces(ctx, 2, bulkSenders, 0, func(without *nodetest.Federation) error {
		return withConnected(ctx, plan, func(with *nodetest.Federation) error { return r.events(ctx, o, without, with) })
	})
}

func (r *TLCPReport) handshakes(ctx context.Context, dir string, d time.Duration) error {
	f, err := nodetest.New(nodetest.Plan{Dir: dir, Clusters: []nodetest.ClusterPlan{
		{Province: "310000", Nodes: 2, TLS: true}, {Province: "320000"},
		{Province: "330000", Nodes: 2, TLCP: true}, {Province: "340000", TLCP: true},
	}})
	if err != nil {
		return err
	}
	var cluster, federation [2]*workload // without TLCP, with TLCP
	for kind := range 2 {
		var members [2]*nodetest.ClusterPort
		var peers [2]*nodetest.FederationPort
		for i := range 2 {
			if members[i], err = nodetest.OpenClusterPort(f.Clusters[2*kind].Nodes[i], nil); err != nil {
				return err
			}
			defer members[i].Close()
			if peers[i], err = f.OpenPort(f.Clusters[2*kind+i].Nodes[0], nil); err != nil {
				return err
			}
			defer peers[i].Close()
		}
		cluster[kind] = newWorkload(1, 1, func(int) func() error { return func() error { return members[0].Handshake(members[1]) } })
		federation[kind] = newWorkload(1, 1, func(int) func() error { return func() error { return peers[0].Handshake(ctx, peers[1]) } })
	}
	if err := alternate(ctx, d, cluster[0], cluster[1], federation[0], federation[1]); err != nil {
		return err
	}
	micros := func(l *workload) float64 { return round(1e6/median(l.rates), 0) }
	r.Figures.ClusterTLS, r.Figures.ClusterTLCP, r.Ratios.Cluster = micros(cluster[0]), micros(cluster[1]), cluster[0].over(cluster[1])
	r.Figures.Noise, r.Figures.TLCPNoise, r.Ratios.Federation = micros(federation[0]), micros(federation[1]), federation[0].over(federation[1])
	return nil
}

// events measures catch-ups in turns. both are the federations without TLCP and with it.
func (r *TLCPReport) events(ctx context.Context, o TLCPOptions, both ...*nodetest.Federation) error {
	var writers [2]writer
	var measured [2]workload
	for turn := range o.Rounds {
		for i := range both {
			kind, c := (turn+i)%2, CatchUp{Events: o.Events / smallBatch * smallBatch}
			if err := c.catchUp(ctx, both[kind], &writers[kind], smallBatch); err != nil {
				return err
			}
			measured[kind].rates = append(measured[kind].rates, c.Bulk)
		}
		o.Progress(fmt.Sprintf("catch-up %d: %.0f events per second without TLCP, %.0f with", turn+1, measured[0].rates[turn], measured[1].rates[turn]))
	}
	r.Figures.Events, r.Figures.TLCPEvents, r.Ratios.Events = measured[0].rate(), measured[1].rate(), measured[1].over(&measured[0])
	return nil
}

// Print writes the report as a table.
func (r *TLCPReport) Print(w io.Writer) {
	const row = "%-40s %10.0f %10.0f %6.2f  %s\n"
	fmt.Fprintf(w, "%-40s %10s %10s %6s  %s\n", "", "without", "with TLCP", "×", "target")
	fmt.Fprintf(w, row, "handshake in a cluster, µs", r.Figures.ClusterTLS, r.Figures.ClusterTLCP, r.Ratios.Cluster, "≤ 1.0")
	fmt.Fprintf(w, row, "handshake between provinces, µs", r.Figures.Noise, r.Figures.TLCPNoise, r.Ratios.Federation, "≤ 1.8")
	fmt.Fprintf(w, row, "events per second in a catch-up", r.Figures.Events, r.Figures.TLCPEvents, r.Ratios.Events, "≥ 0.95")
}
