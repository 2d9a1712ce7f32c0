package consensus

import (
	"cmp"
	"os"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/consensus/internal/backlog"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// metricDefinitions lists the metrics of the registry; docs/reference/metrics.md describes them.
// Names that end in _total are counters.
var metricDefinitions = []struct{ name, labels, help string }{
	{"raft_leader", "", "1 while this node leads its cluster."},
	{"raft_term", "", "Current Raft term."},
	{"raft_last_index", "", "The last entry in this node's Raft log."},
	{"raft_commit_index", "", "The last entry that this node knows to be committed."},
	{"raft_applied_index", "", "The last entry that this node has applied."},
	{"raft_last_contact_seconds", "", "Time since the last contact with the leader; 0 on the leader."},
	{"raft_snapshot_age_seconds", "", "Time since a snapshot made the state durable."},
	{"snapshot_received_bytes", "", "Bytes received of the incoming snapshot; 0 if there is none."},
	{"snapshot_expected_bytes", "", "Size of the incoming snapshot; 0 if there is none."},
	{"snapshots_installed_total", "", "Snapshots that have replaced this node's state since startup."},
	{"raft_log_file_bytes", "", "Size of the Raft log file, which never shrinks by itself."},
	{"raft_log_free_bytes", "", "Free bytes in the Raft log file."},
	{"cluster_healthy", "", "On the leader: 1 while all nodes of the cluster are healthy."},
	{
		"cluster_failure_tolerance",
		"",
		"On the leader: number of healthy voters that can fail without losing the majority.",
	},
	{"cluster_node_healthy", "node", "On the leader: 1 while the node is healthy."},
	{"cluster_split", "", "1 while the nodes of the cluster disagree and no majority of them agrees."},
	{"writes_in_flight", "", "Writes that are waiting for Raft on this node."},
	{"backlog_bytes", "", "Accepted status changes that the other provinces have not confirmed."},
	{"backlog_limit_bytes", "", "Backlog size at which new writes must wait; 0 if there are no other provinces."},
	{"backlog_age_seconds", "", "Age of the oldest write in the backlog."},
	{"backlog_drain_seconds", "", "Estimated time until the backlog and the waiting writes are confirmed."},
	{"backlog_waiting_writes", "", "Writes that are waiting for admission to the status log."},
	{"backlog_refused_total", "", "Writes that were rejected as busy because of the backlog."},
	{"state_disk_bytes", "", "Size of the state's database."},
	{"state_l0_files", "", "Files in the state's database that have been flushed but not yet compacted."},
	{"state_compaction_debt_bytes", "", "Bytes that compactions still have to rewrite."},
	{"state_background_errors_total", "", "Failed flushes and compactions of the state."},
	{"state_slow_disk_total", "", "Operations on the state's files that took more than five seconds."},
	{
		"state_write_stalls_total",
		"",
		"Number of times that writes to the state had to wait for flushes or compactions.",
	},
	{"state_write_stalled", "", "1 while writes to the state are stalled."},
	{"disk_canary_seconds", "", "Duration of the latest synced test write, which may still be in progress."},
	{"disk_free_bytes", "", "Free space on the disk of the data directory."},
	{"disk_reserve_bytes", "", "Bytes held in reserve in case the disk fills up."},
	{"audit_signatures_total", "", "Stored signatures that have been verified again since startup."},
	{"audit_passes_total", "", "Audit passes completed since startup."},
	{"national_forks", "", "Stored proofs that the national list has forked."},
	{"national_contested", "", "1 while the keys that signed a fork can still sign national lists."},
	{"province_admitted", "province", "1 unless the national list suspends or withdraws the province."},
	{
		"national_list_lag",
		"province",
		"Number of national lists by which an admitted province's head lags behind the list in force here.",
	},
	{
		"suspended_timestamp_seconds",
		"status reason",
		"Time at which the local province was suspended or withdrawn; absent while it is admitted.",
	},
	{"head_age_seconds", "province", "Age of the province's head."},
	{"head_sequence", "province", "Sequence number of the province's head within its epoch."},
	{"list_number", "province", "Number of the province's trust list."},
	{"anchors", "province", "Accepted anchors of the province's trust list."},
	{
		"anchors_refused",
		"province",
		"Anchors of the local province that are rejected or chain to a revoked CA, and have not been withdrawn.",
	},
	{"anchors_differing", "province", "Anchors that this release evaluates differently from the stored findings."},
	{"log_size", "province", "Leaves of the province's status log."},
	{"log_diverged", "province", "1 while the local log differs from the one that the national list names."},
	{"list_shrunk", "province", "1 while the trust list is missing entries that an earlier list had."},
	{"log_ignored_leaves", "province", "Leaves of the province's status log that have no effect."},
	{"authorities_heartbeat_overdue", "province", "Authorities of the province whose heartbeat is overdue."},
	{
		"authority_heartbeat_overdue",
		"authority",
		"1 while the heartbeat of an authority of the local province is overdue.",
	},
	{
		"heartbeats_omitted",
		"province",
		"Authorities of the local province that are on time, but that its heads report as overdue for lack of space.",
	},
	{"equivocation", "province", "1 while the province has contradicted itself in its epoch."},
}

type collector struct {
	registry *Registry
	descs    map[string]*prometheus.Desc
}

// newCollector returns the metrics of r, which are sampled at each scrape.
func newCollector(r *Registry) collector {
	c := collector{r, map[string]*prometheus.Desc{}}
	for _, m := range metricDefinitions {
		c.descs[m.name] = prometheus.NewDesc("hutong_"+m.name, m.help, strings.Fields(m.labels), nil)
	}

	return c
}

// Describe implements prometheus.Collector.
func (c collector) Describe(descCh chan<- *prometheus.Desc) {
	for _, d := range c.descs {
		descCh <- d
	}
}

type emitFunc func(name string, value float64, labels ...string)

// Collect implements prometheus.Collector.
func (c collector) Collect(metricCh chan<- prometheus.Metric) {
	emit := func(name string, value float64, labels ...string) {
		kind := prometheus.GaugeValue
		if strings.HasSuffix(name, "_total") {
			kind = prometheus.CounterValue
		}

		metricCh <- prometheus.MustNewConstMetric(c.descs[name], kind, value, labels...)
	}

	w := c.registry.healthWatcher
	w.collectRaft(emit)
	w.collectDisk(emit)
	collectBacklog(emit, c.registry.backlogLimiter.Status())
	view := w.replica.StateSource().View()
	emit("national_forks", float64(len(view.Forks)))
	emit("national_contested", boolToFloat(view.IsContested))
	for _, p := range view.Provinces {
		collectProvince(emit, view.National, p, w.cfg.Clock())
		collectHeartbeats(emit, view, p)
		collectAdmissionStatus(emit, view, p)
	}

	if s := c.registry.cluster.AutopilotState(); s != nil {
		emit("cluster_healthy", boolToFloat(s.Healthy))
		emit("cluster_failure_tolerance", float64(s.FailureTolerance))
		for id, server := range s.Servers {
			emit("cluster_node_healthy", boolToFloat(server.Health.Healthy), string(id))
		}
	}
}

func collectAdmissionStatus(emit emitFunc, view *registry.View, province *registry.Province) {
	entry := province.Entry
	if entry == nil {
		return
	}

	emit("province_admitted", boolToFloat(entry.Status == national.Admitted), string(province.Code))
	headNationalSequence, _ := view.CompareNationalList(province)
	if headNationalSequence > 0 && entry.Status == national.Admitted {
		lag := view.National.Sequence - min(headNationalSequence, view.National.Sequence)
		emit("national_list_lag", float64(lag), string(province.Code))
	}

	if province.Code == view.LocalProvince && entry.Status != national.Admitted {
		emit("suspended_timestamp_seconds", float64(entry.Since), string(entry.Status), entry.Reason)
	}
}

func collectHeartbeats(emit emitFunc, view *registry.View, province *registry.Province) {
	if province.List == nil {
		return
	}

	emit("authorities_heartbeat_overdue", float64(len(view.OverdueHeartbeats(province))), string(province.Code))
	if province.Code != view.LocalProvince {
		return
	}

	intervals := province.List.HeartbeatIntervals
	for _, interval := range intervals {
		isOverdue := view.HeartbeatState(province, interval.Authority).Overdue
		emit("authority_heartbeat_overdue", boolToFloat(isOverdue), interval.Authority)
	}

	_, omittedCount := registry.HeartbeatRunsAt(view.LatestCommandTime, intervals, province.LocalHeartbeats)
	emit("heartbeats_omitted", float64(omittedCount), string(province.Code))
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}

	return 0
}

func (w *healthWatcher) collectRaft(emit emitFunc) {
	rep := w.replica
	emit("raft_leader", boolToFloat(rep.IsLeader()))
	emit("raft_term", float64(rep.Raft().CurrentTerm()))
	emit("raft_last_index", float64(rep.Raft().LastIndex()))
	emit("raft_commit_index", float64(rep.Raft().CommitIndex()))
	emit("raft_applied_index", float64(w.replica.StateSource().View().AppliedIndex))
	lastContact := rep.Raft().LastContact()
	if rep.IsLeader() {
		emit("raft_last_contact_seconds", 0)
	} else if !lastContact.IsZero() {
		emit("raft_last_contact_seconds", time.Since(lastContact).Seconds())
	}

	installCount, syncedAt := w.replica.Snapshots().Stats()
	if syncedAt != nil {
		emit("raft_snapshot_age_seconds", w.cfg.Clock().Sub(*syncedAt).Seconds())
	}

	incoming := cmp.Or(w.replica.Snapshots().Progress(), &replica.SnapshotProgress{})
	emit("snapshot_received_bytes", float64(incoming.ReceivedBytes))
	emit("snapshot_expected_bytes", float64(incoming.ExpectedBytes))
	emit("snapshots_installed_total", float64(installCount))
	emit("writes_in_flight", float64(rep.WritesInFlight()))
	emit("cluster_split", boolToFloat(w.replica.DivergenceDetector().SplitReason() != ""))
	if file := w.replica.Log().File(); file != nil {
		emit("raft_log_free_bytes", float64(file.FreeBytes()))
		if info, err := os.Stat(replica.LogPath(w.cfg.Dir)); err == nil {
			emit("raft_log_file_bytes", float64(info.Size()))
		}
	}
}

func (w *healthWatcher) collectDisk(emit emitFunc) {
	health := w.health()
	storeUsage := w.replica.Store().Usage()
	emit("state_disk_bytes", float64(storeUsage.DiskBytes))
	emit("state_l0_files", float64(storeUsage.L0Files))
	emit("state_compaction_debt_bytes", float64(storeUsage.CompactionDebt))
	emit("state_background_errors_total", float64(health.StoreProblems.BackgroundErrors))
	emit("state_slow_disk_total", float64(health.StoreProblems.SlowOperations))
	emit("state_write_stalls_total", float64(health.StoreProblems.WriteStalls))
	emit("state_write_stalled", boolToFloat(health.StoreProblems.Stalled))
	emit("disk_canary_seconds", health.CanaryLatency.Seconds())
	emit("disk_reserve_bytes", float64(health.ReservedBytes))
	emit("audit_signatures_total", float64(w.auditor.SignatureCount()))
	emit("audit_passes_total", float64(w.auditor.PassCount()))
	if w.cfg.FS == nil {
		if usage, err := store.DiskFS.GetDiskUsage(w.cfg.Dir); err == nil {
			emit("disk_free_bytes", float64(usage.AvailBytes))
		}
	}
}

func collectBacklog(emit emitFunc, s backlog.Status) {
	emit("backlog_bytes", float64(s.Bytes))
	emit("backlog_limit_bytes", float64(s.LimitBytes))
	emit("backlog_age_seconds", s.Age.Seconds())
	emit("backlog_drain_seconds", s.DrainTime.Seconds())
	emit("backlog_waiting_writes", float64(s.WaitingCount))
	emit("backlog_refused_total", float64(s.RefusedCount))
}

func collectProvince(emit emitFunc, nationalList *national.Document, province *registry.Province, now time.Time) {
	code := string(province.Code)
	if province.Head != nil {
		emit("head_age_seconds", max(0, now.Sub(province.Head.Issued.Std()).Seconds()), code)
		emit("head_sequence", float64(province.Head.Sequence), code)
	}

	if province.List != nil {
		emit("list_number", float64(province.List.Number), code)
		emit("anchors", float64(province.List.AcceptedCount), code)
		emit("anchors_differing", float64(len(province.List.DifferingAnchors())), code)
		if province.IsLocal { // only the province's own operator can fix its list
			emit("anchors_refused", float64(len(province.List.AnchorsToCorrect(nationalList, trust.TimeOf(now)))), code)
		}
	}

	emit("log_size", float64(province.Log.Size), code)
	emit("log_ignored_leaves", float64(len(province.IgnoredLeaves)), code)
	emit("equivocation", boolToFloat(province.Equivocation != nil), code)
	emit("log_diverged", boolToFloat(province.HasDiverged), code)
	emit("list_shrunk", boolToFloat(province.DroppedEntries != ""), code)
}
