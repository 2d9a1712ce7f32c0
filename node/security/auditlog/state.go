package auditlog

import "github.com/prometheus/client_golang/prometheus"

// State describes a running Log.
type State struct {
	// LastDurableLine is the number of the last line that is durable.
	LastDurableLine uint64
	// Unwritable is true if the last write failed.
	Unwritable bool
	// Unsigned is true if the last attempt to sign failed.
	Unsigned bool
	// CheckpointStale is true if the checkpoint file is out of date because writing it failed.
	CheckpointStale bool
	// Tampered is true if Open found tampering in the last segments, or if the open segment was
	// deleted, replaced or resized.
	Tampered bool
	// LowSpace is true if the free disk space is less than twice Config.MinFreeBytes.
	LowSpace bool

	OmittedAnonymous, OmittedAuthenticated uint64 // entries that were only counted
}

// State returns the current state.
func (l *Log) State() State {
	l.mu.Lock()
	defer l.mu.Unlock()

	s := l.state
	s.LowSpace = l.freeBytes < 2*l.cfg.MinFreeBytes
	return s
}

type problem struct {
	present       bool
	kind, warning string
}

func (s State) problems() []problem {
	return []problem{
		{s.Unwritable, "unwritable", "the audit log cannot be written; this node refuses changes"},
		{s.Unsigned, "unsigned", "the audit log cannot be signed; it continues unsigned"},
		{s.CheckpointStale, "unwitnessed", "the checkpoint of the audit log cannot be saved"},
		{s.Tampered, "tampered", "the audit log was tampered with"},
		{s.LowSpace, "low-space", "the audit log's disk is nearly full; some lookups are counted but not recorded"},
	}
}

// Warnings describes the current problems for an operator.
func (l *Log) Warnings() (warnings []string) {
	for _, p := range l.State().problems() {
		if p.present {
			warnings = append(warnings, p.warning)
		}
	}

	return warnings
}

var (
	lineMetric = prometheus.NewDesc("hutong_auditlog_line", "Number of the last durable line of the audit log.",
		nil, nil)
	problemMetric = prometheus.NewDesc("hutong_auditlog_problem", "1 while the audit log has this kind of problem.",
		[]string{"kind"}, nil)
	omittedMetric = prometheus.NewDesc("hutong_auditlog_omitted_total",
		"Entries that the audit log counted but did not record.", []string{"client"}, nil)
)

// Describe implements prometheus.Collector.
func (l *Log) Describe(out chan<- *prometheus.Desc) { prometheus.DescribeByCollect(l, out) }

// Collect implements prometheus.Collector.
func (l *Log) Collect(out chan<- prometheus.Metric) {
	s := l.State()
	out <- prometheus.MustNewConstMetric(lineMetric, prometheus.GaugeValue, float64(s.LastDurableLine))
	out <- prometheus.MustNewConstMetric(omittedMetric, prometheus.CounterValue, float64(s.OmittedAnonymous),
		"anonymous")
	out <- prometheus.MustNewConstMetric(omittedMetric, prometheus.CounterValue, float64(s.OmittedAuthenticated),
		"named")
	for _, p := range s.problems() {
		var value float64
		if p.present {
			value = 1
		}

		out <- prometheus.MustNewConstMetric(problemMetric, prometheus.GaugeValue, value, p.kind)
	}
}
