package route

import (
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/hutong-project/hutong/trust/verdict"
)

// Usage holds the metrics of verdicts and requests (docs/reference/metrics.md).
type Usage struct {
	verdicts, errors *prometheus.CounterVec
	judging, serving *prometheus.HistogramVec
	inFlight         prometheus.Gauge
}

// NewUsage creates the metrics and registers them with r, unless r is nil.
func NewUsage(r prometheus.Registerer) *Usage {
	f := promauto.With(r)
	u := &Usage{
		verdicts: f.NewCounterVec(
			prometheus.CounterOpts{Name: "hutong_verdicts_total", Help: "Verdicts that this node reached, by result."},
			[]string{"result"},
		),
		errors: f.NewCounterVec(
			prometheus.CounterOpts{Name: "hutong_http_errors_total", Help: "Problem responses, by HTTP status."},
			[]string{"status"},
		),
		inFlight: f.NewGauge(prometheus.GaugeOpts{
			Name: "hutong_http_requests_in_flight",
			Help: "API requests being served.",
		}),
		judging: f.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "hutong_verdict_seconds",
			Help:    "Time to judge a parsed credential.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2, 17),
		}, []string{"result", "format"}),
		serving: f.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "hutong_http_request_seconds",
			Help:    "Time to serve an API request.",
			Buckets: prometheus.ExponentialBuckets(0.001, 3, 10),
		}, []string{"route"}),
	}

	// Alerts need these series to exist before their first increase.
	for _, result := range []verdict.Result{verdict.Valid, verdict.Invalid, verdict.Indeterminate, verdict.NotRead} {
		u.verdicts.WithLabelValues(string(result))
	}

	u.errors.WithLabelValues("500")
	return u
}

// Judged counts a verdict. u may be nil.
func (u *Usage) Judged(result verdict.Result, format string, took time.Duration) {
	if u != nil {
		u.verdicts.WithLabelValues(string(result)).Inc()
		u.judging.WithLabelValues(string(result), format).Observe(took.Seconds())
	}
}

// Failed counts an error response. u may be nil.
func (u *Usage) Failed(status int) {
	if u != nil {
		u.errors.WithLabelValues(strconv.Itoa(status)).Inc()
	}
}

// measure wraps the handler of a route. u may be nil.
func (u *Usage) measure(next http.HandlerFunc) http.HandlerFunc {
	if u == nil {
		return next
	}

	return func(w http.ResponseWriter, r *http.Request) {
		u.inFlight.Inc()
		defer u.inFlight.Dec()
		defer prometheus.NewTimer(u.serving.WithLabelValues(r.Pattern)).ObserveDuration()

		next(w, r)
	}
}
