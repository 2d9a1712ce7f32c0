package bench

import (
	"fmt"
	"io"
)

// A MirrorReport is the output of `hutong-bench mirror`. Memory and CPU times are 0 on systems
// without /proc.
type MirrorReport struct {
	Bench     string `json:"bench"`
	Lists     int    `json:"lists"`
	Anchors   int    `json:"anchors"` // of each list
	Events    int    `json:"events"`
	Followers int    `json:"followers"`
	CgroupMB  int    `json:"cgroup_mb"` // 0 without a cgroup
	Cores     int    `json:"cores"`

	// idle after a restart, with the lists
	NodeRSS float64 `json:"node_rss_mib"`
	// the peak, from the download of the events to the end of the load
	MirrorRSS float64 `json:"mirror_rss_mib"`
	// the slower of Restart and Verify
	FirstVerdict float64 `json:"first_verdict_s"`
	// median, from the upstream's receipt until the mirror's verdict
	Revocation float64 `json:"revocation_ms"`
	// the same, right after another
	RevocationBusy float64 `json:"revocation_busy_ms"`
	// the slowest
	RevocationMax float64 `json:"revocation_max_ms"`

	Restart Start `json:"mirror_restart"`  // median of 3, with the events
	Verify  Start `json:"verify_registry"` // the same, on the mirror's folder
	Cold    Rates `json:"cold_verdicts"`   // each of another anchor
	Busy    Rates `json:"busy_verdicts"`   // of 8 issuers in each province

	IdleAlone    float64 `json:"idle_upstream_core_percent"`     // with one mirror
	IdleFollowed float64 `json:"followed_upstream_core_percent"` // with the followers too
	IdleDeltas   float64 `json:"idle_deltas_per_interval"`       // that each follower fetched
	IdleBytes    float64 `json:"idle_bytes_per_s"`               // of one mirror

	ListsDownload  Download `json:"lists_download"`
	EventsDownload Download `json:"events_download"`
	WirePerEvent   float64  `json:"wire_bytes_per_event"`
	DiskPerEvent   float64  `json:"disk_bytes_per_event"`
	EventsPerCPU   float64  `json:"events_per_cpu_s"`

	Aims  []MirrorAim `json:"aims"`
	Notes []string    `json:"notes,omitzero"` // what was left out, and why
}

// Rates are verdicts on single codes over HTTP, per second and per second of the server's CPU time.
type Rates struct {
	Node         float64 `json:"node_per_s"`
	Mirror       float64 `json:"mirror_per_s"`
	NodePerCPU   float64 `json:"node_per_cpu_s"`
	MirrorPerCPU float64 `json:"mirror_per_cpu_s"`
}

// A Download is the cost of a mirror's catching up.
type Download struct {
	Seconds float64 `json:"s"`
	CPU     float64 `json:"cpu_s"`      // of the mirror, including its start and its compactions
	Wire    int64   `json:"wire_bytes"` // HTTP in both directions
	Disk    int64   `json:"disk_bytes"` // of the whole folder afterwards
	PeakRSS float64 `json:"rss_peak_mib"`
}

// A MirrorAim compares a figure or a ratio with its aim, at the sizes of the run.
type MirrorAim struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Aim   string  `json:"aim"`
	Met   bool    `json:"met"`
}

// ratio returns a / b, or 0 if b was too small to measure.
func ratio(a, b float64) float64 {
	if b == 0 {
		return 0
	}

	return a / b
}

// judge lists the aims that the run has measured.
func (r *MirrorReport) judge() {
	aim := func(name string, value float64, aim string, met bool) {
		r.Aims = append(r.Aims, MirrorAim{name, round(value, 4), aim, met})
	}

	atMost := func(name string, value, limit float64) {
		aim(name, value, fmt.Sprint("≤ ", limit), value > 0 && value <= limit) // 0 was not measured
	}

	if r.CgroupMB > 0 { // a mirror that the kernel kills fails the run
		atMost("mirror_rss_in_cgroup_mb", round(r.MirrorRSS*(1<<20)/1e6, 0), 512)
	}

	cold := ratio(r.Cold.MirrorPerCPU, r.Cold.NodePerCPU)
	busy := ratio(r.Busy.MirrorPerCPU, r.Busy.NodePerCPU)
	aim("cold_rate_over_node", cold, "≥ 0.9", cold >= 0.9)
	aim("busy_rate_over_node", busy, "≥ 0.9", busy >= 0.9)
	atMost("revocation_max_ms", r.RevocationMax, 1000)
	added := max(0, r.IdleFollowed-r.IdleAlone) * 100 / float64(r.Followers)
	aim("core_percent_of_100_followers", added, "< 5", r.IdleDeltas > 0 && added < 5)
}

// Print writes the report as tables of at most 80 columns.
func (r *MirrorReport) Print(w io.Writer) {
	fmt.Fprintf(w, "%d trust lists of %d anchors and %d events, on %d cores\n\n", r.Lists, r.Anchors, r.Events, r.Cores)
	line := func(what, format string, values ...any) {
		fmt.Fprintf(w, "%-34s %s\n", what, fmt.Sprintf(format, values...))
	}

	start := func(what string, s Start) { line(what, "%.2f s, CPU %.2f s", s.Seconds, s.CPU) }
	download := func(what string, d Download) {
		line(what, "%.1f MiB, %.1f s, CPU %.1f s", mib(d.Wire), d.Seconds, d.CPU)
	}

	line("memory of an idle node", "%.0f MiB", r.NodeRSS)
	line("peak memory of the mirror", "%.0f MiB", r.MirrorRSS)
	start("first verdict, mirror", r.Restart)
	start("first verdict, verify --registry", r.Verify)
	line("verdicts per CPU second, busy", "mirror %.0f, node %.0f", r.Busy.MirrorPerCPU, r.Busy.NodePerCPU)
	line("  each of another anchor", "mirror %.0f, node %.0f", r.Cold.MirrorPerCPU, r.Cold.NodePerCPU)
	line("delay of a revocation", "%.0f ms, busy %.0f ms, at most %.0f ms",
		r.Revocation, r.RevocationBusy, r.RevocationMax)
	line("CPU of the idle upstream", "%.1f %%, with %d followers %.1f %%", r.IdleAlone, r.Followers, r.IdleFollowed)
	line("traffic of an idle mirror", "%.0f bytes a second", r.IdleBytes)
	download("download of the lists", r.ListsDownload)
	download("download of the events", r.EventsDownload)
	line("bytes per event", "%.1f on the wire, %.1f on disk", r.WirePerEvent, r.DiskPerEvent)
	line("events accepted per CPU second", "%.0f", r.EventsPerCPU)
	fmt.Fprintln(w)
	for _, a := range r.Aims {
		result := "MISSED"
		if a.Met {
			result = "met"
		}

		line(a.Name, "%-8g aim %s: %s", a.Value, a.Aim, result)
	}

	for _, note := range r.Notes {
		fmt.Fprintln(w, "Measured", note)
	}
}
