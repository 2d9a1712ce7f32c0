package node

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/release"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/operate"
)

// publicationLimit is the longest time that hutong_publication_seconds records.
const publicationLimit = time.Minute

// operations implements operate.Operations.
type operations struct {
	node         *Node
	history      *operate.History
	journal      *operate.Journal
	tickets      operate.Tickets
	publications prometheus.Histogram
	doubts       *doubtWatch
}

func (s *startup) operationsFeature() feature.Feature {
	o := &s.cluster.operations
	return feature.Feature{
		Step: "setting up the reports", Open: opening(s.openOperations),
		Calls: []feature.Call{feature.Serve(callVitals, o.serveReport), feature.Serve(callTicket, o.serveTicket)},
		Run: func(ctx context.Context) error {
			return feature.Together(ctx, o.history.Run, o.timePublications, o.doubts.run)
		},
	}
}

func (s *startup) openOperations() error {
	o, f := &s.cluster.operations, promauto.With(s.metrics)
	o.node, o.history = s.Node, operate.NewHistory(s.metrics, s.clock)
	o.journal = operate.OpenJournal(filepath.Join(s.cfg.DataDir, "last-backup.json"), s.registry.WriteBackup, s.now, s.log)
	o.doubts = newDoubtWatch(s.registry.Source, f, s.log)
	o.publications = f.NewHistogram(prometheus.HistogramOpts{
		Name: "hutong_publication_seconds", Help: "Time from applying a status change until another province confirmed it.",
		Buckets: prometheus.ExponentialBuckets(0.025, 2, 13),
	})
	f.NewGaugeFunc(prometheus.GaugeOpts{Name: "hutong_disk_size_bytes", Help: "Size of the disk of the data directory."},
		func() float64 { return float64(o.diskSize()) })
	f.NewGaugeFunc(prometheus.GaugeOpts{Name: "hutong_backup_due_timestamp_seconds", Help: "Two days after this node's last backup."},
		func() float64 { return float64(o.journal.State().Last.Add(operate.BackupInterval)) })
	return nil
}

func (o *operations) diskSize() uint64 {
	usage, _ := store.Disk.GetDiskUsage(o.node.cfg.DataDir) // zero means unknown
	return usage.TotalBytes
}

// Reports asks all members at once.
func (o *operations) Reports(ctx context.Context) operate.Reports {
	all := operate.Reports{Now: o.node.now(), Nodes: []operate.Report{o.report()}, Missing: []string{}}
	ids := o.node.cluster.Others()
	reports, errs := make([][]byte, len(ids)), make([]error, len(ids))
	var group sync.WaitGroup
	for i, id := range ids {
		group.Go(func() { reports[i], errs[i] = feature.Ask[[]byte](ctx, o.node.cluster.Members, id, callVitals, true) })
	}
	group.Wait()
	for i, id := range ids {
		var r operate.Report
		if errs[i] == nil && json.Unmarshal(reports[i], &r) == nil {
			all.Nodes = append(all.Nodes, r)
		} else {
			all.Missing = append(all.Missing, id)
		}
	}
	return all
}

// serveReport responds in JSON, so that nodes of different versions can read each other's reports.
func (o *operations) serveReport(context.Context, bool) ([]byte, error) {
	return json.Marshal(o.report())
}

func (o *operations) report() operate.Report {
	r := operate.Report{ID: o.node.cfg.Node, Version: release.Version, DiskSize: o.diskSize(), Backup: o.journal.State(), Samples: o.history.Samples()}
	now := o.node.now()
	for _, d := range o.node.deadlines() {
		r.Deadlines = append(r.Deadlines, api.DeadlineState{
			What: string(d.Kind), Province: d.Province, Until: d.Until, Due: d.Due(now), Detail: d.Text(now),
		})
	}
	return r
}

// IssueTicket returns a ticket that names this node.
func (o *operations) IssueTicket() string {
	return o.tickets.Issue(o.node.now()) + "." + o.node.cfg.Node
}

// RedeemTicket asks the member that issued the ticket. It returns false if that member does not respond.
func (o *operations) RedeemTicket(ctx context.Context, ticket string) bool {
	secret, issuer, _ := strings.Cut(ticket, ".")
	if len(secret) > 64 || !slices.Contains(o.node.cluster.Others(), issuer) {
		return issuer == o.node.cfg.Node && o.tickets.Redeem(secret, o.node.now())
	}
	valid, err := feature.Ask[bool](ctx, o.node.cluster.Members, issuer, callTicket, secret)
	return err == nil && valid
}

func (o *operations) serveTicket(_ context.Context, secret string) (bool, error) {
	return o.tickets.Redeem(secret, o.node.now()), nil
}

// timePublications measures, on the leader and for one change at a time, how soon another province confirms the own log.
func (o *operations) timePublications(ctx context.Context) error {
	n, registry := o.node, registryAdapter{o.node.registry}
	logSize := func() uint64 {
		if p := registry.View().Provinces[n.cfg.Code()]; p != nil {
			return p.Log.Size
		}
		return 0
	}
	leads := func() bool { _, _, self := n.registry.Leader(); return self }
	for {
		changed := registry.Changed()
		before := logSize()
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
		if size := logSize(); size > before && leads() {
			start := time.Now()
			wait, cancel := context.WithTimeout(ctx, publicationLimit)
			if n.federation.AwaitPublished(wait, size) == nil || wait.Err() != nil && leads() {
				o.publications.Observe(time.Since(start).Seconds())
			}
			cancel()
		}
	}
}
