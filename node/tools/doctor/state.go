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
	readLog = advice{operator, "Follow the message. `journalctl -u hutong -n 50` has the details."}
	wait    = advice{
		operator,
		"Wait, and do not restart the node. `hutong status --ready --wait 10m` returns when it is ready.",
	}
	publishNational = advice{
		coordinator,
		"Send the newest national list with `hutong national sign FILE`. If it is due, first sign the next one with `hutong national sign`.",
	}
	publishList = advice{listSigners, "Run `hutong province publish`."}
	signHeads   = advice{
		operator,
		"The cluster needs a leader, correct clocks, and a head key that the national list names. Read the leader's log.",
	}
	newEpoch = advice{
		coordinator,
		"Save any proof with `hutong status evidence`. Once the cause is removed, run `hutong national new-epoch`, sign and publish.",
	}
	publishOrRestore = advice{
		operator,
		"If the province has never published, run `hutong province publish`. Otherwise the cluster has lost its data. The operator restores a backup with `hutong backup restore FILE`, or waits until the cluster has recovered its data from other provinces and `hutong status loss` has a report. If neither is possible, the coordinator runs `hutong national new-epoch CODE` (docs/operate/backup.md).",
	}
	checkMirror = advice{
		operator,
		"Run `hutong doctor` on the mirror, and check that it has its newest bundle. A mirror behind a one-way gate never reports.",
	}
	readmit = advice{
		coordinator,
		"Once the cause is removed, run `hutong national member CODE readmit`, sign and publish.",
	}
	upgrade = advice{
		operator,
		"Install the version of hutong that the other provinces run, one node at a time.",
	}
)

// forCheck has the advice for the checks of /readyz.
var forCheck = map[string]advice{
	"leader": {
		operator,
		"Start the other nodes and check the network between them. A majority must run. Delete no data directory.",
	},
	"tlcp":      startKeyServer,
	"caught-up": wait,
	"recovery": {
		operator,
		"The cluster fetches its data from other provinces. Check with `hutong status federation` that it reaches all of them. If it does and makes no progress, its log may have forked (docs/operate/backup.md). Other provinces refuse nodes with new keys until the coordinator sends them the national list: `hutong national sign FILE --node URL`.",
	},
	"clock": {
		administrator,
		"Check `timedatectl` and NTP on all nodes and correct the clock. No restart is needed.",
	},
	"agreement": {
		operator,
		"Compare `hutong version` on all nodes. Stop the wrong node and run `hutong cluster resync` there (docs/operate/nodes.md).",
	},
	"national-list": publishNational,
	"federation": {
		administrator,
		"Check the link to other provinces and the firewall. `hutong status federation` shows the last errors.",
	},
	"disk": {administrator, "Check the data disk with `df -h` and `dmesg`."},
	"membership": {
		operator,
		"Run `hutong status members` against another node. Replace a removed node under a new id (docs/operate/nodes.md).",
	},
}

var forDeadline = map[expiry.Kind]advice{
	expiry.NationalList: publishNational,
	expiry.TrustList:    publishList,
	expiry.Head:         signHeads,
	expiry.Anchor: {
		authority,
		"Run `hutong issuer init`. The province lists the new key with `hutong province anchor import`, signs and publishes.",
	},
	expiry.ClusterCertificate: {
		operator,
		"Run `hutong province key rotate certificates` and install each bundle on its node. No restart is needed.",
	},
	expiry.ClusterCA: {operator, "Replace the cluster's CA as docs/operate/nodes.md describes."},
	expiry.APICertificate: {
		operator,
		"Run `hutong province key rotate certificates` and install the bundles. Renew a certificate of your own in nodes/NAME of the key directory.",
	},
	expiry.LoginCertificate: renewLogins,
	expiry.TLCPCertificate: {
		operator,
		"Run `hutong province key rotate certificates` and install each bundle on its node. No restart is needed.",
	},
}

// notReady reports the failed checks in the text of /readyz?verbose. It always reports a problem,
// even for an unknown check.
func (r *Report) notReady(text string) {
	before := len(r.Findings)
	for line := range strings.SplitSeq(text, "\n") {
		if failed, ok := strings.CutPrefix(line, "[-] "); ok {
			check, symptom, _ := strings.Cut(failed, ": ")
			a := cmp.Or(forCheck[check], readLog)
			if check == "national-list" && strings.Contains(symptom, "format version") {
				a = upgrade
			}

			r.add(Problem, check, symptom, a)
		}
	}

	if len(r.Findings) == before {
		r.add(Problem, "ready", "the node is not ready and gives no reason", readLog)
	}
}

const followMessage = "Do what the symptom says."

// forWarning has the check and the advice for the known warnings of a node, by their format.
var forWarning = map[string]struct {
	check  string
	advice advice
}{
	operate.DoubleSignWarning:    {"key-server", resetHighWaterMark},
	operate.KeyServerWarning:     {"key-server", startKeyServer},
	operate.HeadsRefusedWarning:  {"head-refused", advice{coordinator, followMessage}},
	operate.PeersAheadWarning:    {"heads-missing", advice{coordinator, followMessage}},
	operate.ContradictionWarning: {"equivocation", advice{coordinator, followMessage}},
	operate.DivergedWarning:      {"diverged", advice{operator, followMessage}},
	operate.EpochWarning:         {"epoch", advice{listSigners, followMessage}},
}

// warning reports a warning of the node as a problem, even an unknown one.
func (r *Report) warning(text string) {
	for format, known := range forWarning {
		if start, _, _ := strings.Cut(format, "%"); strings.HasPrefix(text, start) {
			r.add(Problem, known.check, text, known.advice)
			return
		}
	}

	r.add(Problem, "node", text, readLog)
}

// has reports whether one of the checks has a finding.
func (r *Report) has(checks ...string) bool {
	return slices.ContainsFunc(r.Findings, func(f Finding) bool { return slices.Contains(checks, f.Check) })
}

func (r *Report) state(s *api.NodeState, now trust.Time) {
	for _, m := range s.Missing {
		r.add(Problem, "member", m.String(), advice{
			operator,
			"Run `hutong doctor` on that node. Restart no other node until it is back.",
		})
	}

	r.settings(s.Node, s.Settings, s.Mirror != nil)
	if s.Loss != nil {
		r.add(Problem, "loss", s.Loss.String(), advice{
			operator,
			"Run `hutong province publish`, because removed tokens may work again. Read `hutong status loss`, and acknowledge it once the authorities have resent their changes.",
		})
	}

	for _, warning := range s.Warnings {
		r.warning(warning)
	}

	for _, d := range s.Deadlines {
		if d.Due && d.What == string(expiry.Holidays) {
			r.holidays(d.Detail)
		} else if d.Due {
			const weekend = 3 * 24 * 60 * 60
			r.add(problemIf(d.Until < now+weekend), d.What, d.Detail, cmp.Or(forDeadline[expiry.Kind(d.What)], readLog))
		}
	}

	for _, m := range s.Mirrors {
		// a warning, because this node is well and clients go to another address
		if problem := m.Problem(); problem != "" {
			r.add(Warning, "mirror", problem, checkMirror)
		}
	}

	if own := s.SuspendedProvince(); own != nil { // it explains the age of all other provinces, and nothing can be published
		a := readmit
		if own.Status == string(national.Withdrawn) {
			a = advice{
				operator,
				"A withdrawal is permanent. Send the counters elsewhere, and stop the nodes when nobody needs their records.",
			}
		}

		r.add(Problem, own.Status, own.SuspensionText().String(), a)
		return
	}

	for i := range s.Provinces {
		r.province(&s.Provinces[i])
	}
}

func (r *Report) province(p *api.ProvinceState) {
	switch {
	case !p.IsAdmitted():
		if p.Local && p.Status == string(national.Suspended) {
			r.add(Problem, "suspended", p.SuspensionText().String(), readmit)
		}

		return
	case p.Equivocation != "":
		r.add(Problem, "equivocation", fmt.Sprintf("%s contradicts itself: %s", p.Province, p.Equivocation), newEpoch)
	case p.Local && r.has("heads-missing", "diverged", "epoch"):
		// That finding explains the missing or old data, and publishing at once could do harm.
	case p.TrustList == 0 && p.Local:
		r.add(Problem, "trust-list", fmt.Sprintf("the cluster of %s has no trust list", p.Province), publishOrRestore)
	case p.Freshness != registry.Fresh.String():
		r.stale(p)
	}

	if p.Local {
		r.addRejectedAnchors(p.Province, p.RefusedAnchors)
	}

	r.overdue(p.Overdue)
}

// addRejectedAnchors reports each rejected anchor. A replaced CA certificate is reported once, however
// many anchors depend on it.
func (r *Report) addRejectedAnchors(province trust.Province, anchors []api.RefusedAnchor) {
	reported := map[string]bool{}
	for _, a := range anchors {
		switch {
		case !a.CAReplaced:
			r.add(
				Problem,
				"anchor",
				fmt.Sprintf("%s: anchor %s is rejected: %s: %s", province, a.ID, a.Code, a.Detail),
				advice{
					listSigners,
					"Correct the entry with `hutong province anchor change`, and publish. If its CA is revoked, list a new certificate and withdraw the anchor.",
				},
			)
		case !reported[a.Detail]:
			reported[a.Detail] = true
			r.add(
				Problem,
				"anchor",
				fmt.Sprintf("%s: newer licences are indeterminate until their CA's new certificate is listed: %s",
					province, a.Detail),
				advice{
					listSigners,
					"Ask the CA for its new certificate for the same key. Pass it to `hutong province anchor discover`, import the spreadsheet, and publish. Keep the existing anchors (docs/operate/authorities.md).",
				},
			)
		}
	}
}

// overdue reports all overdue authorities in one finding, because one cause often affects hundreds.
func (r *Report) overdue(all []api.OverdueAuthority) {
	if len(all) == 0 {
		return
	}

	const named = 10
	var names []string
	for _, a := range all[:min(len(all), named)] {
		detail := a.Authority
		if len(a.Sources) > 0 {
			detail += ": " + strings.Join(a.Sources, ", ")
		}

		names = append(names, a.Name+" ("+detail+")")
	}

	r.add(
		Problem,
		"heartbeat",
		fmt.Sprintf("authorities whose heartbeat is overdue: %d, among them %s; their credentials are indeterminate",
			len(all), strings.Join(names, ", ")),
		advice{
			authority,
			"Start the connector or the other program that reports the statuses. If it runs, read its log: a change may wait for `hutong issuer confirm`. `hutong status -o json` lists all of them.",
		},
	)
}

// stale attributes old data to the people who renew its oldest part.
func (r *Report) stale(p *api.ProvinceState) {
	a := signHeads
	switch is := func(part registry.EvidencePart) bool { return p.Oldest == part.String() }; {
	case is(registry.PartNationalList):
		return // it affects all provinces, and its deadline is reported once
	case is(registry.PartNationalHead):
		a = publishNational
	case is(registry.PartNationalFork):
		a = advice{
			coordinator,
			"Two national lists have the same number. Find out who signed them, drop those keys with `hutong national rotate`, and publish the next list.",
		}
	case is(registry.PartFormat):
		a = upgrade
	case p.CatchUp != nil:
		a = advice{operator, "Wait while the node fetches the log. `hutong status` shows the progress."}
	case !p.Local:
		a = advice{
			fmt.Sprintf("the operator of province %s", p.Province),
			"Run `hutong doctor` in that province. If it finds nothing, check the link with `hutong status federation` on both sides.",
		}
	case is(registry.PartTrustList), is(registry.PartListKeys):
		a = publishList
	}

	symptom := fmt.Sprintf("the data of %s is old or missing: %s", p.Province, p.Oldest)
	if p.LastError != "" {
		symptom += "; " + p.LastError
	}

	// a newly admitted province may not have started yet
	r.add(problemIf(p.Local || p.Sequence > 0), "freshness", symptom, a)
}
