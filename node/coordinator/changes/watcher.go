// Package changes keeps a history of every member's trust list, and warns of suspicious changes,
// much as a monitor does in Certificate Transparency. A province signs its own trust list, so a
// valid signature does not show that an entry is legitimate: it could, for example, list a
// certificate under the name of a ministry.
//
// The registry stores every trust list that the cluster has accepted. Each node reads them in the
// background, compares each with its predecessor, and writes the differences and warnings into one
// file for each member. The files are derived data outside the Raft state: a node that loses them
// examines everything again, and nodes differ in when they raised a warning. Warnings are for
// people. Nothing here changes a verdict.
package changes

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// folder is the subdirectory of the data directory for the records.
const folder = "changes"

const (
	tick = 250 * time.Millisecond

	// One member gets a twentieth of the time. It can save up for burst, which lets it work for
	// half a second at once.
	share = 20
	burst = 10 * time.Second

	maxBehind = 15 * 60          // seconds for which the node may be behind a member without a warning
	saveEvery = 10 * time.Minute // if only the counts of revocations have changed
	retry     = time.Minute      // after an error
)

// A Watcher examines the members' trust lists and status logs. The zero value is ready for Feature.
// It is safe for concurrent use.
type Watcher struct {
	source *state.Source
	dir    string
	clock  func() time.Time
	log    *slog.Logger

	progress map[trust.Province]*progress // owned by run

	mu      sync.Mutex
	records map[trust.Province]*record // a record in here is never modified
}

// progress paces the work on one member.
type progress struct {
	due         time.Time
	saved       time.Time
	behindSince trust.Time // zero: not behind
}

// Feature runs w and serves GET /v1/country/changes.
func (w *Watcher) Feature() feature.Feature {
	return feature.Feature{Step: "opening the history of trust lists", Open: w.open, Routes: w.routes, Run: w.run}
}

func (w *Watcher) open(h *feature.Host) error {
	w.source = h.Source
	w.dir = filepath.Join(h.Config.DataDir, folder)
	w.clock = h.Clock
	w.log = h.Log.With("part", "changes")
	w.progress = map[trust.Province]*progress{}
	w.records = map[trust.Province]*record{}
	if err := os.MkdirAll(w.dir, 0o700); err != nil {
		return err
	}

	files, err := os.ReadDir(w.dir)
	if err != nil {
		return err
	}

	for _, f := range files {
		if code := trust.Province(f.Name()); code.Valid() {
			w.load(code)
		}
	}

	return h.Metrics.Register(collector{w})
}

// load reads a member's file. A damaged one is no reason to stop giving verdicts.
func (w *Watcher) load(code trust.Province) {
	r := new(record)
	raw, err := os.ReadFile(filepath.Join(w.dir, string(code)))
	if err == nil {
		// In a file of another layout, the lists would seem to have changed nothing.
		decoder := json.NewDecoder(bytes.NewReader(raw))
		decoder.DisallowUnknownFields()
		err = decoder.Decode(r)
	}

	if err != nil {
		w.log.Warn("the history of a member is unreadable, and is made again", "province", code, "error", err)
		return
	}

	w.records[code] = r
}

func (w *Watcher) save(code trust.Province, r *record) error {
	raw, err := json.Marshal(r)
	if err != nil {
		return err
	}

	return atomicfile.Replace(filepath.Join(w.dir, string(code)), raw, func(string) error { return nil })
}

func (w *Watcher) now() trust.Time { return trust.TimeOf(w.clock()) }

// record returns what is known of a member. The caller must not modify it.
func (w *Watcher) record(code trust.Province) *record {
	w.mu.Lock()
	defer w.mu.Unlock()

	if r := w.records[code]; r != nil {
		return r
	}

	return new(record)
}

func (w *Watcher) run(ctx context.Context) error {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}

		for _, code := range w.source.View().ProvinceCodes() {
			if w.progress[code] == nil {
				w.progress[code] = new(progress)
			}

			for w.step(ctx, code, w.progress[code]) {
			}
		}
	}
}

// step examines a member's next trust list and leaves, if it has any and its share of time allows.
// It reports whether it got further.
func (w *Watcher) step(ctx context.Context, code trust.Province, p *progress) bool {
	tx := w.source.ReadTx()
	defer tx.Close()

	member := tx.View.Provinces[code]
	old := w.record(code)
	start := time.Now()
	if ctx.Err() != nil || tx.View.IsCatchingUp || member == nil || member.Entry == nil || start.Before(p.due) {
		return false
	}

	if !old.behind(member) {
		p.behindSince = 0
		return false
	}

	x := examination{view: tx.View, db: tx.Store(), member: member, record: old.clone(), now: w.now()}
	err := errors.Join(x.nextList(ctx), x.nextLeaves())
	x.noteBacklog(p)
	if err == nil && (x.news || start.Sub(p.saved) > saveEvery) {
		err = w.save(code, x.record)
		p.saved = start
	}

	w.mu.Lock()
	w.records[code] = x.record // also if the disk is full: the warnings are true
	w.mu.Unlock()

	if earliest := start.Add(-burst); p.due.Before(earliest) {
		p.due = earliest
	}

	p.due = p.due.Add(share * time.Since(start))
	if err != nil && ctx.Err() == nil {
		w.log.Error("examining the changes of a member", "province", code, "error", err)
		p.due = time.Now().Add(retry)
		p.saved = time.Time{}
	}

	return err == nil && x.record.behind(member)
}

// noteBacklog warns once a day of a member that the node cannot keep up with, because a flood would
// delay the other warnings.
func (x *examination) noteBacklog(p *progress) {
	switch {
	case !x.behind(x.member):
		p.behindSince = 0
	case p.behindSince == 0:
		p.behindSince = x.now
	case x.now > p.behindSince+maxBehind:
		p.behindSince = x.now + day
		x.raise(
			api.ChangeWarning{Kind: api.WarnUnexamined},
			phrase.New("it publishes faster than this node examines it, so other warnings come late"),
		)
	}
}
