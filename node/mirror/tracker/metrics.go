package tracker

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/node/api"
)

func newMirrorDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, []string{"mirror", "region"}, nil)
}

var (
	lastContactDesc = newMirrorDesc("hutong_mirrors_last_contact_timestamp_seconds",
		"Time of the last report that the cluster received from a mirror; 0 if there has been none.")
	lagDesc = newMirrorDesc("hutong_mirrors_lag_seconds",
		"How far a mirror was behind at its last report.")
	missingProvincesDesc = newMirrorDesc("hutong_mirrors_lacking_provinces",
		"Number of provinces for which a mirror had no head at its last report.")
	recordsWaitingDesc = newMirrorDesc("hutong_mirrors_records_waiting_seconds",
		"Age of the oldest usage record that was queued at a mirror.")
	recordsLostDesc = newMirrorDesc("hutong_mirrors_records_lost_total",
		"Number of usage records that a mirror has lost since it started.")
)

// Describe implements prometheus.Collector.
func (t *Tracker) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		lastContactDesc,
		lagDesc,
		missingProvincesDesc,
		recordsWaitingDesc,
		recordsLostDesc,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector. A mirror that has never reported has no lag, because 0
// would look healthy.
func (t *Tracker) Collect(ch chan<- prometheus.Metric) {
	for _, mirror := range t.MirrorStates() {
		emitGauge := func(d *prometheus.Desc, value float64) {
			ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, mirror.Name, mirror.Region)
		}

		emitGauge(lastContactDesc, float64(mirror.LastContact))
		if mirror.Health != api.MirrorNeverReported {
			emitGauge(lagDesc, float64(mirror.LagSeconds))
			emitGauge(missingProvincesDesc, float64(mirror.Lacking))
			emitGauge(recordsWaitingDesc, float64(mirror.WaitingSeconds))
			ch <- prometheus.MustNewConstMetric(
				recordsLostDesc,
				prometheus.CounterValue,
				float64(mirror.RecordsLost),
				mirror.Name,
				mirror.Region,
			)
		}
	}
}
