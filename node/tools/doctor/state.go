package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

var (
	adviceReadLog = advice{
		whoOperator,
		"Follow the instructions in the message. `journalctl -u hutong -n 50` has the details.",
	}
	adviceWait = advice{
		whoOperator,
		"Wait, and do not restart the node. `hutong status --ready --wait 10m` returns when the node is ready.",
	}
	advicePublishNationalList = advice{
		whoCoordinator,
		"Send the newest national list with `hutong national sign FILE`. If the list is due for renewal, first sign the next list with `hutong national sign`.",
	}
	advicePublishTrustList = advice{whoListSigners, "Run `hutong province publish`."}
	adviceSignHeads        = advice{
		whoOperator,
		"The cluster needs a leader, correct clocks, and a head key that is in the national list. Read the leader's log.",
	}
	adviceNewEpoch = advice{
		whoCoordinator,
		"Save any proof with `hutong status evidence`. Once the cause is fixed, run `hutong national new-epoch`, then sign and publish.",
	}
	advicePublishOrRestore = advice{
		whoOperator,
		"If the province has never published, run `hutong province publish`. Otherwise the cluster has lost its data. The operator restores a backup with `hutong backup restore FILE`, or waits until the cluster has recovered its data from other provinces and `hutong status loss` has a report. If neither is possible, the coordinator runs `hutong national new-epoch CODE` (docs/operate/backup.md).",
	}
	adviceCheckMirror = advice{
		whoOperator,
		"Run `hutong doctor` on the mirror, and check that it has its newest bundle. A mirror behind a one-way gate never reports.",
	}
	adviceReadmit = advice{
		whoCoordinator,
		"Once the cause is fixed, run `hutong national member CODE readmit`, then sign and publish.",
	}
	adviceUpgrade = advice{
		whoOperator,
		"Install the version of hutong that the other provinces run, one node at a time.",
	}
)

// adviceByReadinessCheck has the advice for the checks of /readyz.
var adviceByReadinessCheck = map[string]advice{
	"leader": {
		whoOperator,
		"Start the other nodes and check the network between them. A majority must be running. Do not delete any data directory.",
	},
	"tlcp":      adviceStartKeyServer,
	"caught-up": adviceWait,
	"recovery": {
		whoOperator,
		"The cluster is fetching its data from other provinces. Use `hutong status federation` to check that it can reach all of them. If it can but makes no progress, its log may have forked (docs/operate/backup.md). Other provinces refuse nodes with new keys until the coordinator sends them the national list: `hutong national sign FILE --node URL`.",
	},
	"clock": {
		whoAdministrator,
		"Check `timedatectl` and NTP on all nodes and correct the clock. No restart is needed.",
	},
	"agreement": {
		whoOperator,
		"Compare `hutong version` on all nodes. Stop the faulty node and run `hutong cluster resync` there (docs/operate/nodes.md).",
	},
	"national-list": advicePublishNationalList,
	"federation": {
		whoAdministrator,
		"Check the connection to other provinces and the firewall. `hutong status federation` shows the last errors.",
	},
	"disk": {whoAdministrator, "Check the data disk with `df -h` and `dmesg`."},
	"membership": {
		whoOperator,
		"Run `hutong status members` against another node. If this node was removed, replace it with a node that has a new ID (docs/operate/nodes.md).",
	},
}

var adviceByDeadline = map[expiry.Kind]advice{
	expiry.KindNationalList: advicePublishNationalList,
	expiry.KindTrustList:    advicePublishTrustList,
	expiry.KindHead:         adviceSignHeads,
	expiry.KindAnchor: {
		whoAuthority,
		"Get a renewed certificate from the CA; the province adds it with `hutong province anchor import --renews` and publishes. If the province issued the certificate, run `hutong issuer init` instead. Only the first certificate to expire is reported; `hutong province anchor list` shows every expiry date.",
	},
	expiry.KindClusterCertificate: {
		whoOperator,
		"Run `hutong province key rotate certificates` and install each bundle on its node. No restart is needed.",
	},
	expiry.KindClusterCA: {whoOperator, "Replace the cluster's CA as docs/operate/nodes.md describes."},
	expiry.KindAPICertificate: {
		whoOperator,
		"Run `hutong province key rotate certificates` and install the bundles. If you supplied your own certificate, renew it in nodes/NAME in the key directory.",
	},
	expiry.KindLoginCertificate: adviceRenewLogins,
	expiry.KindTLCPCertificate: {
		whoOperator,
		"Run `hutong province key rotate certificates` and install each bundle on its node. No restart is needed.",
	},
}

// addReadinessFailures reports the failed checks in the text of /readyz?verbose. It always reports
// a problem, even for an unknown check.
func (r *Report) addReadinessFailures(text string) {
	prevCount := len(r.Findings)
	for line := range strings.SplitSeq(text, "\n") {
		if failure, ok := strings.CutPrefix(line, "[-] "); ok {
			check, symptom, _ := strings.Cut(failure, ": ")
			remedy := cmp.Or(adviceByReadinessCheck[check], adviceReadLog)
			if check == "national-list" && matchesFormat(symptom, operate.UnsupportedFormatFailure) {
				remedy = adviceUpgrade
			}

			r.addFinding(LevelProblem, check, symptom, remedy)
		}
	}

	if len(r.Findings) == prevCount {
		r.addFinding(LevelProblem, "ready", "the node is not ready and did not give a reason", adviceReadLog)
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
	operate.HeadsRefusedWarning:  {"head-refused", advice{whoCoordinator, remedyFollowMessage}},
	operate.PeersAheadWarning:    {"heads-missing", advice{whoCoordinator, remedyFollowMessage}},
	operate.ContradictionWarning: {"equivocation", advice{whoCoordinator, remedyFollowMessage}},
	operate.DivergedWarning:      {"diverged", advice{whoOperator, remedyFollowMessage}},
	operate.NoListInEpochWarning: {"epoch", advice{whoListSigners, remedyFollowMessage}},
}

// addNodeWarning reports a warning of the node as a problem, even an unknown one.
func (r *Report) addNodeWarning(text string) {
	for format, entry := range adviceByWarning {
		if matchesFormat(text, format) {
			r.addFinding(LevelProblem, entry.check, text, entry.advice)
			return
		}
	}

	r.addFinding(LevelProblem, "node", text, adviceReadLog)
}

// matchesFormat reports whether text starts like the format string, up to its first verb. The node
// exports these format strings, so rewording a message does not change the advice for it.
func matchesFormat(text, format string) bool {
	prefix, _, _ := strings.Cut(format, "%")
	return strings.HasPrefix(text, prefix)
}

// hasFinding reports whether one of the checks has a finding.
func (r *Report) hasFinding(checks ...string) bool {
	return slices.ContainsFunc(r.Findings, func(f Finding) bool { return slices.Contains(checks, f.Check) })
}

func (r *Report) checkNodeState(state *api.NodeState, now trust.Time) {
	for _, m := range state.Missing {
		r.addFinding(LevelProblem, "member", m.String(), advice{
			whoOperator,
			"Run `hutong doctor` on that node. Do not restart any other node until that node is back.",
		})
	}

	r.checkSettings(state.Node, state.Settings, state.Mirror != nil)
	if state.Loss != nil {
		r.addFinding(LevelProblem, "loss", state.Loss.String(), advice{
			whoOperator,
			"Run `hutong province publish`, because removed tokens may work again. Read `hutong status loss`, and acknowledge it once the authorities have resent their changes.",
		})
	}

	for _, warning := range state.Warnings {
		r.addNodeWarning(warning)
	}

	for _, d := range state.Deadlines {
		if d.Due && d.What == string(expiry.KindHolidays) {
			r.addHolidayWarning(d.Detail)
		} else if d.Due {
			const longWeekendSeconds = 3 * 24 * 60 * 60
			r.addFinding(
				levelForUrgency(d.Until < now+longWeekendSeconds),
				d.What,
				d.Detail,
				cmp.Or(adviceByDeadline[expiry.Kind(d.What)], adviceReadLog),
			)
		}
	}

	for _, m := range state.Mirrors {
		// This is only a warning, because this node is healthy and clients fail over to another
		// address.
		if problem := m.ProblemDescription(); problem != "" {
			r.addFinding(LevelWarning, "mirror", problem, adviceCheckMirror)
		}
	}

	// The suspension explains why all other provinces' data is old, and nothing can be published.
	if localProvince := state.SuspendedProvince(); localProvince != nil {
		remedy := adviceReadmit
		if localProvince.Status == string(national.Withdrawn) {
			remedy = advice{
				whoOperator,
				"A withdrawal is permanent. Redirect the service counters to other nodes, and stop these nodes once nobody needs their records.",
			}
		}

		r.addFinding(LevelProblem, localProvince.Status, localProvince.SuspensionText().String(), remedy)
		return
	}

	for i := range state.Provinces {
		r.checkProvince(&state.Provinces[i])
	}
}

func (r *Report) checkProvince(p *api.ProvinceState) {
	switch {
	case !p.IsAdmitted():
		if p.Local && p.Status == string(national.Suspended) {
			r.addFinding(LevelProblem, "suspended", p.SuspensionText().String(), adviceReadmit)
		}

		return
	case p.Equivocation != "":
		r.addFinding(LevelProblem, "equivocation",
			fmt.Sprintf("%s has signed contradictory statements: %s", p.Province, p.Equivocation), adviceNewEpoch)
	case p.Local && r.hasFinding("heads-missing", "diverged", "epoch"):
		// That finding explains the missing or old data, and publishing at once could do harm.
	case p.TrustList == 0 && p.Local:
		r.addFinding(LevelProblem, "trust-list",
			fmt.Sprintf("the cluster of %s has no trust list", p.Province), advicePublishOrRestore)
	case p.Freshness != registry.Fresh.String():
		r.addStaleDataFinding(p)
	}

	if p.Local {
		r.addRefusedAnchorFindings(p.Province, p.RefusedAnchors)
		r.checkListSize(p.TrustListSize)
	}

	if omitted := p.RefusedCount - len(p.RefusedAnchors); p.Local && omitted > 0 {
		r.addFinding(LevelProblem, "anchor",
			fmt.Sprintf("%d more anchors are rejected", omitted),
			advice{whoListSigners, "`hutong province anchor list` shows every anchor, and why it is rejected."})
	}

	r.addOverdueHeartbeatFinding(p.Overdue, p.OverdueCount)
	r.addDifferingAnchorsFinding(p)
}

// addDifferingAnchorsFinding reports only a warning, because the remedy begins with finishing the
// upgrade.
func (r *Report) addDifferingAnchorsFinding(p *api.ProvinceState) {
	if p.DifferingCount == 0 {
		return
	}

	symptom := fmt.Sprintf("%s: this release evaluates some anchors differently from the stored results, so their credentials may be indeterminate (%d in total): %s",
		p.Province, p.DifferingCount, strings.Join(p.DifferingAnchors, ", "))
	r.addFinding(LevelWarning, "evaluation", symptom, advice{
		whoOperator,
		"The stored results stay in use. Finish the upgrade or rollback on all nodes, then have that province run `hutong province publish`. If you have not changed releases, treat this as tampering (docs/operate/nodes.md).",
	})
}

// addRefusedAnchorFindings reports each rejected anchor. A replaced CA certificate is reported
// once, however many anchors depend on it.
func (r *Report) addRefusedAnchorFindings(province trust.Province, anchors []api.RefusedAnchor) {
	reportedDetails := map[string]bool{}
	for _, anchor := range anchors {
		switch {
		case !anchor.CAReplaced:
			r.addFinding(
				LevelProblem,
				"anchor",
				fmt.Sprintf("%s: anchor %s is rejected: %s: %s", province, anchor.ID, anchor.Code, anchor.Detail),
				advice{
					whoListSigners,
					"Correct the entry with `hutong province anchor change`, and publish. If its CA is revoked, list a new certificate and withdraw the anchor.",
				},
			)
		case !reportedDetails[anchor.Detail]:
			reportedDetails[anchor.Detail] = true
			r.addFinding(
				LevelProblem,
				"anchor",
				fmt.Sprintf("%s: newer licences are indeterminate until their CA's new certificate is listed: %s",
					province, anchor.Detail),
				advice{
					whoListSigners,
					"Ask the CA for its new certificate for the same key. Pass it to `hutong province anchor discover`, import the spreadsheet, and publish. Keep the existing anchors (docs/operate/authorities.md).",
				},
			)
		}
	}
}

// addOverdueHeartbeatFinding reports all overdue authorities in one finding, because one cause
// often affects hundreds.
func (r *Report) addOverdueHeartbeatFinding(authorities []api.OverdueAuthority, count int) {
	if len(authorities) == 0 {
		return
	}

	const maxNames = 10
	var names []string
	for _, a := range authorities[:min(len(authorities), maxNames)] {
		detail := a.Authority
		if len(a.Sources) > 0 {
			detail += ": " + strings.Join(a.Sources, ", ")
		}

		names = append(names, a.Name+" ("+detail+")")
	}

	r.addFinding(
		LevelProblem,
		"heartbeat",
		fmt.Sprintf("authorities with an overdue heartbeat: %d, including %s; their credentials are indeterminate",
			count, strings.Join(names, ", ")),
		advice{
			whoAuthority,
			"Start the connector, or whichever program reports the statuses. If it is already running, read its log: a change may be waiting for `hutong issuer confirm`. In the console, the province's page lists the overdue authorities.",
		},
	)
}

// addStaleDataFinding reports a province's stale data, and assigns the finding to the people who
// renew its oldest part.
func (r *Report) addStaleDataFinding(p *api.ProvinceState) {
	remedy := adviceSignHeads
	switch oldestIs := func(part registry.EvidencePart) bool { return p.Oldest == part.String() }; {
	case oldestIs(registry.PartNationalList):
		return // it affects all provinces, and its deadline is reported once
	case oldestIs(registry.PartNewerNationalList):
		remedy = advicePublishNationalList
	case oldestIs(registry.PartNationalFork):
		remedy = advice{
			whoCoordinator,
			"Two national lists have the same number. Find out who signed them, drop those keys with `hutong national rotate`, and publish the next list.",
		}
	case oldestIs(registry.PartFormat):
		remedy = adviceUpgrade
	case p.CatchUp != nil:
		remedy = advice{whoOperator, "Wait while the node fetches the log. `hutong status` shows the progress."}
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
	r.addFinding(levelForUrgency(p.Local || p.Sequence > 0), "freshness", symptom, remedy)
}
