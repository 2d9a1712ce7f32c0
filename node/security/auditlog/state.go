package auditlog

import "github.com/prometheus/client_golang/prometheus"

// State describes a running Log.
type State struct {
	// the last durable one
	Line uint64
	// the last write failed
	Unwritable bool
	// the last signature failed
	Unsigned bool
	// the checkpoint file is out of date, because writing it failed
	Unwitnessed bool
	// Open found tampering in the last segments, or the open segment was deleted, replaced or resized
	Tampered bool
	// the disk has less than twice Config.MinFree
	LowSpace bool

	OmittedAnonymous, OmittedNamed uint64 // entries that were only counted
}

// State returns the current state.
func (l *Log) State() State {
	l.mu.Lock()
	defer l.mu.Unlock()

	s := l.state
	s.LowSpace = l.free < 2*l.cfg.MinFree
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
		{s.Unwitnessed, "unwitnessed", "the checkpoint of the audit log cannot be saved"},
		{s.Tampered, "tampered", "the audit log was tampered with"},
		{s.LowSpace, "low-space", "the disk of the audit log is nearly full; some look-ups are only counted"},
	}
}

// Warnings describes the current problems for an operator.
func (l *Log) Warnings() (warnings []string) {
	for _, t := range l.State().problems() {
		if t.present {
			warnings = append(warnings, t.warning)
		}
	}

	return warnings
}

var (
	lineMetric = prometheus.NewDesc(
		"hutong_auditlog_line",
		"Number of the last durable line of the audit log.",
		nil,
		nil,
	)
	problemMetric = prometheus.NewDesc(
		"hutong_auditlog_problem",
		"1 while the audit log has this kind of problem.",
		[]string{"kind"},
		nil,
	)
	omittedMetric = prometheus.NewDesc(
		"hutong_auditlog_omitted_total",
		"Entries that the audit log only counted.",
		[]string{"client"},
		nil,
	)
)

// Describe implements prometheus.Collector.
func (l *Log) Describe(out chan<- *prometheus.Desc) { prometheus.DescribeByCollect(l, out) }

// Collect implements prometheus.Collector.
func (l *Log) Collect(out chan<- prometheus.Metric) {
	s := l.State()
	out <- prometheus.MustNewConstMetric(lineMetric, prometheus.GaugeValue, float64(s.Line))
	out <- prometheus.MustNewConstMetric(
		omittedMetric,
		prometheus.CounterValue,
		float64(s.OmittedAnonymous),
		"anonymous",
	)
	out <- prometheus.MustNewConstMetric(omittedMetric, prometheus.CounterValue, float64(s.OmittedNamed), "named")
	for _, t := range s.problems() {
		var value float64
		if t.present {
			value = 1
		}

		out <- prometheus.MustNewConstMetric(problemMetric, prometheus.GaugeValue, value, t.kind)
	}
}
