// Package tracker is a node's side of the link to the mirrors of its province. Package home is the
// mirror's side.
//
// The province's signed settings say which mirrors exist. Each periodically reports its version and
// its heads to one node, which computes its lag. The nodes copy these reports from each other, so
// an operator sees all mirrors at any node. Reports are not part of the Raft state, and no verdict
// depends on one.
//
// The package also accepts the mirrors' records of use, and gives subject keys to those mirrors
// that the operator has chosen. While the cluster recovers from a backup, it takes back newer data
// that a mirror still has. That data is signed or proven, so the mirror need not be trusted.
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
	// maxLag is the lag or silence at which a mirror stops being current, in seconds. Mirrors
	// report every ten.
	maxLag = 60
	// saveEvery is how often the reports are written. The file only tells "silent since" from
	// "never heard of" after a restart.
	saveEvery = time.Minute
)

// Config configures a Tracker.
type Config struct {
	File     string                    // keeps the last reports
	Admitted func() []access.Principal // the mirrors, ordered by name
	View     func() *registry.View
	Registry Registry
	// Others returns the result of Marshal at each other member that responds.
	Others func(context.Context) [][]byte
	Every  time.Duration // interval between calls of Others
	Now    func() trust.Time
	Logger *slog.Logger
}

// A Tracker holds the last report of each mirror. It is safe for concurrent use.
type Tracker struct {
	cfg Config

	mu   sync.Mutex
	last map[string]report // by name
}

// A report is what a node has noted of an api.MirrorReport.
type report struct {
	api.AdmittedMirror                   // without Name, Region and Health
	Settings           api.SettingsStamp `json:",omitzero"`

	// These are set if the report arrived during a recovery.
	Recovery     trust.Time     `json:",omitzero"` // its Since
	NationalList uint64         `json:",omitzero"`
	Own          api.MirrorHead `json:",omitzero"` // the mirror's head of the node's province
}

// after reports whether m is the later report. A mirror that has taken new settings reports twice
// in one second.
func (m report) after(other report) bool {
	return m.LastContact > other.LastContact ||
		(m.LastContact == other.LastContact && m.Settings.Number > other.Settings.Number)
}

// Open reads the reports in cfg.File. A missing or damaged file counts as none.
func Open(cfg Config) *Tracker {
	t := new(Tracker)
	t.open(cfg)
	return t
}

func (t *Tracker) open(cfg Config) {
	t.cfg = cfg
	t.last = map[string]report{}
	if data, err := os.ReadFile(cfg.File); err == nil {
		t.merge(data)
	}
}

// Note stores a report of the mirror with a name.
func (t *Tracker) Note(name string, r *api.MirrorReport) {
	v := t.cfg.View()
	m := report{
		AdmittedMirror: api.AdmittedMirror{
			LastContact:    t.cfg.Now(),
			WaitingSeconds: max(r.WaitingSeconds, 0),
			RecordsLost:    r.RecordsLost,
		},
	}
	m.Release = r.Release
	m.FormatVersion = r.FormatVersion
	m.Settings = r.Settings
	m.LagSeconds, m.Lacking = lag(Heads(v), r.Heads, m.LastContact)
	if v.Recovery != nil {
		m.Recovery = v.Recovery.StartedAt
		m.NationalList = r.NationalList
		if i := slices.IndexFunc(r.Heads, func(h api.MirrorHead) bool { return h.Province == v.LocalProvince }); i >= 0 {
			m.Own = r.Heads[i]
		}
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	t.last[name] = m
}

// Heads names the heads of the admitted provinces in a view.
func Heads(v *registry.View) []api.MirrorHead {
	heads := []api.MirrorHead{}
	for _, code := range v.ProvinceCodes() {
		if p := v.Provinces[code]; p.Head != nil && p.Entry != nil && p.Entry.Status == national.Admitted {
			heads = append(heads, HeadOf(p.Head))
		}
	}

	return heads
}

// HeadOf names a head.
func HeadOf(h *head.Document) api.MirrorHead {
	return api.MirrorHead{
		Province: h.Province,
		Epoch:    h.Epoch,
		Sequence: h.Sequence,
		Issued:   h.Issued,
		Leaves:   h.Log.Size,
	}
}

// lag compares a mirror's heads with the node's. A mirror that lacks only the newest head lags
// since that was issued. The node keeps no earlier heads, so one that lacks more is taken to lag
// since its own.
func lag(ours, theirs []api.MirrorHead, now trust.Time) (seconds int64, lacking int) {
	held := map[trust.Province]api.MirrorHead{}
	for _, h := range theirs {
		held[h.Province] = h
	}

	for _, want := range ours {
		switch got, ok := held[want.Province]; {
		case !ok:
			lacking++
		case got.Epoch > want.Epoch, got.Epoch == want.Epoch && got.Sequence >= want.Sequence:
		case got.Epoch == want.Epoch && got.Sequence+1 == want.Sequence:
			seconds = max(seconds, int64(now-want.Issued))
		default:
			seconds = max(seconds, int64(now-got.Issued))
		}
	}

	return seconds, lacking
}

// States returns the admitted mirrors, ordered by name.
func (t *Tracker) States() (all []api.AdmittedMirror) {
	admitted := t.cfg.Admitted()
	now := t.cfg.Now()
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, p := range admitted {
		m, heard := t.last[p.Name]
		m.Name = p.Name
		m.Region = p.Region
		switch {
		case !heard:
			m.Health = api.MirrorNeverReported
		case now-m.LastContact > maxLag:
			m.Health = api.MirrorSilent
		case m.LagSeconds > maxLag || m.Lacking > 0:
			m.Health = api.MirrorBehind
		default:
			m.Health = api.MirrorCurrent
		}

		all = append(all, m.AdmittedMirror)
	}

	return all
}

// FormatVersion returns the newest format version that all admitted mirrors read, by their last
// reports, or 0 if none has reported. A mirror behind a one-way gate never reports, so it cannot count.
func (t *Tracker) FormatVersion() (lowest uint64) {
	for _, m := range t.States() {
		if m.FormatVersion > 0 && (lowest == 0 || m.FormatVersion < lowest) {
			lowest = m.FormatVersion
		}
	}

	return lowest
}

// Settings returns the province settings that the admitted mirrors have reported, ordered by name.
func (t *Tracker) Settings() (all []api.SettingsPeer) {
	admitted := t.cfg.Admitted()
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, p := range admitted {
		all = append(all, api.SettingsPeer{
			Name:        p.Name,
			Mirror:      true,
			LastContact: t.last[p.Name].LastContact,
			Has:         t.last[p.Name].Settings,
		})
	}

	return all
}

// Marshal returns the reports for another member or the file. They are JSON, so that nodes of
// different versions can read them.
func (t *Tracker) Marshal() ([]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return json.Marshal(t.last)
}

// merge keeps the newer report of each admitted mirror, and forgets all others. A report from a
// clock that is ahead would hide later ones.
func (t *Tracker) merge(data []byte) {
	var theirs map[string]report
	if json.Unmarshal(data, &theirs) != nil {
		return
	}

	admitted := t.cfg.Admitted()
	latest := t.cfg.Now() + maxLag
	merged := map[string]report{}
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, p := range admitted {
		for _, m := range []report{t.last[p.Name], theirs[p.Name]} {
			if m.after(merged[p.Name]) && m.LastContact <= latest {
				merged[p.Name] = m
			}
		}
	}

	t.last = merged
}

// Run copies the reports of the other members and saves them, until ctx ends. Without mirrors it
// does neither.
func (t *Tracker) Run(ctx context.Context) error {
	saved := time.Now()
	return feature.Poll(ctx, t.cfg.Every, func(ctx context.Context) bool {
		if len(t.cfg.Admitted()) == 0 {
			return true
		}

		for _, data := range t.cfg.Others(ctx) {
			t.merge(data)
		}

		if time.Since(saved) >= saveEvery {
			saved = time.Now()
			t.save()
		}

		return true
	})
}

func (t *Tracker) save() {
	data, err := t.Marshal()
	if err == nil {
		err = atomicfile.Replace(t.cfg.File, data, func(string) error { return nil })
	}

	if err != nil {
		t.cfg.Logger.Warn("cannot save the reports of the mirrors", "error", err)
	}
}
