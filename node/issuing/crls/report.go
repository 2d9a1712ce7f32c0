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

// leaderResults is the response to callFetchResults.
type leaderResults struct {
	Applied uint64 // Raft index by which all successful fetches are in the log
	Results map[targetID]fetchResult
}

// A fetchResult is the part of a fetchState that the leader reports to other nodes.
type fetchResult struct {
	At, Success     int64 // Unix times of the last attempt and the last success
	Fault           string
	Pending         bool // the first fetch, or one that an operator has requested, is not complete
	Complete, Delta bool
	DeltaAddresses  []string
}

func (s *scheduler) serveFetchResults(_ context.Context, fetchNow bool) (leaderResults, error) {
	if !s.isLeader() {
		return leaderResults{}, consensus.ErrNoLeader
	}

	results := map[targetID]fetchResult{}
	s.mu.Lock()
	if fetchNow {
		s.fetchNowCount++
		s.wakeUp()
	}

	for id, state := range s.fetchStates {
		results[id] = fetchResult{
			At:             int64(state.attemptedAt),
			Success:        int64(state.succeededAt),
			Fault:          state.errorText,
			Pending:        state.fetchNowCount < s.fetchNowCount || state.attemptedAt.IsZero(),
			Complete:       state.gotComplete,
			Delta:          state.gotDelta,
			DeltaAddresses: state.deltaAddresses,
		}
	}

	s.mu.Unlock()
	return leaderResults{Applied: s.host.Registry.View().AppliedIndex, Results: results}, nil
}

// describePartitions describes the local province's CRL partitions, the worst first. results is nil
// if the leader is unknown.
func (s *scheduler) describePartitions(results map[targetID]fetchResult) ([]api.CRLPartition, error) {
	tx := s.host.Registry.ReadTx()
	defer tx.Close()

	partitions := []api.CRLPartition{}
	view := tx.View
	localProvince := view.Provinces[view.LocalProvince]
	if localProvince == nil || len(localProvince.CRLPartitions()) == 0 {
		return partitions, nil
	}

	now := s.now()
	log, err := view.OpenLog(tx, view.LocalProvince, now, nil)
	if err != nil {
		return nil, err
	}

	grace := time.Duration(localProvince.Entry.EffectiveClocks(view.National.Policy).Grace) * time.Second
	for _, partition := range localProvince.CRLPartitions() {
		newestCRL, err := log.CRLOf(partition, partition.CA)
		if err != nil {
			return nil, err
		}

		report := describePartition(partition, results)
		isDeltaMissing := false
		if newestCRL != nil {
			report.ThisUpdate = newestCRL.Effective
			report.NextUpdate = newestCRL.Expires
			report.GraceEnds = newestCRL.Expires.Add(grace)
			if isDeltaMissing, err = describeDelta(&report, partition, &log, newestCRL); err != nil {
				return nil, err
			}
		}

		report.Health = partitionHealth(partition, &report, isDeltaMissing, now)
		partitions = append(partitions, report)
	}

	slices.SortStableFunc(partitions, func(a, b api.CRLPartition) int {
		return slices.Index(api.CRLHealthValues, a.Health) - slices.Index(api.CRLHealthValues, b.Health)
	})

	return partitions, nil
}

// uncheckedAnchors returns the IDs of the local anchors whose CRL is neither fetched nor
// imported by an authority.
func (s *scheduler) uncheckedAnchors() (ids []string, _ error) {
	tx := s.host.Registry.ReadTx()
	defer tx.Close()

	view := tx.View
	localProvince := view.Provinces[view.LocalProvince]
	if localProvince == nil || len(localProvince.UnfetchedCRLs()) == 0 {
		return nil, nil
	}

	log, err := view.OpenLog(tx, view.LocalProvince, s.now(), nil)
	if err != nil {
		return nil, err
	}

	for ca, anchorIDs := range localProvince.UnfetchedCRLs() {
		importedCRL, err := log.CRLOf(nil, ca)
		if err != nil {
			return nil, err
		}

		if importedCRL == nil {
			ids = append(ids, anchorIDs...)
		}
	}

	return ids, nil
}

func describePartition(partition *registry.CRLPartition, results map[targetID]fetchResult) api.CRLPartition {
	report := api.CRLPartition{Issuer: partition.Anchors[0].Certificate.IssuerText}
	for _, a := range partition.Anchors {
		report.Anchors = append(report.Anchors, a.ID)
	}

	advertisedAddresses := partition.RepresentativeCertificate().CRLAddresses()
	var fetchedAddresses []string
	for _, target := range targetsOf(partition, func(id targetID) []string { return results[id].DeltaAddresses }) {
		lastFetch, wasTried := results[target.id]
		if target.isDelta && !wasTried {
			continue // the leader does not fetch it
		}

		fetchedAddresses = append(fetchedAddresses, target.address)
		report.Addresses = append(report.Addresses, api.CRLAddress{
			Address:     target.address,
			LastSuccess: trust.Time(lastFetch.Success),
			LastAttempt: trust.Time(lastFetch.At),
			Error:       lastFetch.Fault,
			Pending:     lastFetch.Pending || (!wasTried && results != nil),
			Complete:    lastFetch.Complete,
			Delta:       lastFetch.Delta,
		})
		advertisedAddresses = append(advertisedAddresses, lastFetch.DeltaAddresses...)
	}

	for _, address := range advertisedAddresses {
		isSamePoint := func(other string) bool { return crladdress.PointOf(other) == crladdress.PointOf(address) }
		if !slices.ContainsFunc(fetchedAddresses, isSamePoint) &&
			!slices.ContainsFunc(report.Unlisted, isSamePoint) {
			report.Unlisted = append(report.Unlisted, replaceUnprintable(address))
		}
	}

	return report
}

// describeDelta sets report.DeltaNextUpdate, and reports whether verdicts note a missing delta CRL.
func describeDelta(
	report *api.CRLPartition,
	partition *registry.CRLPartition,
	log *registry.Log,
	completeCRL *statuslog.Entry,
) (isMissing bool, _ error) {
	delta, err := log.LatestDeltaCRL(completeCRL)
	if err != nil {
		return false, err
	}

	if delta != nil {
		report.DeltaNextUpdate = delta.Expires
	}

	return log.IsMissingDeltaCRL(partition.RepresentativeCertificate(), completeCRL, log.Now)
}

// partitionHealth applies the same rule as verdicts: a certificate needs a first CRL, but no newer
// CRL once the certificate has expired.
func partitionHealth(
	partition *registry.CRLPartition,
	report *api.CRLPartition,
	isDeltaMissing bool,
	now trust.Time,
) api.CRLHealth {
	var neededUntil trust.Time
	for _, a := range partition.Anchors {
		neededUntil = max(neededUntil, min(now, a.Certificate.NotAfter))
	}

	anyAddress := func(matches func(api.CRLAddress) bool) bool { return slices.ContainsFunc(report.Addresses, matches) }
	hasUntried := anyAddress(func(a api.CRLAddress) bool { return a.LastAttempt.IsZero() })
	hasPending := anyAddress(func(a api.CRLAddress) bool { return a.Pending && a.Error == "" })
	gotError := anyAddress(func(a api.CRLAddress) bool { return a.Error != "" })
	gotComplete := anyAddress(func(a api.CRLAddress) bool { return a.Complete })
	gotDelta := anyAddress(func(a api.CRLAddress) bool { return a.Delta })

	// An error at one address is harmless while the others serve each kind of CRL that is in use.
	isDeltaFailing := now <= report.DeltaNextUpdate && gotError && !gotDelta
	isFailing := !hasUntried && (isDeltaFailing || !gotComplete)
	switch {
	case report.ThisUpdate.IsZero() && hasPending:
		return api.CRLWaiting
	case report.ThisUpdate.IsZero():
		return api.CRLNotLoaded
	case neededUntil > report.GraceEnds:
		return api.CRLPastGrace
	case neededUntil > report.NextUpdate:
		return api.CRLStale
	case neededUntil < now:
		return api.CRLUnneeded
	case isDeltaMissing:
		return api.CRLPartial
	case isFailing:
		return api.CRLFailing
	}

	return api.CRLFresh
}

// maxAddressLabels limits the addresses that appear as labels.
const maxAddressLabels = 20

var (
	partitionsMetric = prometheus.NewDesc("hutong_crl_partitions",
		"Number of CRLs that the trust list names, by health. Reported only by the leader.", []string{"health"}, nil)
	lastSuccessMetric = prometheus.NewDesc("hutong_crl_last_success_timestamp_seconds",
		"Time of the last successful fetch from an address whose CRL has a problem, or 0. At most 20 addresses.",
		[]string{"address"}, nil)
	nextUpdateMetric = prometheus.NewDesc("hutong_crl_next_update_timestamp_seconds",
		"Time of the next update of a CRL that has a problem, by address, or 0.", []string{"address"}, nil)
)

type metricsCollector struct{ *scheduler }

func (metricsCollector) Describe(out chan<- *prometheus.Desc) {
	out <- partitionsMetric
	out <- lastSuccessMetric
	out <- nextUpdateMetric
}

func (c metricsCollector) Collect(out chan<- prometheus.Metric) {
	results, err := c.serveFetchResults(context.Background(), false)
	if err != nil {
		return
	}

	partitions, err := c.describePartitions(results.Results)
	if err != nil {
		return // a node without its log is not ready, which has its own alert
	}

	countsByHealth := map[api.CRLHealth]int{}
	labelledAddresses := map[string]bool{}
	for _, partition := range partitions {
		countsByHealth[partition.Health]++
		for _, address := range partition.Addresses {
			if partition.Health.NeedsAttention() && !labelledAddresses[address.Address] &&
				len(labelledAddresses) < maxAddressLabels {
				labelledAddresses[address.Address] = true
				out <- prometheus.MustNewConstMetric(
					lastSuccessMetric,
					prometheus.GaugeValue,
					float64(address.LastSuccess),
					address.Address,
				)
				out <- prometheus.MustNewConstMetric(
					nextUpdateMetric,
					prometheus.GaugeValue,
					float64(partition.NextUpdate),
					address.Address,
				)
			}
		}
	}

	for _, s := range api.CRLHealthValues {
		out <- prometheus.MustNewConstMetric(
			partitionsMetric,
			prometheus.GaugeValue,
			float64(countsByHealth[s]),
			string(s),
		)
	}
}
