package soak

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/node/api/client"
)

const sampleIntervalDays = 4

const (
	stateDir = "state"
	// maxEventBytes bounds the disk space of a status event. Every node stores the events of all
	// provinces, and never deletes one.
	maxEventBytes = 128
	// statusEventsRow is the row of Report.Done that counts those events.
	statusEventsRow = "status events"
)

// A gauge is a resource of a node. Resources that grow by design have gauges of their own, so that
// they hide no leak in the others.
type gauge struct {
	name          string
	source        string // a metric, a line of handleUsage, a subdirectory of the data directory, "other" or "log"
	unit          float64
	allowedGrowth int // from the second quarter of a run to the last
	limit         int // replaces allowedGrowth for a resource that starts empty and fills up
}

var gauges = []gauge{
	{"goroutines", "go_goroutines", 1, 25, 0},
	// The record store merges at 16 files, and the state at 4 files for each of three key ranges.
	{"open files: Pebble's", openSSTables, 1, 0, 64},
	// calls inside the cluster leave connections open for a minute
	{"open files: other", openOthers, 1, 15, 0},
	// two databases, each with two memtables of 16 MiB and a cache of 8 MiB
	{"heap: Pebble's, KiB", heapPebble, 1024, 0, 80 << 10},
	// three connections to and from each of two members, with 256 KiB each
	{"heap: Raft's, KiB", heapRaft, 1024, 0, 4 << 10},
	{"heap: other, KiB", heapOthers, 1024, 1 << 10, 0},
	// four memtables of 16 MiB, and as much garbage
	{"resident memory, KiB", "process_resident_memory_bytes", 1024, 128 << 10, 0},
	{"disk: state, KiB", stateDir, 1024, 32 << 10, 0}, // plus maxEventBytes for each event
	{"disk: Raft, KiB", "raft", 1024, 64 << 10, 0},
	{"disk: records, KiB", "records", 1024, 32 << 10, 0},
	{"disk: changes, KiB", "changes", 1024, 0, 5 * 256}, // a bounded history of each member's trust list
	{"disk: other, KiB", "other", 1024, 16, 0},
	{"log, KiB", "log", 1024, 1 << 10, 0},
}

// sampleResources measures the nodes that never restart, and records their mean.
func (w *world) sampleResources(ctx context.Context) error {
	nodes := w.members[0].servers
	if w.today%sampleIntervalDays != 0 || len(w.members[0].liveServers()) < len(nodes) {
		return nil
	}

	quarter := (w.today - 1) * 4 / w.Days
	totals := map[string]float64{}
	for _, s := range nodes {
		if err := errors.Join(s.measureProcess(ctx, totals, quarter), s.measureFiles(totals)); err != nil {
			return fmt.Errorf("measuring node %s: %w", s.Name, err)
		}
	}

	var values []int
	for _, g := range gauges {
		if totals[g.source] == 0 && g.source != openSSTables {
			return fmt.Errorf("measuring %s: no value was reported", g.name)
		}

		values = append(values, int(totals[g.source]/g.unit)/len(nodes))
	}

	w.report.samples[quarter] = append(w.report.samples[quarter], values)
	w.Progress(fmt.Sprintf("day %d of %d: %v", w.today, w.Days, values))
	return nil
}

// measureProcess collects the garbage, saves the quarter's profiles beside the node's log, and adds
// its metrics to totals.
func (s *server) measureProcess(ctx context.Context, totals map[string]float64, quarter int) error {
	profiler, err := client.New("http://"+s.profilerAddress, client.Config{})
	if err != nil {
		return err
	}
	defer profiler.Close()

	usage, err := profiler.FetchRaw(ctx, "/usage")
	if err != nil {
		return err
	}

	for _, name := range []string{"goroutine", "heap"} {
		profile, err := profiler.FetchRaw(ctx, "/debug/pprof/"+name)
		if err != nil {
			return err
		}

		if err := os.WriteFile(fmt.Sprintf("%s.%s-%d", s.ConfigFile, name, quarter+1), profile, 0o600); err != nil {
			return err
		}
	}

	metrics, err := s.Client.FetchRaw(ctx, "/metrics")
	for line := range strings.SplitSeq(string(usage)+string(metrics), "\n") {
		name, text, _ := strings.Cut(line, " ")
		if value, err := strconv.ParseFloat(text, 64); err == nil {
			totals[name] += value
		}
	}

	return err
}

// measureFiles adds the sizes of the node's files to totals.
func (s *server) measureFiles(totals map[string]float64) error {
	logInfo, err := os.Stat(s.ConfigFile + ".log")
	if err != nil {
		return err
	}

	totals["log"] += float64(logInfo.Size())
	return fs.WalkDir(os.DirFS(s.DataDir()), ".", func(path string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}

		if errors.Is(err, fs.ErrNotExist) {
			return nil // the node has just removed the file
		} else if err != nil {
			return err
		}

		part, _, _ := strings.Cut(path, "/")
		if part == "batch-index" { // the index grows with the log, as the state does
			part = stateDir
		}

		if !slices.ContainsFunc(gauges, func(g gauge) bool { return g.source == part }) {
			part = "other"
		}

		totals[part] += float64(info.Size())
		return nil
	})
}
