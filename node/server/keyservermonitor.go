package server

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// keyServerProbeInterval is how often a node tests its key server. A follower may not otherwise use
// the key server until it is elected leader.
const keyServerProbeInterval = 5 * time.Second

// A keyServerMonitor tracks whether the key server works. After a failure, the key server counts as
// failing until a whole interval, including its probe, passes without another failure.
type keyServerMonitor struct {
	log                      *slog.Logger
	probe                    func() error
	callDuration             *prometheus.HistogramVec
	failureCount             atomic.Uint64
	isFailing                atomic.Bool
	lastFailureWasDoubleSign atomic.Bool // a high-water mark caused the last failure
}

func newKeyServerMonitor(log *slog.Logger, metrics prometheus.Registerer) *keyServerMonitor {
	monitor := &keyServerMonitor{
		log: log,
		callDuration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "hutong_key_server_seconds",
			Help:    "Duration of calls to the key server.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 4, 7),
		}, []string{"operation", "outcome"}),
	}
	metrics.MustRegister(monitor.callDuration, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "hutong_key_server_failing",
		Help: "1 while the key server is unreachable, is too slow, gives invalid responses or refuses to sign a number.",
	}, func() float64 {
		if monitor.isFailing.Load() {
			return 1
		}

		return 0
	}))

	return monitor
}

// observeCall records a call. A refusal counts as a failure only if a high-water mark caused it,
// because an outsider can cause other refusals with a bad ciphertext.
func (m *keyServerMonitor) observeCall(operation string, elapsed time.Duration, err error) {
	outcome := "ok"
	if errors.Is(err, sm2sig.ErrUnavailable) {
		outcome = "unavailable"
		m.recordFailure(err)
	} else if err != nil {
		outcome = "refused"
	}

	if errors.Is(err, keyclient.ErrDoubleSign) {
		m.recordFailure(err)
	}

	m.callDuration.WithLabelValues(operation, outcome).Observe(elapsed.Seconds())
}

// warning returns the line for the node's status, or "".
func (m *keyServerMonitor) warning() string {
	switch {
	case !m.isFailing.Load():
		return ""
	case m.lastFailureWasDoubleSign.Load():
		return operate.DoubleSignWarning
	}

	return operate.KeyServerWarning
}

func (m *keyServerMonitor) recordFailure(err error) {
	m.lastFailureWasDoubleSign.Store(errors.Is(err, keyclient.ErrDoubleSign))
	m.failureCount.Add(1)
	if !m.isFailing.Swap(true) {
		m.log.Error("the key server is not working", "error", err)
	}
}

func (m *keyServerMonitor) run(ctx context.Context) error {
	for {
		failuresBefore := m.failureCount.Load()
		if delay.Sleep(ctx, keyServerProbeInterval) != nil {
			return nil
		}

		if err := m.probe(); err != nil {
			m.recordFailure(err)
		} else if m.failureCount.Load() == failuresBefore && m.isFailing.Swap(false) {
			m.log.Info("the key server is working again")
		}
	}
}
