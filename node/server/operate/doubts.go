package operate

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Between two counts a doubtWatch pauses for doubtPause, and for doubtShare times the duration of
// the last count.
const (
	doubtPause = 2 * time.Second
	doubtShare = 20
)

// A doubtWatch counts the subjects whose status is in doubt, for the operator. Verdicts do not
// depend on it.
type doubtWatch struct {
	source *state.Source
	gauge  *prometheus.GaugeVec
	log    *slog.Logger
	counts map[trust.Province]doubtCount // owned by run
	texts  atomic.Pointer[[]string]
}

// A doubtCount is the last count of one province, and the state that it covers.
type doubtCount struct {
	subjects int
	cause    doubtCause
	log      trust.Digest
}

// A doubtCause changes whenever a further subject may have come into doubt.
type doubtCause struct {
	list             trust.Digest
	epoch, truncated uint64
	ignoredLeaves    int
}

func newDoubtWatch(source *state.Source, f promauto.Factory, log *slog.Logger) *doubtWatch {
	gauge := f.NewGaugeVec(prometheus.GaugeOpts{
		Name: "hutong_statuses_in_doubt",
		Help: "Subjects with an adverse event that no longer counts and that the authority has not settled.",
	}, []string{"province"})
	return &doubtWatch{source: source, gauge: gauge, log: log, counts: map[trust.Province]doubtCount{}}
}

func (w *doubtWatch) run(ctx context.Context) error {
	for {
		start := time.Now()
		if err := w.count(ctx); err != nil && ctx.Err() == nil {
			w.log.Warn("counting the statuses in doubt", "error", err)
		}

		if delay.Sleep(ctx, doubtPause+doubtShare*time.Since(start)) != nil {
			return nil
		}
	}
}

func (w *doubtWatch) count(ctx context.Context) error {
	tx := w.source.ReadTx()
	defer tx.Close()

	db, err := tx.Database()
	if err != nil {
		return err
	}

	var texts []string
	for _, code := range tx.View.ProvinceCodes() {
		p := tx.View.Provinces[code]
		last := w.counts[code]
		if p.List == nil {
			continue
		}

		next := doubtCount{
			last.subjects,
			doubtCause{p.List.Digest, p.Entry.Epoch, p.TruncatedEventCount, len(p.IgnoredLeaves)},
			p.Log.Root,
		}
		if next.cause != last.cause || (last.subjects > 0 && next.log != last.log) {
			if next.subjects, err = state.CountDoubts(db, p, ctx.Err); err != nil {
				return err
			}
		}

		w.counts[code] = next
		w.gauge.WithLabelValues(string(code)).Set(float64(next.subjects))
		if next.subjects > 0 && p.Entry.Status == national.Admitted { // otherwise no new statement would arrive
			texts = append(
				texts,
				fmt.Sprintf(
					"the status of %d credentials or certificates of %s is in doubt: a trust list or a new epoch "+
						"took back events against them. Their authorities must state it again (`hutong issuer show --doubts`)",
					next.subjects,
					code,
				),
			)
		}
	}

	w.texts.Store(&texts)
	return nil
}

// warnings returns one line for each province with a status in doubt. It is safe for concurrent use.
func (w *doubtWatch) warnings() []string {
	if texts := w.texts.Load(); texts != nil {
		return *texts
	}

	return nil
}
