package operate

import (
	"context"
	"encoding/json"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/base/release"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
)

// LastBackupFileName is the file in the data directory that records the last backup.
const LastBackupFileName = "last-backup.json"

// The calls between the nodes.
const (
	callNodeReport   = "node-report"
	callRedeemTicket = "backup-ticket"
	callBackupSent   = "backup-sent"
)

// backupAnnounceTimeout bounds how long a member that does not respond delays the end of a backup.
const backupAnnounceTimeout = 2 * time.Second

// maxPublicationWait is the longest time that hutong_publication_seconds records.
const maxPublicationWait = time.Minute

// A PublicationWaiter learns how much of the local province's log the other provinces hold.
type PublicationWaiter interface {
	// AwaitPublished returns nil once another province has confirmed a head that pins size leaves.
	AwaitPublished(ctx context.Context, size uint64) error
}

// ReporterConfig holds the dependencies of a Reporter.
type ReporterConfig struct {
	Federation   PublicationWaiter
	UsageRecords UsageRecords             // nil if usage records are disabled
	Deadlines    func() []expiry.Deadline // every deadline that the node depends on
}

// A Reporter keeps what only this node knows: its backups, its recent metrics, its checks per day
// and the statuses in doubt. It implements ClusterReporter and BackupProvider. The zero value is
// ready for Feature.
type Reporter struct {
	cfg                 ReporterConfig
	host                *feature.Host
	history             *metricsHistory
	checkHistory        *checkHistory
	backupWriter        *backupWriter
	backupFailing       *prometheus.GaugeVec
	tickets             ticketStore
	publicationDuration prometheus.Histogram
	doubtMonitor        *doubtMonitor
}

// Feature opens and runs r, and answers the Reporters of the other nodes.
func (r *Reporter) Feature(cfg ReporterConfig) feature.Feature {
	r.cfg = cfg
	return feature.Feature{
		Step: "setting up the reports",
		Open: r.open,
		Routes: func(s *route.Shared) []route.Route {
			if r.checkHistory != nil { // nil if the routes are only being described
				r.checkHistory.SetMetrics(s.Metrics)
			}

			return nil
		},
		Calls: []feature.CallHandler{
			feature.NewCallHandler(callNodeReport, r.handleReport),
			feature.NewCallHandler(callRedeemTicket, r.handleRedeemTicket),
			feature.NewCallHandler(callBackupSent, r.handleBackupSent),
		},
		Run: func(ctx context.Context) error {
			return feature.RunAll(
				ctx,
				r.history.Run,
				r.checkHistory.Run,
				r.measurePublications,
				r.doubtMonitor.run,
				r.saveDailyBackups,
			)
		},
		Close: func() error {
			r.checkHistory.Save()
			return nil
		},
	}
}

func (r *Reporter) open(host *feature.Host) error {
	factory := promauto.With(host.Metrics)
	r.host = host
	r.history = newMetricsHistory(host.Metrics, host.Clock)
	r.checkHistory = openCheckHistory(filepath.Join(host.Config.DataDir, CheckCountsFileName), host.Clock, host.Log)
	r.backupWriter = newBackupWriter(
		filepath.Join(host.Config.DataDir, LastBackupFileName),
		func(w io.Writer) (backup.Label, error) { return r.writeRegistryBackup(context.Background(), w) },
		host.Now,
		host.Log,
	)
	r.backupFailing = factory.NewGaugeVec(backupFailingOpts, []string{"reason"})
	r.resetBackupFailing()
	r.doubtMonitor = newDoubtMonitor(host.RegistryReader, factory, host.Log)
	r.publicationDuration = factory.NewHistogram(prometheus.HistogramOpts{
		Name:    "hutong_publication_seconds",
		Help:    "Time from applying a status change until another province confirmed it.",
		Buckets: prometheus.ExponentialBuckets(0.025, 2, 13),
	})
	factory.NewGaugeFunc(
		prometheus.GaugeOpts{Name: "hutong_disk_size_bytes", Help: "Size of the disk that holds the data directory."},
		func() float64 { return float64(r.diskSize()) },
	)
	factory.NewGaugeFunc(
		prometheus.GaugeOpts{
			Name: "hutong_backup_due_timestamp_seconds",
			Help: "When the next backup is due: two days after the cluster's last backup that this node knows of.",
		},
		func() float64 { return float64(r.backupWriter.State().Last.Add(backupInterval)) },
	)
	return nil
}

func (r *Reporter) diskSize() uint64 {
	usage, _ := store.DiskFS.GetDiskUsage(r.host.Config.DataDir) // zero means unknown
	return usage.TotalBytes
}

// WriteBackup writes a backup to w and, if it is complete, records it on all members. Calls must
// not overlap.
func (r *Reporter) WriteBackup(w io.Writer) (backup.Label, error) {
	label, err := r.backupWriter.WriteBackup(w)
	if err != nil {
		return label, err
	}

	ctx, cancel := context.WithTimeout(context.Background(), backupAnnounceTimeout)
	defer cancel()

	// A member that misses this call learns of the next backup.
	feature.CallAllMembers(
		ctx,
		r.host.Members,
		callBackupSent,
		r.backupWriter.State().Bytes,
		func(string, bool, error) {},
	)
	return label, nil
}

func (r *Reporter) handleBackupSent(_ context.Context, size int64) (bool, error) {
	r.backupWriter.recordBackup(size)
	return true, nil
}

func (r *Reporter) writeRegistryBackup(ctx context.Context, w io.Writer) (backup.Label, error) {
	if r.cfg.UsageRecords == nil {
		return r.host.Registry.WriteBackup(w, nil)
	}

	return r.host.Registry.WriteBackup(w, r.cfg.UsageRecords.Backup(ctx))
}

// DoubtWarnings returns one line for each province with a status in doubt.
func (r *Reporter) DoubtWarnings() []string { return r.doubtMonitor.warnings() }

// Reports asks all members at once. This node's report comes first, and the others follow in the
// order of the members.
func (r *Reporter) Reports(ctx context.Context) Reports {
	local := r.localReport()
	reports := Reports{Now: r.host.Now(), Nodes: []Report{local.Report}, Missing: []string{}}
	checkCounts := []dailyCounts{local.CheckCounts}
	memberIDs := r.host.Members.OtherMembers()
	responses := map[string][]byte{}
	feature.CallAllMembers(ctx, r.host.Members, callNodeReport, true, func(id string, response []byte, err error) {
		if err == nil {
			responses[id] = response
		}
	})

	for _, id := range memberIDs {
		var report memberReport
		if err := json.Unmarshal(responses[id], &report); err != nil {
			reports.Missing = append(reports.Missing, id)
			continue
		}

		reports.Nodes = append(reports.Nodes, report.Report)
		checkCounts = append(checkCounts, report.CheckCounts)
	}

	reports.Checks = summarizeChecks(checkCounts, r.host.Clock())
	return reports
}

// A memberReport is the response to callNodeReport.
type memberReport struct {
	Report
	CheckCounts dailyCounts `json:"checkCounts"`
}

// handleReport responds in JSON, so that nodes of different versions can read each other's reports.
func (r *Reporter) handleReport(context.Context, bool) ([]byte, error) {
	return json.Marshal(r.localReport())
}

func (r *Reporter) localReport() memberReport {
	checkCounts := r.checkHistory.Counts()
	report := Report{
		ID:            r.host.Config.Node,
		Version:       release.Version,
		DiskSize:      r.diskSize(),
		Backup:        r.backupWriter.State(),
		Samples:       r.history.Samples(),
		CountingSince: checkCounts.Since,
	}
	if deadlines := r.cfg.Deadlines(); len(deadlines) > 0 {
		report.Deadlines = deadlineStates(deadlines, r.host.Now())
	}

	return memberReport{Report: report, CheckCounts: checkCounts}
}

// IssueBackupTicket returns a ticket that names this node. The ticket becomes invalid once
// checkAccess fails.
func (r *Reporter) IssueBackupTicket(checkAccess func() error) string {
	return r.tickets.Issue(r.host.Now(), checkAccess) + "." + r.host.Config.Node
}

// RedeemBackupTicket asks the member that issued the ticket. It returns false if that member does
// not respond.
func (r *Reporter) RedeemBackupTicket(ctx context.Context, ticket string) bool {
	secret, issuingNodeID, _ := strings.Cut(ticket, ".")
	if len(secret) > 64 || !slices.Contains(r.host.Members.OtherMembers(), issuingNodeID) {
		return issuingNodeID == r.host.Config.Node && r.tickets.Redeem(secret, r.host.Now())
	}

	valid, err := feature.CallMember[bool](ctx, r.host.Members, issuingNodeID, callRedeemTicket, secret)
	return err == nil && valid
}

func (r *Reporter) handleRedeemTicket(_ context.Context, secret string) (bool, error) {
	return r.tickets.Redeem(secret, r.host.Now()), nil
}

// measurePublications measures, on the leader and for one change at a time, how soon another
// province confirms the local province's log.
func (r *Reporter) measurePublications(ctx context.Context) error {
	registry := r.host.PublishedRegistry
	logSize := func() uint64 {
		if p := registry.View().Provinces[r.host.Config.ProvinceCode()]; p != nil {
			return p.Log.Size
		}

		return 0
	}

	for {
		changedCh := registry.Changed()
		prevSize := logSize()
		select {
		case <-ctx.Done():
			return nil
		case <-changedCh:
		}

		if size := logSize(); size > prevSize && registry.IsLeader() {
			start := time.Now()
			waitCtx, cancel := context.WithTimeout(ctx, maxPublicationWait)
			if r.cfg.Federation.AwaitPublished(waitCtx, size) == nil || (waitCtx.Err() != nil && registry.IsLeader()) {
				r.publicationDuration.Observe(time.Since(start).Seconds())
			}

			cancel()
		}
	}
}
