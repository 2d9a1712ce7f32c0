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
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/feature"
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
	ReportsFile     string                    // keeps the last reports
	AdmittedMirrors func() []access.Principal // ordered by name
	View            func() *registry.View
	Registry        Registry
	// FetchMemberReports returns the result of Marshal from each of the other members that
	// responds.
	FetchMemberReports func(context.Context) [][]byte
	SyncInterval       time.Duration // between calls of FetchMemberReports
	Now                func() trust.Time
	Logger             *slog.Logger
}

// A Tracker holds the last report of each mirror. It is safe for concurrent use.
type Tracker struct {
	cfg Config

	mu            sync.Mutex
	reportsByName map[string]storedReport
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

// isNewerThan reports whether this report is later than other. The settings number breaks ties,
// because a mirror that has adopted new settings reports twice in one second.
func (r storedReport) isNewerThan(other storedReport) bool {
	return r.LastContact > other.LastContact ||
		(r.LastContact == other.LastContact && r.Settings.Number > other.Settings.Number)
}

// Open reads the reports in cfg.File. A missing or corrupt file is treated as empty.
func Open(cfg Config) *Tracker {
	t := new(Tracker)
	t.open(cfg)
	return t
}

func (t *Tracker) open(cfg Config) {
	t.cfg = cfg
	t.reportsByName = map[string]storedReport{}
	if data, err := os.ReadFile(cfg.ReportsFile); err == nil {
		t.mergeReports(data)
	}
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

	t.mu.Lock()
	defer t.mu.Unlock()

	t.reportsByName[name] = stored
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
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, mirror := range mirrors {
		report, hasReported := t.reportsByName[mirror.Name]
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
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, mirror := range mirrors {
		peers = append(peers, api.SettingsPeer{
			Name:        mirror.Name,
			Mirror:      true,
			LastContact: t.reportsByName[mirror.Name].LastContact,
			Has:         t.reportsByName[mirror.Name].Settings,
		})
	}

	return peers
}

// Marshal returns the reports for another member or the file. They are JSON, so that nodes of
// different versions can read them.
func (t *Tracker) Marshal() ([]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return json.Marshal(t.reportsByName)
}

// mergeReports keeps the newer report of each admitted mirror, and forgets all other reports. It
// ignores a report stamped by a clock that is ahead, which would hide later reports.
func (t *Tracker) mergeReports(data []byte) {
	var incomingReports map[string]storedReport
	if json.Unmarshal(data, &incomingReports) != nil {
		return
	}

	mirrors := t.cfg.AdmittedMirrors()
	maxContactTime := t.cfg.Now() + maxLagSeconds
	mergedReports := map[string]storedReport{}
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, mirror := range mirrors {
		for _, report := range []storedReport{t.reportsByName[mirror.Name], incomingReports[mirror.Name]} {
			if report.isNewerThan(mergedReports[mirror.Name]) && report.LastContact <= maxContactTime {
				mergedReports[mirror.Name] = report
			}
		}
	}

	t.reportsByName = mergedReports
}

// Run copies the reports of the other members and saves them, until ctx is done. Without mirrors it
// does neither.
func (t *Tracker) Run(ctx context.Context) error {
	savedAt := time.Now()
	return feature.Poll(ctx, t.cfg.SyncInterval, func(ctx context.Context) bool {
		if len(t.cfg.AdmittedMirrors()) == 0 {
			return true
		}

		for _, data := range t.cfg.FetchMemberReports(ctx) {
			t.mergeReports(data)
		}

		if time.Since(savedAt) >= saveInterval {
			savedAt = time.Now()
			t.saveReports()
		}

		return true
	})
}

func (t *Tracker) saveReports() {
	data, err := t.Marshal()
	if err == nil {
		err = atomicfile.Replace(t.cfg.ReportsFile, data, func(string) error { return nil })
	}

	if err != nil {
		t.cfg.Logger.Warn("cannot save the reports of the mirrors", "error", err)
	}
}
