package subjectkeys

import "github.com/prometheus/client_golang/prometheus"

// Collector returns the metric for MissingCount. Without its key, a credential that has only an
// identifier cannot be judged.
func (c *Cache) Collector() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "hutong",
		Name:      "subject_keys_missing",
		Help:      "Subject keys that trust lists name and this node does not hold.",
	}, func() float64 { return float64(c.MissingCount()) })
}
