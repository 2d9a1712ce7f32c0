package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/netlab"
	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
)

// A savedBackup is a backup that was taken under load and faults.
type savedBackup struct {
	file  string // empty until a backup has succeeded
	least uint64 // batches that the node had shown before the request
	index uint64 // Raft index
	size  uint64 // batches
	root  trust.Digest
}

// save waits for the given time, and then requests backups from random nodes until one succeeds.
func (t *injector) save(ctx context.Context, after time.Duration) {
	_ = delay.Sleep(ctx, after) // the loop checks ctx
	for attempt := 0; t.saved.file == "" && sleep(ctx, t.rng, 5, 50); attempt++ {
		n := t.nodes[t.rng.IntN(nodes)]
		file := filepath.Join(t.options.Dir, fmt.Sprint(attempt, ".backup"))
		p, _, err := n.ProvinceState(ctx, code)
		if err != nil {
			continue
		}

		label, _, err := backup.Save(store.DiskFS, file, func(w io.Writer) (int64, error) {
			return n.Client.Snapshot(ctx, t.operator, w)
		}, nil)
		if err == nil {
			t.saved = savedBackup{file: file, least: p.Log.Size, index: label.Index}
		}
	}
}

// restore checks the backup against the final log e, deletes the data of the stopped nodes, and
// restores them at new addresses.
func (c *cluster) restore(ctx context.Context, e finalLog) error {
	b := &c.saved
	if b.file == "" {
		return fmt.Errorf("%w: no node saved a backup", ErrVoid)
	}

	if err := b.inspect(); err != nil {
		return err
	}

	if b.size < b.least || b.size > e.size() || b.root != e.roots[b.size] {
		return fmt.Errorf("%w: the backup has %d batches with root %s; its node had shown %d, and the final log has %d",
			ErrWrong, b.size, b.root, b.least, e.size())
	}

	if c.unmount != nil {
		if err := c.unmount(); err != nil {
			return err
		}
	}

	var members []string
	for _, n := range c.nodes {
		ip := "127.0.0.2"
		m := n.member()
		if c.lab != nil {
			n.host = c.lab.Host(n.host.Number + nodes)
			ip = netlab.IP(n.host.Number)
		}

		m.Address = withIP(m.Address, ip)
		n.Config.Federation.Listen = withIP(n.Config.Federation.Listen, ip)
		n.Config.Cluster.Listen = "" // no longer behind a liar
		members = append(members, m.ID+"="+m.Address)
	}

	for _, n := range c.nodes {
		if err := errors.Join(os.RemoveAll(n.DataDir()), n.configure()); err != nil {
			return err
		}

		err := c.command(n, "backup", "restore", "--no-other-province", "--members", strings.Join(members, ","), b.file)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrWrong, err)
		}

		n.shown.Store(b.size)
	}

	if err := localnet.Parallel(c.nodes, (*node).start); err != nil {
		return err
	}

	if err := c.waitReady(ctx); err != nil {
		return fmt.Errorf("%w: %w", ErrWrong, err)
	}

	return nil
}

// withIP replaces the host of an IPv4 address with a port.
func withIP(address, ip string) string { return ip + address[strings.IndexByte(address, ':'):] }

// inspect reads size and root from the file.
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

	_, view, err := backup.Inspect(f, store.DiskFS, dir, nil)
	if err = errors.Join(err, os.RemoveAll(dir)); err != nil {
		return fmt.Errorf("%w: %w", ErrWrong, err)
	}

	if p := view.Provinces[code]; p != nil {
		b.size = p.Log.Size
		b.root = p.Log.Root
	}

	return nil
}

// after returns a new history that starts with the writes in the backup. They must keep their
// positions, times and digests. Later writes must not reappear.
func (h *history) after(e finalLog, b savedBackup) *history {
	next := newHistory()
	taken := map[handle]bool{}
	for _, w := range h.writes {
		r, found := e.positions[w.handle]
		if !found || r.position >= b.size || taken[w.handle] {
			continue
		}

		taken[w.handle] = true
		r.index = b.index
		w.outcome = done
		w.receipt = r
		w.why = ""
		w.boot = 0
		w.call = 2 * (time.Duration(r.position) - time.Duration(b.size)) // sequential, before time 0
		w.ret = w.call + 1
		next.writes = append(next.writes, w)
	}

	return next
}
