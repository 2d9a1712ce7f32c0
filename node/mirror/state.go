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

// State reports where the data comes from and how old it is.
func (m *Mirror) State() api.MirrorState {
	status := m.follower.Status()
	state := api.MirrorState{Upstream: status.BestSource, AsOf: m.registry.View().LatestCommandTime, CatchingUp: !m.caughtUp.Load()}
	state.Home = len(m.cfg.Mirror.Home) > 0
	state.NoSubjectKeys = m.home != nil && m.home.NoSubjectKeys() // a single fetch opens no link
	if state.CatchingUp || disconnected(status) {
		state.LastError = status.Error
	}

	if !status.LastContactAt.IsZero() {
		state.LastContact = trust.TimeOf(status.LastContactAt)
	}

	if !state.AsOf.IsZero() {
		state.AgeSeconds = max(0, int64(m.server.Now()-state.AsOf))
	}

	return state
}

// disconnected reports whether even the best upstream fails, and not only for a province.
func disconnected(status files.Status) bool {
	return status.Error != "" && !slices.Contains(slices.Collect(maps.Values(status.ProvinceErrors)), status.Error)
}

// Clock returns why the mirror's clock is in doubt, or "".
func (m *Mirror) Clock() string { return m.clock.doubt() }

// Warnings returns the problems that need an operator but leave the mirror ready.
func (m *Mirror) Warnings() (all []string) {
	status := m.follower.Status()
	if disk := m.registry.Health().DiskProblem; disk != "" {
		all = append(all, disk)
	}

	all = append(all, m.home.Warnings()...)
	for _, u := range status.Upstreams {
		if u.Error != "" && (u.Name != status.BestSource || disconnected(status)) {
			all = append(all, fmt.Sprintf("this mirror cannot follow the upstream %s: %s", u.Name, u.Error))
		}
	}

	for _, code := range slices.Sorted(maps.Keys(status.ProvinceErrors)) {
		all = append(all, fmt.Sprintf("this mirror has refused data of %s: %s", code, status.ProvinceErrors[code]))
	}

	return all
}

var (
	ageMetric = prometheus.NewDesc(
		"hutong_mirror_head_age_seconds",
		"Age of the mirror's head of a province.",
		[]string{"province"},
		nil,
	)
	conditionMetric = prometheus.NewDesc(
		"hutong_mirror_condition",
		"1 while the mirror is in the condition.",
		[]string{"condition"},
		nil,
	)
)

// A collector reports the state as metrics.
type collector struct{ m *Mirror }

// Describe implements prometheus.Collector.
func (collector) Describe(out chan<- *prometheus.Desc) {
	out <- ageMetric
	out <- conditionMetric
}

// Collect implements prometheus.Collector.
func (c collector) Collect(out chan<- prometheus.Metric) {
	for code, p := range c.m.registry.View().Provinces {
		if p.Head != nil {
			out <- prometheus.MustNewConstMetric(
				ageMetric,
				prometheus.GaugeValue,
				float64(max(0, c.m.server.Now()-p.Head.Issued)),
				string(code),
			)
		}
	}

	state := c.m.State()
	for condition, holds := range map[string]bool{
		"catching-up":    state.CatchingUp,
		"disconnected":   state.LastError != "",
		"clock-in-doubt": c.m.Clock() != "",
		"disk-full":      c.m.registry.Health().DiskProblem != "",
		"home-failing":   c.m.home.Warnings() != nil,
	} {
		value := 0.0
		if holds {
			value = 1
		}

		out <- prometheus.MustNewConstMetric(conditionMetric, prometheus.GaugeValue, value, condition)
	}
}
