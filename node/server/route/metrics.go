package route

import (
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Metrics holds the metrics of verdicts and requests (docs/reference/metrics.md).
type Metrics struct {
	verdicts, errors                 *prometheus.CounterVec
	verdictDuration, requestDuration *prometheus.HistogramVec
	inFlight                         prometheus.Gauge
	verdictRegistry                  *prometheus.Registry // has only verdicts, for CheckCounts
}

// NewMetrics creates the metrics and registers them with r, unless r is nil.
func NewMetrics(r prometheus.Registerer) *Metrics {
	factory := promauto.With(r)
	metrics := &Metrics{
		verdictRegistry: prometheus.NewRegistry(),
		verdicts: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "hutong_verdicts_total",
			Help: "Checks that this server answered, by result, decisive reason and issuing province.",
		}, []string{"result", "reason", "province"}),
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
		metrics.verdicts.WithLabelValues(string(result), "", "")
	}

	metrics.verdictRegistry.MustRegister(metrics.verdicts)
	metrics.errors.WithLabelValues("500")
	return metrics
}

// CheckLabels are the labels under which a check is counted. Their number is bounded, because none
// of them is copied from the credential.
type CheckLabels struct {
	Result   verdict.Result
	Reason   verdict.Code   // the decisive reason; empty for a valid credential
	Province trust.Province // a member of the national list; empty if the issuer was not identified
}

func checkLabelsOf(v *verdict.Verdict) CheckLabels {
	labels := CheckLabels{Result: v.Result}
	if v.Result != verdict.Valid && len(v.Reasons) > 0 {
		labels.Reason = v.Reasons[0].Code
	}

	switch {
	case v.Issuer != nil:
		labels.Province = v.Issuer.Province
	case v.Home != nil:
		labels.Province = v.Home.Province
	}

	return labels
}

// ObserveVerdict records the time that a verdict took, and counts the verdict as a check. So that
// each check is counted once, it counts neither a follow-up (see api.FollowUpHeader) nor a verdict
// that only tells the client to send a code on to its home province. m may be nil.
func (m *Metrics) ObserveVerdict(v *verdict.Verdict, format string, elapsed time.Duration, isFollowUp bool) {
	if m == nil {
		return
	}

	m.verdictDuration.WithLabelValues(string(v.Result), format).Observe(elapsed.Seconds())
	isReferral := slices.ContainsFunc(v.Candidates, func(c verdict.Candidate) bool { return c.Served })
	if isFollowUp || isReferral {
		return
	}

	labels := checkLabelsOf(v)
	m.verdicts.WithLabelValues(string(labels.Result), string(labels.Reason), string(labels.Province)).Inc()
}

// CheckCounts returns the numbers of checks since the server started, without zeros. m may be nil.
func (m *Metrics) CheckCounts() map[CheckLabels]uint64 {
	if m == nil {
		return nil
	}

	counts := map[CheckLabels]uint64{}
	families, _ := m.verdictRegistry.Gather() // cannot fail for a single counter
	for _, series := range families[0].Metric {
		values := map[string]string{}
		for _, label := range series.Label {
			values[label.GetName()] = label.GetValue()
		}

		labels := CheckLabels{
			Result:   verdict.Result(values["result"]),
			Reason:   verdict.Code(values["reason"]),
			Province: trust.Province(values["province"]),
		}
		if count := uint64(series.GetCounter().GetValue()); count > 0 {
			counts[labels] = count
		}
	}

	return counts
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
