package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
)

const (
	backupFile = "province.backup"
	// movedFrom and movedTo are the loopback addresses of the nodes where there is no mesh.
	movedFrom, movedTo = "127.0.0.1", "127.0.0.2"
)

// A savedBackup is what was saved while clients wrote and nodes were harmed.
type savedBackup struct {
	file  string // empty: none yet
	least uint64 // batches that the node had shown before it was asked for it
	label backup.Label
	size  uint64 // batches in it
	root  trust.Digest
}

// save has any node save a backup, once the history is half over, and again until one does.
func (t *tormentor) save(ctx context.Context, half time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(half):
	}
	for tries := 0; ctx.Err() == nil; tries++ {
		n := t.nodes[t.rng.IntN(len(t.nodes))]
		b := savedBackup{file: filepath.Join(t.province.Dir(), fmt.Sprint(tries, ".", backupFile))}
		_, log, err := n.log(ctx)
		if err == nil {
			b.least = log.Size
			b.label, _, err = backup.Save(store.Disk, b.file, n.snapshot(ctx, t.operator))
		}
		if err == nil {
			t.backup = b
			return nil
		}
		t.wait(ctx, 5, 50)
	}
	return nil // the run is void
}

// restore takes all data from the nodes, which have ended, and makes them anew from the backup, each at another address.
// It returns the history that begins with what the backup holds.
func (c *cluster) restore(ctx context.Context, h *history, e end) (*history, error) {
	b := c.backup
	if b.file == "" {
		return nil, fmt.Errorf("%w: no node saved a backup", ErrVoid)
	}
	if err := b.inspect(); err != nil {
		return nil, err
	}
	if b.size < b.least || b.size > e.size() || b.root != e.roots[b.size] {
		return nil, fmt.Errorf("%w: the backup holds %d batches with root %s; its node had shown %d, and in the end there were %d", ErrWrong, b.size, b.root, b.least, e.size())
	}
	var members []string
	for _, n := range c.nodes {
		if n.mounted {
			if err := unmount(n.data); err != nil {
				return nil, err
			}
			n.mounted = false
		}
		if err := os.RemoveAll(n.data); err != nil {
			return nil, err
		}
		host := movedTo
		if c.mesh != nil {
			n.host = c.mesh.hosts[nodes+n.number]
			host = n.host.address.String()
		}
		if _, _, err := c.province.Cluster.MoveNode(n.id, host, "", []byte(passphrase)); err != nil {
			return nil, err
		}
		members = append(members, n.id+"="+c.announced(n.number))
	}
	for _, n := range c.nodes {
		if err := c.configure(n); err != nil {
			return nil, err
		}
		out, err := exec.Command(c.binary, "snapshot", "restore", "--config", n.config, "--no-other-province", "--members", strings.Join(members, ","), b.file).CombinedOutput()
		if err != nil {
			return nil, fmt.Errorf("%w: restoring node %s: %w: %s", ErrWrong, n.id, err, out)
		}
	}
	c.stopped = false
	for _, n := range c.nodes {
		n.most.Store(b.size)
		if err := n.begin(c.runs); err != nil {
			return nil, err
		}
	}
	for _, n := range c.nodes {
		if err := c.world.Until(ctx, "restored node "+n.id+" to be ready", startWithin, func(ctx context.Context) error {
			return errors.Join(n.ready(ctx), n.process.Ended())
		}); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrWrong, err)
		}
	}
	return h.after(e, b), nil
}

// inspect reads what the file holds.
func (b *savedBackup) inspect() error {
	f, err := os.Open(b.file)
	if err != nil {
		return err
	}
	defer f.Close()
	dir, err := os.MkdirTemp(filepath.Dir(b.file), "inspected-")
	if err != nil {
		return err
	}
	_, view, err := backup.Inspect(f, store.Disk, dir)
	if err = errors.Join(err, os.RemoveAll(dir)); err != nil {
		return fmt.Errorf("%w: %w", ErrWrong, err)
	}
	if p := view.Provinces[code]; p != nil {
		b.size, b.root = p.Log.Size, p.Log.Root
	}
	return nil
}

// after returns a history in which what a backup holds was written, batch by batch, before it began. It must still be there with the
// positions, times and digests that it had; what was written after the backup is gone, and must not come back.
func (h *history) after(e end, b savedBackup) *history {
	next := newHistory()
	taken := map[handle]bool{}
	for _, w := range h.writes {
		r, there := e.positions[w.handle]
		if !there || r.position >= b.size || taken[w.handle] {
			continue
		}
		taken[w.handle] = true
		r.index = b.label.Index
		w.outcome, w.receipt, w.why, w.life = done, r, "", 0
		w.call = 2 * (time.Duration(r.position) - time.Duration(b.size)) // one after the other
		w.ret = w.call + 1
		next.writes = append(next.writes, w)
	}
	return next
}
