package httpapi

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/trust/verdict"
)

// Verdicts counts the verdicts of a node by their result. It is a prometheus.Collector.
type Verdicts struct{ *prometheus.CounterVec }

// NewVerdicts returns counters that start at zero.
func NewVerdicts() Verdicts {
	v := Verdicts{prometheus.NewCounterVec(prometheus.CounterOpts{Name: "hutong_verdicts_total", Help: "Verdicts that this node reached, by result."}, []string{"result"})}
	for _, result := range []verdict.Result{verdict.Valid, verdict.Invalid, verdict.Indeterminate, verdict.NotRead} {
		v.WithLabelValues(string(result)) // export the series before the first verdict
	}
	return v
}

func (v Verdicts) count(result verdict.Result) {
	if v.CounterVec != nil {
		v.WithLabelValues(string(result)).Inc()
	}
}
