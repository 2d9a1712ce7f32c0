package server

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/security/keys/keyholder"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// holderProbeEvery is how often a node tests its key holder. A follower may not need it otherwise until it is elected.
const holderProbeEvery = 5 * time.Second

// A holderWatch reports whether the key holder works. A failure lasts until a whole interval and its probe pass without one.
type holderWatch struct {
	log      *slog.Logger
	probe    func() error
	calls    *prometheus.HistogramVec
	failures atomic.Uint64
	failing  atomic.Bool
	marked   atomic.Bool // a mark caused the last failure
}

func newHolderWatch(log *slog.Logger, metrics prometheus.Registerer) *holderWatch {
	w := &holderWatch{log: log, calls: prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "hutong_key_holder_seconds", Help: "Duration of calls to the key holder.", Buckets: prometheus.ExponentialBuckets(0.0005, 4, 7),
	}, []string{"operation", "outcome"})}
	metrics.MustRegister(w.calls, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "hutong_key_holder_failing", Help: "1 while the key holder is absent, too slow, answers wrongly or refuses a number.",
	}, func() float64 {
		if w.failing.Load() {
			return 1
		}
		return 0
	}))
	return w
}

// observe counts a call. Only a mark's refusal is a failure, because a stranger can cause others with a bad ciphertext.
func (w *holderWatch) observe(operation string, took time.Duration, err error) {
	outcome := "ok"
	if errors.Is(err, sm2sig.ErrUnavailable) {
		outcome = "unavailable"
		w.fail(err)
	} else if err != nil {
		outcome = "refused"
	}
	if errors.Is(err, keyholder.ErrMarked) {
		w.fail(err)
	}
	w.calls.WithLabelValues(operation, outcome).Observe(took.Seconds())
}

// warning returns the line for the node's status, or "".
func (w *holderWatch) warning() string {
	switch {
	case !w.failing.Load():
		return ""
	case w.marked.Load():
		return operate.MarkWarning
	}
	return operate.HolderWarning
}

func (w *holderWatch) fail(err error) {
	w.marked.Store(errors.Is(err, keyholder.ErrMarked))
	w.failures.Add(1)
	if !w.failing.Swap(true) {
		w.log.Error("the key holder does not work", "error", err)
	}
}

func (w *holderWatch) run(ctx context.Context) error {
	for {
		before := w.failures.Load()
		if delay.Sleep(ctx, holderProbeEvery) != nil {
			return nil
		}
		if err := w.probe(); err != nil {
			w.fail(err)
		} else if w.failures.Load() == before && w.failing.Swap(false) {
			w.log.Info("the key holder works again")
		}
	}
}
