package federation

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// metrics are the federation's counters. Labels are bounded: provinces come from the national list
// and codes from package trust.
type metrics struct {
	heads        *prometheus.CounterVec
	refusals     *prometheus.CounterVec
	pushes       *prometheus.CounterVec
	exchanges    *prometheus.CounterVec
	rejections   *prometheus.CounterVec
	fetchedBytes *prometheus.CounterVec
}

func newMetrics(registerer prometheus.Registerer) *metrics {
	newCounter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return promauto.With(registerer).NewCounterVec(prometheus.CounterOpts{
			Namespace: "hutong",
			Subsystem: "federation",
			Name:      name,
			Help:      help,
		}, labels)
	}

	return &metrics{
		heads: newCounter("heads_total", "Heads received, by province and outcome.", "province", "outcome"),
		refusals: newCounter(
			"refusals_total",
			"Failed checks, by the province of the data and the reason code.",
			"province",
			"code",
		),
		pushes: newCounter(
			"pushes_total",
			"Heads pushed, by receiving province and its response.",
			"province",
			"answer",
		),
		exchanges:    newCounter("exchanges_total", "Exchanges started by this node, by outcome.", "outcome"),
		rejections:   newCounter("rejected_total", "Rejected connections and streams, by reason.", "reason"),
		fetchedBytes: newCounter("fetched_bytes_total", "Bytes fetched from peers, by kind.", "kind"),
	}
}

func (m *metrics) countRejection(reason string) { m.rejections.WithLabelValues(reason).Inc() }

var (
	clockOffsetDesc = prometheus.NewDesc("hutong_clock_offset_seconds",
		"How far the peer's clock is ahead of this node's.", []string{"peer"}, nil)
	headLagDesc = prometheus.NewDesc("hutong_federation_head_lag",
		"Number of heads between the accepted head and the highest validly signed head seen.",
		[]string{"province"}, nil)
	logLagDesc = prometheus.NewDesc("hutong_federation_log_lag",
		"Leaves between the accepted log and the log of the highest head seen.", []string{"province"}, nil)
	unconfirmedLeavesDesc = prometheus.NewDesc("hutong_federation_unconfirmed_leaves",
		"Local leaves that the province has not confirmed. Reported only by the leader.", []string{"province"}, nil)
	catchUpStoredDesc = prometheus.NewDesc("hutong_federation_catchup_have_leaves",
		"Accepted and staged leaves of the log being fetched.", []string{"province"}, nil)
	catchUpTotalDesc = prometheus.NewDesc("hutong_federation_catchup_of_leaves",
		"Leaves pinned by the head that is being accepted.", []string{"province"}, nil)
)

// A statusCollector exports the status and the clock offsets. Its labels are admitted peers and
// provinces of the national list.
type statusCollector struct{ node *Node }

func (statusCollector) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{
		clockOffsetDesc,
		headLagDesc,
		logLagDesc,
		unconfirmedLeavesDesc,
		catchUpStoredDesc,
		catchUpTotalDesc,
	} {
		out <- desc
	}
}

func (c statusCollector) Collect(out chan<- prometheus.Metric) {
	for _, o := range c.node.PeerClockOffsets() {
		out <- prometheus.MustNewConstMetric(
			clockOffsetDesc,
			prometheus.GaugeValue,
			o.Offset.Seconds(),
			o.Peer.String(),
		)
	}

	for province, leafCount := range c.node.unconfirmedLeafCounts() {
		out <- prometheus.MustNewConstMetric(
			unconfirmedLeavesDesc,
			prometheus.GaugeValue,
			float64(leafCount),
			string(province),
		)
	}

	for _, s := range c.node.Status() {
		gauges := map[*prometheus.Desc]uint64{headLagDesc: s.HeadLag, logLagDesc: s.LogLag}
		if s.CatchUp != nil {
			gauges[catchUpStoredDesc] = s.CatchUp.StoredLeaves
			gauges[catchUpTotalDesc] = s.CatchUp.TotalLeaves
		}

		for desc, value := range gauges {
			out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value), string(s.Province))
		}
	}
}
