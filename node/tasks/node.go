package tasks

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// minFreeDiskShare is the share of the data disk that should stay free.
const minFreeDiskShare = 0.2

// NodeFacts are what a node or a mirror reports about itself, in English. A zero field causes no
// task, so the caller must report what it could not find out.
type NodeFacts struct {
	State api.NodeState
	// Unready is the text of /readyz?verbose if the server is not ready.
	Unready      string
	CRLs         api.CRLs
	Metrics      map[string]float64 // the samples, keyed by their name with its labels
	HasTrialRoot bool               // see national.Document.HasTrialRoot
}

// ForNode returns the tasks that follow from the facts, unsorted.
func ForNode(facts *NodeFacts, now trust.Time) []Task {
	var r report
	if facts.Unready != "" {
		r.addReadinessFailures(facts.Unready)
	}

	r.checkNodeState(&facts.State, now)
	if mirror := facts.State.Mirror; mirror != nil {
		adaptAdviceToMirror(r.tasks, mirror)
		r.checkMirrorSubjectKeys(mirror)
	}

	if facts.HasTrialRoot {
		r.addTask(
			LevelWarning,
			"trial-root",
			"the national list contains a root that the coordinator created itself, which is for trials only: 电子签名法 requires a licensed CA",
			advice{
				WhoCoordinator,
				"Before production, add the state's roots with `hutong national root add`, and remove the trial root with `hutong national root remove`.",
			},
		)
	}

	r.checkCRLs(facts.CRLs)
	r.checkMetrics(facts.Metrics, now)
	r.checkStores(facts.Metrics)
	r.checkUsageRecordDelivery(&facts.State, facts.Metrics)
	return r.tasks
}

// checkMetrics checks the samples without labels. It skips a check whose metric is absent.
func (r *report) checkMetrics(samples map[string]float64, now trust.Time) {
	r.checkUsageRecords(samples)
	if free, ok := samples["hutong_disk_free_bytes"]; ok {
		r.tasks = append(r.tasks, ForDisk(free, samples["hutong_disk_size_bytes"])...)
	}

	openFiles := samples["process_open_fds"]
	maxFiles := samples["process_max_fds"]
	if maxFiles > 0 && openFiles > 0.8*maxFiles {
		r.addTask(LevelWarning, "open-files",
			fmt.Sprintf("the node has %d files open, and the limit is %d", int64(openFiles), int64(maxFiles)),
			advice{WhoAdministrator, "Raise LimitNOFILE with `systemctl edit hutong` and restart the node."})
	}

	r.checkBackups(samples, now)
}

// checkBackups reports why the daily backup failed, or else that no recent backup exists.
func (r *report) checkBackups(samples map[string]float64, now trust.Time) {
	dueAt, hasDueTime := samples["hutong_backup_due_timestamp_seconds"]
	switch {
	case samples[`hutong_backup_failing{reason="space"}`] > 0:
		r.addTask(LevelWarning, "backup",
			"the daily backup was skipped, because it would leave less than a fifth of its disk free",
			advice{
				WhoAdministrator,
				"Make room on that disk, or set backup.dir to a folder on a larger one (docs/operate/routine.md). The node tries again every hour.",
			})
	case samples[`hutong_backup_failing{reason="error"}`] > 0:
		r.addTask(LevelWarning, "backup", "the daily backup failed",
			advice{
				WhoAdministrator,
				"The node's log has the error. Check that the node can write to backup.dir (docs/operate/routine.md). It tries again every hour.",
			})
	case hasDueTime && dueAt < float64(now):
		task := r.addTask(LevelWarning, "backup", "this node has no record of a cluster backup in the last two days",
			advice{
				WhoOperator,
				"A node that has the province's data saves a backup by itself within five minutes. If this task stays, run the command, in the key directory or with an operator's profile.",
			})
		task.Command = "hutong backup save manual-$(date -I).backup" // a backup never overwrites a file
	}
}

// ForDisk returns the task for a data disk that is filling up, or nothing.
func ForDisk(freeBytes, totalBytes float64) []Task {
	var r report
	if freeBytes < totalBytes*minFreeDiskShare {
		r.addTask(
			levelForUrgency(freeBytes < 1<<30),
			"disk-space",
			fmt.Sprintf("only %d of %d MiB are free on the data disk", int64(freeBytes)>>20, int64(totalBytes)>>20),
			advice{
				WhoAdministrator,
				"Enlarge the disk or delete files outside dataDir. If the node stopped with exit code 75, run `hutong node compact --free-reserve` and start it.",
			},
		)
	}

	return r.tasks
}

// ParseMetrics returns the samples of Prometheus text, keyed by their name with its labels.
func ParseMetrics(text string) map[string]float64 {
	samples := map[string]float64{}
	for line := range strings.SplitSeq(text, "\n") {
		name, number, _ := strings.Cut(line, " ")
		if value, err := strconv.ParseFloat(number, 64); err == nil {
			samples[name] = value
		}
	}

	return samples
}
