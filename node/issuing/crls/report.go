package crls

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// leaderResults is the response to callResults.
type leaderResults struct {
	Applied uint64 // index of an entry by which all successes are in the log
	Results map[target]result
}

// A result is what an attempt tells others.
type result struct {
	At, Success     int64 // Unix times
	Fault           string
	Pending         bool // an operator has asked for another
	Complete, Delta bool
	DeltaAddresses  []string
}

func (s *scheduler) serveResults(_ context.Context, fetchNow bool) (leaderResults, error) {
	if !s.leading() {
		return leaderResults{}, consensus.ErrNoLeader
	}

	results := map[target]result{}
	s.mu.Lock()
	if fetchNow {
		s.round++
		s.wakeUp()
	}

	for t, a := range s.attempts {
		results[t] = result{
			At:             int64(a.at),
			Success:        int64(a.success),
			Fault:          a.fault,
			Pending:        a.round < s.round,
			Complete:       a.complete,
			Delta:          a.delta,
			DeltaAddresses: a.deltaAddresses,
		}
	}

	s.mu.Unlock()
	return leaderResults{Applied: s.host.Registry.View().AppliedIndex, Results: results}, nil
}

// partitions describes the own province's CRL partitions, the worst first. results is nil if the
// leader is unknown.
func (s *scheduler) partitions(results map[target]result) ([]api.CRLPartition, error) {
	tx := s.host.Registry.ReadTx()
	defer tx.Close()

	all := []api.CRLPartition{}
	view := tx.View
	own := view.Provinces[view.LocalProvince]
	if own == nil || len(own.CRLPartitions()) == 0 {
		return all, nil
	}

	now := s.now()
	log, err := view.OpenLog(tx, view.LocalProvince, now, nil)
	if err != nil {
		return nil, err
	}

	grace := time.Duration(own.Entry.EffectiveClocks(view.National.Policy).Grace) * time.Second
	for _, p := range own.CRLPartitions() {
		newest, err := log.CRLOf(p, p.CA)
		if err != nil {
			return nil, err
		}

		state := describe(p, results)
		missesDelta := false
		if newest != nil {
			state.ThisUpdate = newest.Effective
			state.NextUpdate = newest.Expires
			state.GraceEnds = newest.Expires.Add(grace)
			if missesDelta, err = describeDelta(&state, p, &log, newest); err != nil {
				return nil, err
			}
		}

		state.Health = health(p, &state, missesDelta, now)
		all = append(all, state)
	}

	slices.SortStableFunc(all, func(a, b api.CRLPartition) int {
		return slices.Index(api.CRLHealthValues, a.Health) - slices.Index(api.CRLHealthValues, b.Health)
	})

	return all, nil
}

func describe(p *registry.CRLPartition, results map[target]result) api.CRLPartition {
	state := api.CRLPartition{Issuer: p.Anchors[0].Certificate.IssuerText}
	for _, a := range p.Anchors {
		state.Anchors = append(state.Anchors, a.ID)
	}

	named := p.Certificate().CRLAddresses()
	for _, address := range p.Addresses {
		r, tried := results[targetOf(p, address)]
		state.Addresses = append(state.Addresses, api.CRLAddress{
			Address:     address,
			LastSuccess: trust.Time(r.Success),
			LastAttempt: trust.Time(r.At),
			Error:       r.Fault,
			Pending:     r.Pending || (!tried && results != nil),
			Complete:    r.Complete,
			Delta:       r.Delta,
		})
		named = append(named, r.DeltaAddresses...)
	}

	for _, address := range named {
		listed := func(other string) bool { return crladdress.PointOf(other) == crladdress.PointOf(address) }
		if !slices.ContainsFunc(p.Addresses, listed) && !slices.ContainsFunc(state.Unlisted, listed) {
			state.Unlisted = append(state.Unlisted, printable(address))
		}
	}

	return state
}

// describeDelta sets state.DeltaNextUpdate, and reports whether verdicts note a missing delta CRL.
func describeDelta(
	state *api.CRLPartition,
	p *registry.CRLPartition,
	log *registry.Log,
	complete *statuslog.Entry,
) (misses bool, _ error) {
	delta, err := log.LatestDeltaCRL(complete)
	if err != nil {
		return false, err
	}

	if delta != nil {
		state.DeltaNextUpdate = delta.Expires
	}

	return log.IsMissingDeltaCRL(p.Certificate(), complete, log.Now)
}

// health follows the rule of verdicts: a certificate needs a first CRL, but no further one after it
// has expired.
func health(p *registry.CRLPartition, state *api.CRLPartition, missesDelta bool, now trust.Time) api.CRLHealth {
	var neededUntil trust.Time
	for _, a := range p.Anchors {
		neededUntil = max(neededUntil, min(now, a.Certificate.NotAfter))
	}

	some := func(is func(api.CRLAddress) bool) bool { return slices.ContainsFunc(state.Addresses, is) }
	untried := some(func(a api.CRLAddress) bool { return a.LastAttempt.IsZero() })
	pending := some(func(a api.CRLAddress) bool { return a.Pending && a.Error == "" })
	gotError := some(func(a api.CRLAddress) bool { return a.Error != "" })
	gotComplete := some(func(a api.CRLAddress) bool { return a.Complete })
	gotDelta := some(func(a api.CRLAddress) bool { return a.Delta })

	// An error at one address is harmless while the others serve each kind of CRL that is in use.
	deltaFails := now <= state.DeltaNextUpdate && gotError && !gotDelta
	failing := !untried && (deltaFails || !gotComplete)
	switch {
	case state.ThisUpdate.IsZero() && pending:
		return api.CRLWaiting
	case state.ThisUpdate.IsZero():
		return api.CRLNotLoaded
	case neededUntil > state.GraceEnds:
		return api.CRLPastGrace
	case neededUntil > state.NextUpdate:
		return api.CRLStale
	case neededUntil < now:
		return api.CRLUnneeded
	case missesDelta:
		return api.CRLPartial
	case failing:
		return api.CRLFailing
	}

	return api.CRLFresh
}

// maxLabelled limits the addresses that appear as labels.
const maxLabelled = 20

var (
	partitionsMetric = prometheus.NewDesc(
		"hutong_crl_partitions",
		"CRLs that the trust list names, by health. Only the leader reports.",
		[]string{"health"},
		nil,
	)
	successMetric = prometheus.NewDesc(
		"hutong_crl_last_success_timestamp_seconds",
		"Last success at an address of a CRL with a problem, or 0. At most 20 addresses.",
		[]string{"address"},
		nil,
	)
	nextMetric = prometheus.NewDesc(
		"hutong_crl_next_update_timestamp_seconds",
		"Next update of the CRL at such an address, or 0.",
		[]string{"address"},
		nil,
	)
)

type collector struct{ *scheduler }

func (collector) Describe(out chan<- *prometheus.Desc) {
	out <- partitionsMetric
	out <- successMetric
	out <- nextMetric
}

func (c collector) Collect(out chan<- prometheus.Metric) {
	results, err := c.serveResults(context.Background(), false)
	if err != nil {
		return
	}

	all, err := c.partitions(results.Results)
	if err != nil {
		return // a node without its log is not ready, which has its own alert
	}

	count := map[api.CRLHealth]int{}
	labelled := map[string]bool{}
	for _, p := range all {
		count[p.Health]++
		for _, a := range p.Addresses {
			if p.Health.NeedsAttention() && !labelled[a.Address] && len(labelled) < maxLabelled {
				labelled[a.Address] = true
				out <- prometheus.MustNewConstMetric(
					successMetric,
					prometheus.GaugeValue,
					float64(a.LastSuccess),
					a.Address,
				)
				out <- prometheus.MustNewConstMetric(
					nextMetric,
					prometheus.GaugeValue,
					float64(p.NextUpdate),
					a.Address,
				)
			}
		}
	}

	for _, s := range api.CRLHealthValues {
		out <- prometheus.MustNewConstMetric(partitionsMetric, prometheus.GaugeValue, float64(count[s]), string(s))
	}
}
