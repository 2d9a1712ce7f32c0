package expiry

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/trust"
)

const (
	startDelay    = 10 * time.Second // gives the cluster time to sign a head
	checkInterval = time.Minute
	repeat        = 24 * time.Hour // between warnings about one item
)

// Watch logs each due item once a day until ctx ends.
func Watch(ctx context.Context, deadlines func() []Deadline, now func() trust.Time, log *slog.Logger) error {
	logged := map[string]time.Time{}
	for pause := startDelay; ; pause = checkInterval {
		if delay.Sleep(ctx, pause) != nil {
			return nil
		}

		for _, d := range deadlines() {
			key := string(d.Kind) + string(d.Province)
			if d.Kind == TLCPCertificate { // a node has several
				key += d.Name
			}

			switch last, known := logged[key]; {
			case !d.Due(now()):
				delete(logged, key)
			case !known || time.Since(last) >= repeat:
				logged[key] = time.Now()
				log.Warn("an item needs renewal",
					"what", string(d.Kind), "until", d.Until.String(), "detail", d.Text(now()))
			}
		}
	}
}

// Collector returns the metric of all deadlines.
func Collector(deadlines func() []Deadline) prometheus.Collector {
	return collector{deadlines, prometheus.NewDesc("hutong_runs_out_timestamp_seconds",
		"Expiry of an item that this node depends on, in seconds since 1970.", []string{"what", "province"}, nil)}
}

type collector struct {
	deadlines func() []Deadline
	until     *prometheus.Desc
}

// Describe implements prometheus.Collector.
func (c collector) Describe(out chan<- *prometheus.Desc) { out <- c.until }

// Collect implements prometheus.Collector. It reports the earliest deadline for each set of labels.
func (c collector) Collect(out chan<- prometheus.Metric) {
	earliest := map[[2]string]trust.Time{}
	for _, d := range c.deadlines() {
		labels := [2]string{string(d.Kind), string(d.Province)}
		if until, ok := earliest[labels]; !ok || d.Until < until {
			earliest[labels] = d.Until
		}
	}

	for labels, until := range earliest {
		out <- prometheus.MustNewConstMetric(c.until, prometheus.GaugeValue, float64(until), labels[:]...)
	}
}
