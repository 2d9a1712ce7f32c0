package tracker

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/node/api"
)

func byMirror(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, []string{"mirror", "region"}, nil)
}

var (
	contactDesc = byMirror(
		"hutong_mirrors_last_contact_timestamp_seconds",
		"When the cluster last had a report of a mirror; 0 if never.",
	)
	lagDesc     = byMirror("hutong_mirrors_lag_seconds", "How far a mirror was behind at its last report.")
	lackingDesc = byMirror(
		"hutong_mirrors_lacking_provinces",
		"Provinces of which a mirror had no head at its last report.",
	)
	waitingDesc = byMirror(
		"hutong_mirrors_records_waiting_seconds",
		"Age of the oldest record of use that waited at a mirror.",
	)
	lostDesc = byMirror(
		"hutong_mirrors_records_lost_total",
		"Records of use that a mirror has lost since it started.",
	)
)

// Describe implements prometheus.Collector.
func (t *Tracker) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{contactDesc, lagDesc, lackingDesc, waitingDesc, lostDesc} {
		to <- d
	}
}

// Collect implements prometheus.Collector. A mirror that has never reported has no lag, because 0
// would look healthy.
func (t *Tracker) Collect(to chan<- prometheus.Metric) {
	for _, m := range t.States() {
		set := func(d *prometheus.Desc, value float64) {
			to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, m.Name, m.Region)
		}

		set(contactDesc, float64(m.LastContact))
		if m.Health != api.MirrorNeverReported {
			set(lagDesc, float64(m.LagSeconds))
			set(lackingDesc, float64(m.Lacking))
			set(waitingDesc, float64(m.WaitingSeconds))
			to <- prometheus.MustNewConstMetric(
				lostDesc,
				prometheus.CounterValue,
				float64(m.RecordsLost),
				m.Name,
				m.Region,
			)
		}
	}
}
