package route

import (
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/hutong-project/hutong/trust/verdict"
)

// Metrics holds the metrics of verdicts and requests (docs/reference/metrics.md).
type Metrics struct {
	verdicts, errors                 *prometheus.CounterVec
	verdictDuration, requestDuration *prometheus.HistogramVec
	inFlight                         prometheus.Gauge
}

// NewMetrics creates the metrics and registers them with r, unless r is nil.
func NewMetrics(r prometheus.Registerer) *Metrics {
	factory := promauto.With(r)
	metrics := &Metrics{
		verdicts: factory.NewCounterVec(
			prometheus.CounterOpts{Name: "hutong_verdicts_total", Help: "Verdicts that this node reached, by result."},
			[]string{"result"},
		),
		errors: factory.NewCounterVec(
			prometheus.CounterOpts{Name: "hutong_http_errors_total", Help: "Problem responses, by HTTP status."},
			[]string{"status"},
		),
		inFlight: factory.NewGauge(prometheus.GaugeOpts{
			Name: "hutong_http_requests_in_flight",
			Help: "API requests being served.",
		}),
		verdictDuration: factory.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "hutong_verdict_seconds",
			Help:    "Time to judge a parsed credential.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2, 17),
		}, []string{"result", "format"}),
		requestDuration: factory.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "hutong_http_request_seconds",
			Help:    "Time to serve an API request.",
			Buckets: prometheus.ExponentialBuckets(0.001, 3, 10),
		}, []string{"route"}),
	}

	// Alerts need these series to exist before their first increase.
	for _, result := range []verdict.Result{verdict.Valid, verdict.Invalid, verdict.Indeterminate, verdict.NotRead} {
		metrics.verdicts.WithLabelValues(string(result))
	}

	metrics.errors.WithLabelValues("500")
	return metrics
}

// ObserveVerdict counts a verdict. m may be nil.
func (m *Metrics) ObserveVerdict(result verdict.Result, format string, elapsed time.Duration) {
	if m != nil {
		m.verdicts.WithLabelValues(string(result)).Inc()
		m.verdictDuration.WithLabelValues(string(result), format).Observe(elapsed.Seconds())
	}
}

// CountError counts an error response. m may be nil.
func (m *Metrics) CountError(status int) {
	if m != nil {
		m.errors.WithLabelValues(strconv.Itoa(status)).Inc()
	}
}

// instrument wraps the handler of a route. m may be nil.
func (m *Metrics) instrument(next http.HandlerFunc) http.HandlerFunc {
	if m == nil {
		return next
	}

	return func(w http.ResponseWriter, r *http.Request) {
		m.inFlight.Inc()
		defer m.inFlight.Dec()
		defer prometheus.NewTimer(m.requestDuration.WithLabelValues(r.Pattern)).ObserveDuration()

		next(w, r)
	}
}
