// Package counts tells whether mutual recognition works: who verified whose licences, and how often they failed
// (docs/coordinate/counts.md).
//
// Each node has a Counter. After the end of a day, the leader of each cluster adds up its nodes' counts, merges the small ones, and signs
// the result with a head key (docs/formats/daily-counts.md). The reports travel as bulletins, and a Desk on any node shows them.
//
// No count names a credential or a holder, and no verdict depends on one. A report is its member's claim, so no figure adds up several
// members. A crash loses the counts of at most ten seconds.
package counts

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/country/bulletin"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// retryAfter is the pause before the leader tries again to sign a missing or partial report.
const retryAfter = 10 * time.Minute

// A Cluster is the node's own cluster. Its methods are called concurrently.
type Cluster interface {
	View() *registry.View // the newest applied one; never nil
	Leading() bool
	// Others returns the ids of the other nodes.
	Others() []string
	// Share returns the result of Desk.Share at another node. It must not wait for long.
	Share(ctx context.Context, node string, day Day) ([]byte, error)
}

// Config configures a Desk. All fields but Records are required.
type Config struct {
	Counter   *Counter
	Cluster   Cluster
	Bulletins *bulletin.Store
	HeadKeys  []*sm2sig.PrivateKey
	Records   bool          // the node keeps records of use
	Interval  time.Duration // between looks for reports to sign or to read
	Now       func() trust.Time
	Logger    *slog.Logger
}

// A Desk signs its cluster's reports, and reads those of all members. It is safe for concurrent use.
type Desk struct {
	cfg   Config
	shelf *bulletin.Shelf
	tried map[Day]trust.Time // belongs to Run

	mu        sync.Mutex
	summaries map[string]*summary // by the name of the bulletin
}

// Open adds the shelf of the reports to cfg.Bulletins.
func Open(cfg Config) (d *Desk, err error) {
	d = &Desk{cfg: cfg, tried: map[Day]trust.Time{}, summaries: map[string]*summary{}}
	d.shelf, err = cfg.Bulletins.Shelf("counts", bulletin.Rule{
		Wanted: func(name string) bool { return owner(cfg.Cluster.View(), name, cfg.Now()) != nil },
		Prefer: d.prefer,
	})
	return d, err
}

// prefer implements bulletin.Rule. The report with more nodes wins, and then the lesser bytes.
func (d *Desk) prefer(name string, raw, held []byte) (bool, error) {
	entry := owner(d.cfg.Cluster.View(), name, d.cfg.Now())
	if entry == nil {
		return false, trust.Refuse(trust.Malformed, "no document with this name is expected now")
	}
	r, _, err := open(entry, name, raw)
	if err != nil || held == nil {
		return err == nil, err
	}
	old, _, err := open(entry, name, held)
	return err != nil || r.Nodes > old.Nodes || r.Nodes == old.Nodes && bytes.Compare(raw, held) < 0, nil
}

// Share returns this node's unmerged counts of a day for another node of its cluster, or nil if it did not run then.
func (d *Desk) Share(day Day) ([]byte, error) { return d.cfg.Counter.share(day) }

// Run saves the counts, and signs the cluster's reports while this node leads it. It returns when ctx ends. The caller then saves the
// Counter once more.
func (d *Desk) Run(ctx context.Context) {
	every := func(interval time.Duration, step func()) {
		for tick := time.Tick(interval); ctx.Err() == nil; {
			step()
			select {
			case <-ctx.Done():
			case <-tick:
			}
		}
	}
	var saver sync.WaitGroup
	defer saver.Wait()
	saver.Go(func() {
		every(saveEvery, func() {
			if err := d.cfg.Counter.Save(); err != nil {
				d.cfg.Logger.Warn("cannot save the counts; no verdict is affected", "error", err)
			}
		})
	})
	every(d.cfg.Interval, func() { d.round(ctx) })
}

// round reads the new reports, so that no request waits for that, and signs those that the cluster owes.
func (d *Desk) round(ctx context.Context) {
	view, now := d.cfg.Cluster.View(), d.cfg.Now()
	held, entry := d.read(view, now), entryOf(view, view.Own)
	if !reports(entry) || !d.cfg.Cluster.Leading() || view.CheckState() != nil {
		return
	}
	delete(d.tried, oldest(now)-1)
	for day := lastEnded(now, signAfter); day >= max(oldest(now), dayOf(entry.Joined())) && ctx.Err() == nil; day-- {
		old := held[nameOf(entry.Code, day)]
		if old != nil && !old.partial || now < d.tried[day].Add(retryAfter) {
			continue
		}
		d.tried[day] = now
		if err := d.publish(ctx, entry, day, old); err != nil && ctx.Err() == nil {
			d.cfg.Logger.Warn("cannot sign the daily counts", "day", day, "error", err)
		}
	}
}

// publish signs the report of a day, if more nodes have counts than in old, which may be nil. A day on which no node ran gets no report.
func (d *Desk) publish(ctx context.Context, entry *national.Province, day Day, old *summary) error {
	r, t := d.gather(ctx, entry.Code, day)
	if r.Nodes == 0 || old != nil && r.Nodes <= old.nodes || ctx.Err() != nil {
		return nil
	}
	r.fill(t)
	raw, err := r.sign(entry, d.cfg.HeadKeys)
	if err != nil {
		return err
	}
	_, err = d.shelf.Put(nameOf(entry.Code, day), raw)
	return err
}

// gather returns a report without rows, and the sum of the shares of all nodes that have one.
func (d *Desk) gather(ctx context.Context, own trust.Province, day Day) (*report, table) {
	others := d.cfg.Cluster.Others()
	raws, errs := make([][]byte, len(others)+1), make([]error, len(others)+1)
	var calls sync.WaitGroup
	for i, id := range others {
		calls.Go(func() { raws[i], errs[i] = d.cfg.Cluster.Share(ctx, id, day) })
	}
	raws[len(others)], errs[len(others)] = d.Share(day)
	calls.Wait()
	if err := errors.Join(errs...); err != nil {
		d.cfg.Logger.Debug("cannot get the counts of a node", "day", day, "error", err)
	}
	r, t := &report{Version: formatVersion, Province: own, Day: day, Records: d.cfg.Records}, table{}
	for _, raw := range raws {
		var s share
		if strictjson.Unmarshal(raw, &s) != nil {
			r.Partial = true
			continue
		}
		r.Nodes, r.Partial = r.Nodes+1, r.Partial || s.Damaged
		t.add(s.Rows)
	}
	return r, t
}
