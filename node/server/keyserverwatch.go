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

// keyServerProbeEvery is how often a node tests its key server. A follower may not need it
// otherwise until it is elected.
const keyServerProbeEvery = 5 * time.Second

// A keyServerWatch reports whether the key server works. A failure lasts until a whole interval and
// its probe pass without one.
type keyServerWatch struct {
	log        *slog.Logger
	probe      func() error
	calls      *prometheus.HistogramVec
	failures   atomic.Uint64
	failing    atomic.Bool
	doubleSign atomic.Bool // a high-water mark caused the last failure
}

func newKeyServerWatch(log *slog.Logger, metrics prometheus.Registerer) *keyServerWatch {
	w := &keyServerWatch{
		log: log,
		calls: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "hutong_key_server_seconds",
			Help:    "Duration of calls to the key server.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 4, 7),
		}, []string{"operation", "outcome"}),
	}
	metrics.MustRegister(w.calls, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "hutong_key_server_failing",
		Help: "1 while the key server is absent, too slow, answers wrongly or refuses a number.",
	}, func() float64 {
		if w.failing.Load() {
			return 1
		}

		return 0
	}))

	return w
}

// observe counts a call. Only a high-water mark's refusal is a failure, because a stranger can
// cause others with a bad ciphertext.
func (w *keyServerWatch) observe(operation string, took time.Duration, err error) {
	outcome := "ok"
	if errors.Is(err, sm2sig.ErrUnavailable) {
		outcome = "unavailable"
		w.fail(err)
	} else if err != nil {
		outcome = "refused"
	}

	if errors.Is(err, keyclient.ErrDoubleSign) {
		w.fail(err)
	}

	w.calls.WithLabelValues(operation, outcome).Observe(took.Seconds())
}

// warning returns the line for the node's status, or "".
func (w *keyServerWatch) warning() string {
	switch {
	case !w.failing.Load():
		return ""
	case w.doubleSign.Load():
		return operate.DoubleSignWarning
	}

	return operate.KeyServerWarning
}

func (w *keyServerWatch) fail(err error) {
	w.doubleSign.Store(errors.Is(err, keyclient.ErrDoubleSign))
	w.failures.Add(1)
	if !w.failing.Swap(true) {
		w.log.Error("the key server does not work", "error", err)
	}
}

func (w *keyServerWatch) run(ctx context.Context) error {
	for {
		before := w.failures.Load()
		if delay.Sleep(ctx, keyServerProbeEvery) != nil {
			return nil
		}

		if err := w.probe(); err != nil {
			w.fail(err)
		} else if w.failures.Load() == before && w.failing.Swap(false) {
			w.log.Info("the key server works again")
		}
	}
}
