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

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/netlab"
	"github.com/hutong-project/hutong/trust"
)

// A savedBackup is a backup that was taken under load and faults.
type savedBackup struct {
	file       string // empty until a backup has succeeded
	minLogSize uint64 // batches that the node had shown before the request
	raftIndex  uint64
	logSize    uint64 // in batches
	root       trust.Digest
}

// saveBackup waits for the given time, and then requests backups from random nodes until one
// succeeds.
func (t *injector) saveBackup(ctx context.Context, initialDelay time.Duration) {
	_ = delay.Sleep(ctx, initialDelay) // the loop checks ctx
	for attempt := 0; t.backup.file == "" && sleepRandom(ctx, t.rng, 5, 50); attempt++ {
		n := t.nodes[t.rng.IntN(clusterSize)]
		file := filepath.Join(t.options.Dir, fmt.Sprint(attempt, ".backup"))
		p, _, err := n.ProvinceState(ctx, localProvince)
		if err != nil {
			continue
		}

		label, _, err := backup.Save(store.DiskFS, file, func(w io.Writer) (int64, error) {
			return n.Client.Snapshot(ctx, t.operatorToken, w)
		}, nil)
		if err == nil {
			t.backup = savedBackup{file: file, minLogSize: p.Log.Size, raftIndex: label.Index}
		}
	}
}

// restore checks the backup against the final log, deletes the data of the stopped nodes, and
// restores them at new addresses.
func (c *cluster) restore(ctx context.Context, final finalLog) error {
	savedCopy := &c.backup
	if savedCopy.file == "" {
		return fmt.Errorf("%w: no node saved a backup", ErrInconclusive)
	}

	if err := savedCopy.loadLogState(); err != nil {
		return err
	}

	if savedCopy.logSize < savedCopy.minLogSize || savedCopy.logSize > final.size() ||
		savedCopy.root != final.roots[savedCopy.logSize] {
		return fmt.Errorf("%w: the backup has %d batches with root %s; its node had shown %d, and the final log has %d",
			ErrViolation, savedCopy.logSize, savedCopy.root, savedCopy.minLogSize, final.size())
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
			n.host = c.lab.Host(n.host.Number + clusterSize)
			ip = netlab.IP(n.host.Number)
		}

		m.Address = withIP(m.Address, ip)
		n.Config.Federation.Listen = withIP(n.Config.Federation.Listen, ip)
		n.Config.Cluster.Listen = "" // no longer behind a liar
		members = append(members, m.ID+"="+m.Address)
	}

	for _, n := range c.nodes {
		if err := os.RemoveAll(n.DataDir()); err != nil {
			return err
		}

		if err := n.configure(); err != nil {
			return err
		}

		err := c.runCommand(
			n,
			"backup",
			"restore",
			"--no-other-province",
			"--members",
			strings.Join(members, ","),
			savedCopy.file,
		)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrViolation, err)
		}

		n.maxShownSize.Store(savedCopy.logSize)
	}

	if err := localnet.Parallel(c.nodes, (*node).start); err != nil {
		return err
	}

	if err := c.waitReady(ctx); err != nil {
		return fmt.Errorf("%w: %w", ErrViolation, err)
	}

	return nil
}

// withIP replaces the host of an IPv4 address with a port.
func withIP(address, ip string) string { return ip + address[strings.IndexByte(address, ':'):] }

// loadLogState reads logSize and root from the backup file.
func (b *savedBackup) loadLogState() error {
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
		return fmt.Errorf("%w: %w", ErrViolation, err)
	}

	if p := view.Provinces[localProvince]; p != nil {
		b.logSize = p.Log.Size
		b.root = p.Log.Root
	}

	return nil
}

// afterRestore returns a new history that starts with the writes in the backup. They must keep
// their positions, times and digests. Later writes must not reappear.
func (h *history) afterRestore(final finalLog, b savedBackup) *history {
	restoredHistory := newHistory()
	copiedHandles := map[handle]bool{}
	for _, w := range h.writes {
		r, found := final.receiptsByHandle[w.handle]
		if !found || r.position >= b.logSize || copiedHandles[w.handle] {
			continue
		}

		copiedHandles[w.handle] = true
		r.raftIndex = b.raftIndex
		w.outcome = outcomeDone
		w.receipt = r
		w.errText = ""
		w.boot = 0
		w.calledAt = 2 * (time.Duration(r.position) - time.Duration(b.logSize)) // sequential, before time 0
		w.returnedAt = w.calledAt + 1
		restoredHistory.writes = append(restoredHistory.writes, w)
	}

	return restoredHistory
}
