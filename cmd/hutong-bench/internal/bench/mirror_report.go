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

	// NodeRSS is the memory of the idle node after a restart, with the lists loaded.
	NodeRSS float64 `json:"node_rss_mib"`
	// MirrorRSS is the mirror's peak memory, from the download of the events to the end of the
	// load.
	MirrorRSS float64 `json:"mirror_rss_mib"`
	// FirstVerdict is the slower of Restart and Verify.
	FirstVerdict float64 `json:"first_verdict_s"`
	// Revocation is the median time from the upstream's receipt until the mirror's verdict.
	Revocation float64 `json:"revocation_ms"`
	// RevocationBusy is the same median for revocations that immediately follow another.
	RevocationBusy float64 `json:"revocation_busy_ms"`
	// RevocationMax is the time of the slowest revocation.
	RevocationMax float64 `json:"revocation_max_ms"`

	Restart StartupCost  `json:"mirror_restart"`  // median of 3, with the events
	Verify  StartupCost  `json:"verify_registry"` // the same, on the mirror's data directory
	Cold    VerdictRates `json:"cold_verdicts"`   // each code is from a different anchor
	Busy    VerdictRates `json:"busy_verdicts"`   // codes from 8 issuers in each province

	IdleAlone    float64 `json:"idle_upstream_core_percent"`     // with one mirror
	IdleFollowed float64 `json:"followed_upstream_core_percent"` // with the followers too
	IdleDeltas   float64 `json:"idle_deltas_per_interval"`       // deltas that each follower fetched
	IdleBytes    float64 `json:"idle_bytes_per_s"`               // of one mirror

	ListsDownload  DownloadCost `json:"lists_download"`
	EventsDownload DownloadCost `json:"events_download"`
	WirePerEvent   float64      `json:"wire_bytes_per_event"`
	DiskPerEvent   float64      `json:"disk_bytes_per_event"`
	EventsPerCPU   float64      `json:"events_per_cpu_s"`

	Aims  []MirrorAim `json:"aims"`
	Notes []string    `json:"notes,omitzero"` // what was left out, and why
}

// VerdictRates are verdicts on single codes over HTTP, per second and per second of the server's
// CPU time.
type VerdictRates struct {
	Node         float64 `json:"node_per_s"`
	Mirror       float64 `json:"mirror_per_s"`
	NodePerCPU   float64 `json:"node_per_cpu_s"`
	MirrorPerCPU float64 `json:"mirror_per_cpu_s"`
}

// A DownloadCost is the cost of a mirror's catching up.
type DownloadCost struct {
	Seconds float64 `json:"s"`
	CPU     float64 `json:"cpu_s"`      // of the mirror, including its start and its compactions
	Wire    int64   `json:"wire_bytes"` // HTTP in both directions
	Disk    int64   `json:"disk_bytes"` // of the whole data directory afterwards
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

// evaluateAims compares the measured figures with their aims and fills in r.Aims.
func (r *MirrorReport) evaluateAims() {
	aim := func(name string, value float64, aim string, isMet bool) {
		r.Aims = append(r.Aims, MirrorAim{name, round(value, 4), aim, isMet})
	}

	addUpperLimit := func(name string, value, limit float64) {
		aim(name, value, fmt.Sprint("≤ ", limit), value > 0 && value <= limit) // 0 means not measured
	}

	if r.CgroupMB > 0 { // a mirror that the kernel kills fails the run
		addUpperLimit("mirror_rss_in_cgroup_mb", round(r.MirrorRSS*(1<<20)/1e6, 0), 512)
	}

	coldRatio := ratio(r.Cold.MirrorPerCPU, r.Cold.NodePerCPU)
	busyRatio := ratio(r.Busy.MirrorPerCPU, r.Busy.NodePerCPU)
	aim("cold_rate_over_node", coldRatio, "≥ 0.9", coldRatio >= 0.9)
	aim("busy_rate_over_node", busyRatio, "≥ 0.9", busyRatio >= 0.9)
	addUpperLimit("revocation_max_ms", r.RevocationMax, 1000)
	followerPercent := max(0, r.IdleFollowed-r.IdleAlone) * 100 / float64(r.Followers)
	aim("core_percent_of_100_followers", followerPercent, "< 5", r.IdleDeltas > 0 && followerPercent < 5)
}

// Print writes the report as tables of at most 80 columns.
func (r *MirrorReport) Print(w io.Writer) {
	fmt.Fprintf(w, "%d trust lists of %d anchors and %d events, on %d cores\n\n", r.Lists, r.Anchors, r.Events, r.Cores)
	printRow := func(label, format string, values ...any) {
		fmt.Fprintf(w, "%-34s %s\n", label, fmt.Sprintf(format, values...))
	}

	printStartup := func(label string, s StartupCost) { printRow(label, "%.2f s, CPU %.2f s", s.Seconds, s.CPU) }
	printDownload := func(label string, d DownloadCost) {
		printRow(label, "%.1f MiB, %.1f s, CPU %.1f s", mib(d.Wire), d.Seconds, d.CPU)
	}

	printRow("memory of an idle node", "%.0f MiB", r.NodeRSS)
	printRow("peak memory of the mirror", "%.0f MiB", r.MirrorRSS)
	printStartup("first verdict, mirror", r.Restart)
	printStartup("first verdict, verify --registry", r.Verify)
	printRow("verdicts per CPU second, busy", "mirror %.0f, node %.0f", r.Busy.MirrorPerCPU, r.Busy.NodePerCPU)
	printRow("  each of another anchor", "mirror %.0f, node %.0f", r.Cold.MirrorPerCPU, r.Cold.NodePerCPU)
	printRow("delay of a revocation", "%.0f ms, busy %.0f ms, at most %.0f ms",
		r.Revocation, r.RevocationBusy, r.RevocationMax)
	printRow("CPU of the idle upstream", "%.1f %%, with %d followers %.1f %%", r.IdleAlone, r.Followers, r.IdleFollowed)
	printRow("traffic of an idle mirror", "%.0f bytes a second", r.IdleBytes)
	printDownload("download of the lists", r.ListsDownload)
	printDownload("download of the events", r.EventsDownload)
	printRow("bytes per event", "%.1f on the wire, %.1f on disk", r.WirePerEvent, r.DiskPerEvent)
	printRow("events accepted per CPU second", "%.0f", r.EventsPerCPU)
	fmt.Fprintln(w)
	for _, a := range r.Aims {
		result := "MISSED"
		if a.Met {
			result = "met"
		}

		printRow(a.Name, "%-8g aim %s: %s", a.Value, a.Aim, result)
	}

	for _, note := range r.Notes {
		fmt.Fprintln(w, "Measured", note)
	}
}
