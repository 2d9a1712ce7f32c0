package tasks

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

var (
	adviceReadLog = advice{
		WhoOperator,
		"Follow the instructions in the message. `journalctl -u hutong -n 50` has the details.",
	}
	adviceWait = advice{
		WhoOperator,
		"Wait, and do not restart the node. `hutong status --ready --wait 10m` returns when the node is ready.",
	}
	advicePublishNationalList = advice{
		WhoCoordinator,
		"Send the newest national list with `hutong national sign FILE`. If the list is due for renewal, first sign the next list with `hutong national sign`.",
	}
	advicePublishTrustList = advice{WhoListSigners, "Run `hutong province publish`."}
	adviceSignHeads        = advice{
		WhoOperator,
		"The cluster needs a leader, correct clocks, and a head key that is in the national list. Read the leader's log.",
	}
	adviceNewEpoch = advice{
		WhoCoordinator,
		"Save any proof with `hutong status evidence`. Once the cause is fixed, run `hutong national new-epoch`, then sign and publish.",
	}
	advicePublishOrRestore = advice{
		WhoOperator,
		"If the province has never published, run `hutong province publish`. Otherwise the cluster has lost its data. The operator restores a backup with `hutong backup restore FILE`, or waits until the cluster has recovered its data from other provinces and `hutong status loss` has a report. The daily backups are in backup.dir, by default the data directory's name followed by -backups; a pilot needs --no-other-province. If neither is possible, the coordinator runs `hutong national new-epoch CODE` (docs/reference/backup.md).",
	}
	adviceReadmit = advice{
		WhoCoordinator,
		"Once the cause is fixed, run `hutong national member CODE readmit`, then sign and publish.",
	}
	adviceStartKeyServer     = advice{WhoAdministrator, RemedyStartKeyServer}
	adviceResetHighWaterMark = advice{
		WhoAdministrator,
		"After a restore, follow `hutong keys repair --help` on every node. Otherwise treat the node's keys as compromised.",
	}
	adviceUpgrade = advice{
		WhoOperator,
		"Install the version of hutong that the other provinces run, one node at a time.",
	}
)

// adviceByReadinessCheck has the advice for the checks of /readyz.
var adviceByReadinessCheck = map[string]advice{
	"leader": {
		WhoOperator,
		"Start the other nodes and check the network between them. A majority must be running. Do not delete any data directory.",
	},
	"tlcp":      adviceStartKeyServer,
	"caught-up": adviceWait,
	"recovery": {
		WhoOperator,
		"The cluster is fetching its data from other provinces. Use `hutong status federation` to check that it can reach all of them. If it can but makes no progress, its log may have forked (docs/reference/backup.md). Other provinces refuse nodes with new keys until the coordinator sends them the national list: `hutong national sign FILE --node URL`.",
	},
	"clock": {
		WhoAdministrator,
		"Check `timedatectl` and NTP on all nodes and correct the clock. No restart is needed.",
	},
	"agreement": {
		WhoOperator,
		"Compare `hutong version` on all nodes. Stop the faulty node and run `hutong cluster resync` there (docs/reference/nodes.md).",
	},
	"national-list": advicePublishNationalList,
	"federation": {
		WhoAdministrator,
		"Check the connection to other provinces and the firewall. `hutong status federation` shows the last errors.",
	},
	"disk": {WhoAdministrator, "Check the data disk with `df -h` and `dmesg`."},
	"membership": {
		WhoOperator,
		"Run `hutong status members` against another node. If this node was removed, replace it with a node that has a new ID (docs/operate/runbook.md).",
	},
}

// addReadinessFailures reports the failed checks in the text of /readyz?verbose. It always reports
// a problem, even for an unknown check.
func (r *report) addReadinessFailures(text string) {
	prevCount := len(r.tasks)
	for line := range strings.SplitSeq(text, "\n") {
		if failure, ok := strings.CutPrefix(line, "[-] "); ok {
			check, symptom, _ := strings.Cut(failure, ": ")
			remedy := cmp.Or(adviceByReadinessCheck[check], adviceReadLog)
			if check == "national-list" && matchesFormat(symptom, operate.UnsupportedFormatFailure) {
				remedy = adviceUpgrade
			}

			r.addTask(LevelProblem, check, symptom, remedy)
		}
	}

	if len(r.tasks) == prevCount {
		r.addTask(LevelProblem, "ready", "the node is not ready and did not give a reason", adviceReadLog)
	}
}

const remedyFollowMessage = "Follow the instructions in the message."

// adviceByWarning holds the check name and the advice for each known warning of a node, keyed by
// the warning's format string.
var adviceByWarning = map[string]struct {
	check  string
	advice advice
}{
	operate.DoubleSignWarning:    {"key-server", adviceResetHighWaterMark},
	operate.KeyServerWarning:     {"key-server", adviceStartKeyServer},
	operate.HeadsRefusedWarning:  {"head-refused", advice{WhoCoordinator, remedyFollowMessage}},
	operate.PeersAheadWarning:    {"heads-missing", advice{WhoCoordinator, remedyFollowMessage}},
	operate.ContradictionWarning: {"equivocation", advice{WhoCoordinator, remedyFollowMessage}},
	operate.DivergedWarning:      {"diverged", advice{WhoOperator, remedyFollowMessage}},
	operate.NoListInEpochWarning: {"epoch", advice{WhoListSigners, remedyFollowMessage}},
}

// addNodeWarning reports a warning of the node as a problem, even an unknown one.
func (r *report) addNodeWarning(text string) {
	for format, entry := range adviceByWarning {
		if matchesFormat(text, format) {
			r.addTask(LevelProblem, entry.check, text, entry.advice)
			return
		}
	}

	r.addTask(LevelProblem, "node", text, adviceReadLog)
}

// matchesFormat reports whether text starts like the format string, up to its first verb. The node
// exports these format strings, so rewording a message does not change the advice for it.
func matchesFormat(text, format string) bool {
	prefix, _, _ := strings.Cut(format, "%")
	return strings.HasPrefix(text, prefix)
}

// hasTask reports whether one of the checks has a task.
func (r *report) hasTask(checks ...string) bool {
	return slices.ContainsFunc(r.tasks, func(task Task) bool { return slices.Contains(checks, task.Check) })
}

func (r *report) checkNodeState(state *api.NodeState, now trust.Time) {
	for _, m := range state.Missing {
		r.addTask(LevelProblem, "member", m.String(), advice{
			WhoOperator,
			"Run `hutong doctor` on that node. Do not restart any other node until that node is back.",
		})
	}

	r.checkSettings(state.Node, state.Settings, state.Mirror != nil)
	if state.Loss != nil {
		r.addTask(LevelProblem, "loss", state.Loss.String(), advice{
			WhoOperator,
			"Run `hutong province publish`, because removed tokens may work again. Read `hutong status loss`, and acknowledge it once the authorities have resent their changes. Unless other provinces completed the recovery, the licences of authorities without a connector are indeterminate until then.",
		})
	}

	for _, warning := range state.Warnings {
		r.addNodeWarning(warning)
	}

	for _, d := range state.Deadlines {
		r.tasks = append(r.tasks, ForDeadline(d, now)...)
	}

	r.checkMirrors(state.Mirrors, now)

	// The suspension explains why all other provinces' data is old, and nothing can be published.
	if localProvince := state.SuspendedProvince(); localProvince != nil {
		remedy := adviceReadmit
		if localProvince.Status == string(national.Withdrawn) {
			remedy = advice{
				WhoOperator,
				"A withdrawal is permanent. Redirect the service counters to other nodes, and stop these nodes once nobody needs their records.",
			}
		}

		r.addTask(LevelProblem, localProvince.Status, localProvince.SuspensionText().String(), remedy)
		return
	}

	for i := range state.Provinces {
		firstNewTask := len(r.tasks)
		r.checkProvince(&state.Provinces[i])
		for j := firstNewTask; j < len(r.tasks); j++ {
			r.tasks[j].Province = state.Provinces[i].Province
		}
	}
}

func (r *report) checkProvince(p *api.ProvinceState) {
	switch {
	case !p.IsAdmitted():
		if p.Local && p.Status == string(national.Suspended) {
			r.addTask(LevelProblem, "suspended", p.SuspensionText().String(), adviceReadmit)
		}

		return
	case p.Equivocation != "":
		r.addTask(LevelProblem, "equivocation",
			fmt.Sprintf("%s has signed contradictory statements: %s", p.Province, p.Equivocation), adviceNewEpoch)
	case p.Local && r.hasTask("heads-missing", "diverged", "epoch"):
		// That task explains the missing or old data, and publishing at once could do harm.
	case p.TrustList == 0 && p.Local:
		r.addTask(LevelProblem, "trust-list",
			fmt.Sprintf("the cluster of %s has no trust list", p.Province), advicePublishOrRestore)
	case p.Freshness != registry.Fresh.String():
		r.addStaleDataTask(p)
	}

	if p.Shrunk != "" {
		r.addTask(LevelWarning, "shrunk", fmt.Sprintf("the trust list of %s has dropped earlier content", p.Province),
			advice{WhoCoordinator, "No honest node publishes such a list. Ask the member who signed it."})
	}

	if p.Local {
		r.addRefusedAnchorTasks(p.Province, p.RefusedAnchors)
		r.checkListSize(p.TrustListSize)
	}

	if omitted := p.RefusedCount - len(p.RefusedAnchors); p.Local && omitted > 0 {
		r.addTask(LevelProblem, "anchor",
			fmt.Sprintf("%d more anchors are rejected", omitted),
			advice{WhoListSigners, "`hutong province anchor list` shows every anchor, and why it is rejected."})
	}

	r.addOverdueHeartbeatTask(p.Overdue, p.OverdueCount)
	r.addDifferingAnchorsTask(p)
}

// addDifferingAnchorsTask reports only a warning, because the remedy begins with finishing the
// upgrade.
func (r *report) addDifferingAnchorsTask(p *api.ProvinceState) {
	if p.DifferingCount == 0 {
		return
	}

	symptom := fmt.Sprintf("%s: this release evaluates some anchors differently from the stored results, so their credentials may be indeterminate (%d in total): %s",
		p.Province, p.DifferingCount, strings.Join(p.DifferingAnchors, ", "))
	r.addTask(LevelWarning, "evaluation", symptom, advice{
		WhoOperator,
		"The stored results stay in use. Finish the upgrade on all nodes, then have that province run `hutong province publish`. If you have not changed releases, treat this as tampering (docs/reference/nodes.md).",
	})
}

// addRefusedAnchorTasks reports each rejected anchor. A replaced CA certificate is reported
// once, however many anchors depend on it.
func (r *report) addRefusedAnchorTasks(province trust.Province, anchors []api.RefusedAnchor) {
	reportedDetails := map[string]bool{}
	for _, anchor := range anchors {
		switch {
		case strings.HasPrefix(anchor.Detail, "single: "): // the detail starts with the member at fault
			r.addTask(
				LevelProblem,
				"anchor",
				fmt.Sprintf("%s: anchor %s is rejected: %s", province, anchor.ID, anchor.Detail),
				advice{
					WhoListSigners,
					"Ask the coordinator to restore the grant, or to admit the signer or its CA. Then enrol the signer again with `hutong province enrol`.",
				},
			)
		case !anchor.CAReplaced:
			r.addTask(
				LevelProblem,
				"anchor",
				fmt.Sprintf("%s: anchor %s is rejected: %s", province, anchor.ID, anchor.Detail),
				advice{
					WhoListSigners,
					"Correct the entry with `hutong province anchor change`, and publish. If its CA is revoked, list a new certificate and withdraw the anchor.",
				},
			)
		case !reportedDetails[anchor.Detail]:
			reportedDetails[anchor.Detail] = true
			r.addTask(
				LevelProblem,
				"anchor",
				fmt.Sprintf("%s: newer licences are indeterminate until their CA's new certificate is listed: %s",
					province, anchor.Detail),
				advice{
					WhoListSigners,
					"Ask the CA for its new certificate for the same key. Pass it to `hutong province enrol`, and choose it in the menu. Keep the existing anchors (docs/reference/authorities.md).",
				},
			)
		}
	}
}

// addOverdueHeartbeatTask reports all overdue authorities in one task, because one cause
// often affects hundreds.
func (r *report) addOverdueHeartbeatTask(authorities []api.OverdueAuthority, count int) {
	if len(authorities) == 0 {
		return
	}

	var names []string
	for _, a := range authorities[:min(len(authorities), maxNamesInTask)] {
		detail := a.Authority
		if len(a.Sources) > 0 {
			detail += ": " + strings.Join(a.Sources, ", ")
		}

		names = append(names, a.Name+" ("+detail+")")
	}

	r.addTask(
		LevelProblem,
		"heartbeat",
		fmt.Sprintf("authorities with an overdue heartbeat: %d, including %s; their credentials are indeterminate",
			count, strings.Join(names, ", ")),
		advice{
			WhoAuthority,
			"Start the connector, or whichever program reports the statuses. If it is already running, read its log: a change may be waiting for `hutong issuer confirm`. In the console, the province's page lists the overdue authorities.",
		},
	)
}

// addStaleDataTask reports a province's stale data, and assigns the task to the people who
// renew its oldest part.
func (r *report) addStaleDataTask(p *api.ProvinceState) {
	remedy := adviceSignHeads
	oldestIs := func(part registry.EvidencePart) bool { return p.Oldest == part.String() }
	switch {
	case oldestIs(registry.PartNationalList):
		return // it affects all provinces, and its deadline is reported once
	case oldestIs(registry.PartNewerNationalList):
		remedy = advicePublishNationalList
	case oldestIs(registry.PartNationalFork):
		remedy = advice{
			WhoCoordinator,
			"Two national lists have the same number. Find out who signed them, drop those keys with `hutong national rotate`, and publish the next list.",
		}
	case oldestIs(registry.PartFormat):
		remedy = adviceUpgrade
	case p.CatchUp != nil:
		remedy = advice{WhoOperator, "Wait while the node fetches the log. `hutong status` shows the progress."}
	case !p.Local:
		remedy = advice{
			fmt.Sprintf("the operator of province %s", p.Province),
			"Run `hutong doctor` in that province. If it finds nothing, check the connection with `hutong status federation` on both sides.",
		}
	case oldestIs(registry.PartTrustList), oldestIs(registry.PartListKeys):
		remedy = advicePublishTrustList
	}

	symptom := fmt.Sprintf("the data of %s is stale or missing: %s", p.Province, p.Oldest)
	if p.LastError != "" {
		symptom += "; " + p.LastError
	}

	// A newly admitted province may not have started yet.
	r.addTask(levelForUrgency(p.Local || p.Sequence > 0), "freshness", symptom, remedy)
}
