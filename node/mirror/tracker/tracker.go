// Package tracker is a node's side of the link to the mirrors of its province. Package home is the
// mirror's side.
//
// The province's signed settings say which mirrors exist. Each mirror periodically reports its
// version and its heads to one node, which computes its lag. The nodes copy these reports from each
// other, so an operator sees all mirrors at any node. Reports are not part of the Raft state, and
// no verdict depends on one.
//
// The package also accepts the mirrors' usage records, and gives subject keys to those mirrors that
// the operator has chosen. While the cluster recovers from a backup, it takes back newer data that
// a mirror still has. That data is signed or proven, so the mirror need not be trusted.
package tracker

import (
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/reports"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	// maxLagSeconds is the lag or silence after which a mirror is no longer considered current.
	// Mirrors report every ten seconds.
	maxLagSeconds = 60
	// saveInterval is how often the reports are written. The file serves only to distinguish, after
	// a restart, a mirror that has gone silent from one that has never reported.
	saveInterval = time.Minute
)

// Config configures a Tracker.
type Config struct {
	AdmittedMirrors func() []access.Principal // ordered by name
	View            func() *registry.View
	Registry        Registry
	Now             func() trust.Time
}

// A Tracker holds the last report of each mirror. It is safe for concurrent use.
type Tracker struct {
	cfg     Config
	reports *reports.Store[storedReport] // by the mirror's name
}

// A storedReport is what a node keeps of an api.MirrorReport.
type storedReport struct {
	api.AdmittedMirror                   // without Name, Region and Health
	Settings           api.SettingsStamp `json:",omitzero"`

	// These are set if the report arrived during a recovery.
	Recovery     trust.Time     `json:",omitzero"` // when the recovery began
	NationalList uint64         `json:",omitzero"`
	Own          api.MirrorHead `json:",omitzero"` // the mirror's head of the node's province
}

// IsNewerThan reports whether this report is later than other. The settings number breaks ties,
// because a mirror that has adopted new settings reports twice in one second.
func (r storedReport) IsNewerThan(other storedReport) bool {
	return r.LastContact > other.LastContact ||
		(r.LastContact == other.LastContact && r.Settings.Number > other.Settings.Number)
}

// ReceivedAt implements reports.Report.
func (r storedReport) ReceivedAt() trust.Time { return r.LastContact }

// IsWellFormed implements reports.Report.
func (r storedReport) IsWellFormed() bool { return !r.LastContact.IsZero() }

// open completes storeCfg, which says where the reports are saved and copied from.
func (t *Tracker) open(cfg Config, storeCfg reports.Config[storedReport]) {
	t.cfg = cfg
	storeCfg.Now = cfg.Now
	storeCfg.MinSavePause = saveInterval
	storeCfg.IsObsolete = func(name string, _ storedReport) bool {
		return !slices.ContainsFunc(cfg.AdmittedMirrors(), func(p access.Principal) bool { return p.Name == name })
	}
	t.reports = reports.Open(storeCfg)
}

// RecordReport stores a report from the named mirror.
func (t *Tracker) RecordReport(name string, report *api.MirrorReport) {
	view := t.cfg.View()
	stored := storedReport{
		AdmittedMirror: api.AdmittedMirror{
			LastContact:    t.cfg.Now(),
			WaitingSeconds: max(report.WaitingSeconds, 0),
			RecordsLost:    report.RecordsLost,
			Certificate:    report.Certificate,
		},
	}
	stored.Release = report.Release
	stored.FormatVersion = report.FormatVersion
	stored.Settings = report.Settings
	stored.LagSeconds, stored.Lacking = computeLag(HeadSummaries(view), report.Heads, stored.LastContact)
	if view.Recovery != nil {
		stored.Recovery = view.Recovery.StartedAt
		stored.NationalList = report.NationalList
		isLocal := func(h api.MirrorHead) bool { return h.Province == view.LocalProvince }
		if i := slices.IndexFunc(report.Heads, isLocal); i >= 0 {
			stored.Own = report.Heads[i]
		}
	}

	t.reports.Put(name, stored)
}

// HeadSummaries returns summaries of the admitted provinces' heads in a view.
func HeadSummaries(v *registry.View) []api.MirrorHead {
	heads := []api.MirrorHead{}
	for _, province := range v.ProvinceCodes() {
		if p := v.Provinces[province]; p.Head != nil && p.Entry != nil && p.Entry.Status == national.Admitted {
			heads = append(heads, HeadSummary(p.Head))
		}
	}

	return heads
}

// HeadSummary returns the summary of a head.
func HeadSummary(h *head.Document) api.MirrorHead {
	return api.MirrorHead{
		Province: h.Province,
		Epoch:    h.Epoch,
		Sequence: h.Sequence,
		Issued:   h.Issued,
		Leaves:   h.Log.Size,
	}
}

// computeLag compares a mirror's heads with the node's. If the mirror is missing only the newest
// head, its lag is measured from when that head was issued. The node does not keep earlier heads,
// so if the mirror is missing more, its lag is measured from when its own head was issued.
func computeLag(nodeHeads, mirrorHeads []api.MirrorHead, now trust.Time) (lagSeconds int64, missingProvinceCount int) {
	mirrorHeadsByProvince := map[trust.Province]api.MirrorHead{}
	for _, h := range mirrorHeads {
		mirrorHeadsByProvince[h.Province] = h
	}

	for _, nodeHead := range nodeHeads {
		switch mirrorHead, ok := mirrorHeadsByProvince[nodeHead.Province]; {
		case !ok:
			missingProvinceCount++
		case mirrorHead.Epoch > nodeHead.Epoch,
			mirrorHead.Epoch == nodeHead.Epoch && mirrorHead.Sequence >= nodeHead.Sequence:
		case mirrorHead.Epoch == nodeHead.Epoch && mirrorHead.Sequence+1 == nodeHead.Sequence:
			lagSeconds = max(lagSeconds, int64(now-nodeHead.Issued))
		default:
			lagSeconds = max(lagSeconds, int64(now-mirrorHead.Issued))
		}
	}

	return lagSeconds, missingProvinceCount
}

// MirrorStates returns the admitted mirrors, ordered by name.
func (t *Tracker) MirrorStates() (states []api.AdmittedMirror) {
	mirrors := t.cfg.AdmittedMirrors()
	now := t.cfg.Now()
	for _, mirror := range mirrors {
		report, hasReported := t.reports.Lookup(mirror.Name)
		report.Name = mirror.Name
		report.Region = mirror.Region
		switch {
		case !hasReported:
			report.Health = api.MirrorNeverReported
		case now-report.LastContact > maxLagSeconds:
			report.Health = api.MirrorSilent
		case report.LagSeconds > maxLagSeconds || report.Lacking > 0:
			report.Health = api.MirrorBehind
		default:
			report.Health = api.MirrorCurrent
		}

		states = append(states, report.AdmittedMirror)
	}

	return states
}

// MirrorSettings returns the province settings that the admitted mirrors have reported, ordered by
// name.
func (t *Tracker) MirrorSettings() (peers []api.SettingsPeer) {
	mirrors := t.cfg.AdmittedMirrors()
	for _, mirror := range mirrors {
		report, _ := t.reports.Lookup(mirror.Name)
		peers = append(peers, api.SettingsPeer{
			Name:        mirror.Name,
			Mirror:      true,
			LastContact: report.LastContact,
			Has:         report.Settings,
		})
	}

	return peers
}
