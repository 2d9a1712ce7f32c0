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

// Between two counts, a doubtMonitor pauses for doubtMinPause plus doubtPauseFactor times the
// duration of the last count.
const (
	doubtMinPause    = 2 * time.Second
	doubtPauseFactor = 20
)

// A doubtMonitor counts the subjects whose status is in doubt, for the operator. Verdicts do not
// depend on it.
type doubtMonitor struct {
	registryReader   *state.ViewSource
	gauge            *prometheus.GaugeVec
	log              *slog.Logger
	countsByProvince map[trust.Province]doubtCount // owned by run
	latestWarnings   atomic.Pointer[[]string]
}

// A doubtCount is the last count of one province, and the state that it covers.
type doubtCount struct {
	subjectCount int
	inputs       doubtInputs
	logRoot      trust.Digest
}

// doubtInputs is the part of a province's state that changes whenever an additional subject may
// have come into doubt.
type doubtInputs struct {
	listDigest                 trust.Digest
	epoch, truncatedEventCount uint64
	ignoredLeafCount           int
}

func newDoubtMonitor(registryReader *state.ViewSource, factory promauto.Factory, log *slog.Logger) *doubtMonitor {
	gauge := factory.NewGaugeVec(prometheus.GaugeOpts{
		Name: "hutong_statuses_in_doubt",
		Help: "Subjects with an adverse event that no longer counts and that the authority has not settled.",
	}, []string{"province"})
	return &doubtMonitor{
		registryReader:   registryReader,
		gauge:            gauge,
		log:              log,
		countsByProvince: map[trust.Province]doubtCount{},
	}
}

func (m *doubtMonitor) run(ctx context.Context) error {
	for {
		start := time.Now()
		if err := m.recount(ctx); err != nil && ctx.Err() == nil {
			m.log.Warn("counting the statuses in doubt", "error", err)
		}

		if delay.Sleep(ctx, doubtMinPause+doubtPauseFactor*time.Since(start)) != nil {
			return nil
		}
	}
}

func (m *doubtMonitor) recount(ctx context.Context) error {
	tx := m.registryReader.ReadTx()
	defer tx.Close()

	db, err := tx.StoreView()
	if err != nil {
		return err
	}

	var warnings []string
	for _, province := range tx.View.ProvinceCodes() {
		p := tx.View.Provinces[province]
		prevCount := m.countsByProvince[province]
		if p.List == nil {
			continue
		}

		newCount := doubtCount{
			prevCount.subjectCount,
			doubtInputs{p.List.Digest, p.Entry.Epoch, p.TruncatedEventCount, len(p.IgnoredLeaves)},
			p.Log.Root,
		}
		if newCount.inputs != prevCount.inputs ||
			(prevCount.subjectCount > 0 && newCount.logRoot != prevCount.logRoot) {
			if newCount.subjectCount, err = state.CountSubjectsInDoubt(db, p, ctx.Err); err != nil {
				return err
			}
		}

		m.countsByProvince[province] = newCount
		m.gauge.WithLabelValues(string(province)).Set(float64(newCount.subjectCount))
		if newCount.subjectCount > 0 && p.Entry.Status == national.Admitted { // otherwise no new statement would arrive
			warnings = append(
				warnings,
				fmt.Sprintf(
					"the status of %d credentials or certificates of %s is in doubt: a trust list or a new epoch "+
						"voided adverse events for them. Their authorities must restate their status (`hutong issuer show --doubts`)",
					newCount.subjectCount,
					province,
				),
			)
		}
	}

	m.latestWarnings.Store(&warnings)
	return nil
}

// warnings returns one line for each province with a status in doubt. It is safe for concurrent use.
func (m *doubtMonitor) warnings() []string {
	if warnings := m.latestWarnings.Load(); warnings != nil {
		return *warnings
	}

	return nil
}
