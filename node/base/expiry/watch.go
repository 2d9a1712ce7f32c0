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
	startDelay      = 10 * time.Second // gives the cluster time to sign a head
	checkInterval   = time.Minute
	warningInterval = 24 * time.Hour // between warnings about one item
)

// Watch logs each due item once a day until ctx is done.
func Watch(ctx context.Context, deadlines func() []Deadline, now func() trust.Time, log *slog.Logger) error {
	loggedAtByItem := map[string]time.Time{}
	for pause := startDelay; ; pause = checkInterval {
		if delay.Sleep(ctx, pause) != nil {
			return nil
		}

		for _, deadline := range deadlines() {
			key := string(deadline.Kind) + string(deadline.Province)
			if deadline.Kind == KindTLCPCertificate { // a node has several
				key += deadline.Name
			}

			switch loggedAt, wasLogged := loggedAtByItem[key]; {
			case !deadline.NeedsRenewal(now()):
				delete(loggedAtByItem, key)
			case !wasLogged || time.Since(loggedAt) >= warningInterval:
				loggedAtByItem[key] = time.Now()
				log.Warn("an item needs renewal",
					"what", string(deadline.Kind), "until", deadline.ExpiresAt.String(), "detail", deadline.Text(now()))
			}
		}
	}
}

// NewCollector returns a Prometheus collector that exports all deadlines.
func NewCollector(deadlines func() []Deadline) prometheus.Collector {
	return collector{deadlines, prometheus.NewDesc("hutong_runs_out_timestamp_seconds",
		"Expiry of an item that this node depends on, in seconds since 1970.", []string{"what", "province"}, nil)}
}

type collector struct {
	deadlines  func() []Deadline
	expiryDesc *prometheus.Desc
}

// Describe implements prometheus.Collector.
func (c collector) Describe(out chan<- *prometheus.Desc) { out <- c.expiryDesc }

// Collect implements prometheus.Collector. It reports the earliest deadline for each set of labels.
func (c collector) Collect(out chan<- prometheus.Metric) {
	earliest := map[[2]string]trust.Time{}
	for _, d := range c.deadlines() {
		labels := [2]string{string(d.Kind), string(d.Province)}
		if expiresAt, ok := earliest[labels]; !ok || d.ExpiresAt < expiresAt {
			earliest[labels] = d.ExpiresAt
		}
	}

	for labels, expiresAt := range earliest {
		out <- prometheus.MustNewConstMetric(c.expiryDesc, prometheus.GaugeValue, float64(expiresAt), labels[:]...)
	}
}
