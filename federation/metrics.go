package federation

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// metrics are the federation's own figures. Labels are bounded: a province is one of the national list or the own one,
// a code one of trust's.
type metrics struct {
	heads     *prometheus.CounterVec // by province that the head is of, and outcome
	refusals  *prometheus.CounterVec // by province that the refused thing is of, and code
	pushes    *prometheus.CounterVec // by receiving province, and answer
	exchanges *prometheus.CounterVec // exchanges by outcome
	rejected  *prometheus.CounterVec // streams and connections turned away, by reason
	fetched   *prometheus.CounterVec // bytes fetched by kind
}

func newMetrics(registerer prometheus.Registerer) *metrics {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return promauto.With(registerer).NewCounterVec(prometheus.CounterOpts{
			Namespace: "hutong", Subsystem: "federation", Name: name, Help: help,
		}, labels)
	}
	return &metrics{
		heads:     counter("heads_total", "Heads received, by province and what became of them.", "province", "outcome"),
		refusals:  counter("refusals_total", "Checks that failed, by the province whose data it was and the reason code.", "province", "code"),
		pushes:    counter("pushes_total", "Heads pushed, by receiving province and its answer.", "province", "answer"),
		exchanges: counter("exchanges_total", "Exchanges begun by this node, by outcome.", "outcome"),
		rejected:  counter("turned_away_total", "Connections and streams of peers turned away, by reason.", "reason"),
		fetched:   counter("fetched_bytes_total", "Bytes fetched from peers, by kind.", "kind"),
	}
}

func (m *metrics) reject(reason string) { m.rejected.WithLabelValues(reason).Inc() }

var (
	clockDesc       = prometheus.NewDesc("hutong_clock_offset_seconds", "How far ahead of this node's clock the peer's is.", []string{"peer"}, nil)
	headLagDesc     = prometheus.NewDesc("hutong_federation_head_lag", "Heads by which the one held is behind the highest validly signed one that this node has seen.", []string{"province"}, nil)
	logLagDesc      = prometheus.NewDesc("hutong_federation_log_lag", "Leaves by which the status log held is behind the one that the highest head seen pins.", []string{"province"}, nil)
	catchUpHaveDesc = prometheus.NewDesc("hutong_federation_catchup_have_leaves", "Leaves of the log being fetched that the registry holds, counted or staged.", []string{"province"}, nil)
	catchUpOfDesc   = prometheus.NewDesc("hutong_federation_catchup_of_leaves", "Leaves that the head being adopted pins.", []string{"province"}, nil)
)

// A collector exports the status and the clock offsets. Its labels are admitted peers and provinces of the national list.
type collector struct{ node *Node }

func (collector) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{clockDesc, headLagDesc, logLagDesc, catchUpHaveDesc, catchUpOfDesc} {
		out <- desc
	}
}

func (c collector) Collect(out chan<- prometheus.Metric) {
	for _, o := range c.node.Clocks() {
		out <- prometheus.MustNewConstMetric(clockDesc, prometheus.GaugeValue, o.Offset.Seconds(), o.Peer.String())
	}
	for _, s := range c.node.Status() {
		gauges := map[*prometheus.Desc]uint64{headLagDesc: s.Lag, logLagDesc: s.LogLag}
		if s.CatchUp != nil {
			gauges[catchUpHaveDesc], gauges[catchUpOfDesc] = s.CatchUp.Have, s.CatchUp.Of
		}
		for desc, value := range gauges {
			out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value), string(s.Province))
		}
	}
}
