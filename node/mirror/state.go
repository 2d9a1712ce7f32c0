package mirror

import (
	"fmt"
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// State reports where the data comes from and how old it is. The warnings are the problems that need
// an operator but leave the mirror ready. Both describe the same moment.
func (m *Mirror) State() (_ api.MirrorState, warnings []string) {
	status := m.follower.Status()
	state := api.MirrorState{
		Upstream:   status.BestSource,
		AsOf:       m.registry.View().LatestCommandTime,
		CatchingUp: !m.caughtUp.Load(),
	}
	state.Home = len(m.cfg.Mirror.Home) > 0
	state.NoSubjectKeys = m.homeLink != nil && m.homeLink.SubjectKeysDenied() // SyncOnce does not open a link
	if state.CatchingUp || isDisconnected(status) {
		state.LastError = status.Error
	}

	if !status.LastContactAt.IsZero() {
		state.LastContact = trust.TimeOf(status.LastContactAt)
	}

	if !state.AsOf.IsZero() {
		state.AgeSeconds = max(0, int64(m.server.Now()-state.AsOf))
	}

	return state, m.warnings(status)
}

// isDisconnected reports whether even the best upstream is failing, and not just for a single
// province.
func isDisconnected(status files.Status) bool {
	return status.Error != "" && !slices.Contains(slices.Collect(maps.Values(status.ProvinceErrors)), status.Error)
}

// ClockDoubtReason returns why the mirror's clock is in doubt, or "".
func (m *Mirror) ClockDoubtReason() string { return m.clockWatch.doubtReason() }

func (m *Mirror) warnings(status files.Status) (warnings []string) {
	if diskProblem := m.registry.Health().DiskProblem; diskProblem != "" {
		warnings = append(warnings, diskProblem)
	}

	if err := m.versionFollower.err(); err != nil {
		warnings = append(warnings, fmt.Sprintf("this mirror cannot raise its cluster version: %s", err))
	}

	if m.homeLink != nil {
		warnings = append(warnings, m.homeLink.Warnings()...)
	}

	for _, u := range status.Upstreams {
		if u.Error != "" && (u.Name != status.BestSource || isDisconnected(status)) {
			warnings = append(warnings, fmt.Sprintf("this mirror cannot follow the upstream %s: %s", u.Name, u.Error))
		}
	}

	for _, province := range slices.Sorted(maps.Keys(status.ProvinceErrors)) {
		warnings = append(
			warnings,
			fmt.Sprintf("this mirror has refused data from %s: %s", province, status.ProvinceErrors[province]),
		)
	}

	return warnings
}

var (
	headAgeMetric = prometheus.NewDesc("hutong_mirror_head_age_seconds",
		"Age of the latest head that the mirror has from a province.", []string{"province"}, nil)
	differingAnchorsMetric = prometheus.NewDesc("hutong_anchors_differing",
		"Anchors that this release evaluates differently from the stored findings.", []string{"province"}, nil)
	conditionMetric = prometheus.NewDesc("hutong_mirror_condition", "1 while the mirror is in the condition.",
		[]string{"condition"}, nil)
)

// A metricsCollector reports the state as metrics.
type metricsCollector struct{ mirror *Mirror }

// Describe implements prometheus.Collector.
func (metricsCollector) Describe(out chan<- *prometheus.Desc) {
	out <- headAgeMetric
	out <- differingAnchorsMetric
	out <- conditionMetric
}

// Collect implements prometheus.Collector.
func (c metricsCollector) Collect(out chan<- prometheus.Metric) {
	for province, p := range c.mirror.registry.View().Provinces {
		count := float64(len(p.List.DifferingAnchors()))
		out <- prometheus.MustNewConstMetric(differingAnchorsMetric, prometheus.GaugeValue, count, string(province))
		if p.Head != nil {
			out <- prometheus.MustNewConstMetric(
				headAgeMetric,
				prometheus.GaugeValue,
				float64(max(0, c.mirror.server.Now()-p.Head.Issued)),
				string(province),
			)
		}
	}

	state, _ := c.mirror.State()
	for condition, isActive := range map[string]bool{
		"catching-up":    state.CatchingUp,
		"disconnected":   state.LastError != "",
		"clock-in-doubt": c.mirror.ClockDoubtReason() != "",
		"disk-full":      c.mirror.registry.Health().DiskProblem != "",
		"home-failing":   c.mirror.homeLink.Warnings() != nil,
	} {
		value := 0.0
		if isActive {
			value = 1
		}

		out <- prometheus.MustNewConstMetric(conditionMetric, prometheus.GaugeValue, value, condition)
	}
}
