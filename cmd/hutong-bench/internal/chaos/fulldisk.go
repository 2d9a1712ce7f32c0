package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/hutong-project/hutong/consensus/disk"
	"github.com/hutong-project/hutong/consensus/lifecycle"
)

const (
	smallDiskBytes = 256 << 20
	reserveMiB     = 64 // as by default: opening the state may take 40
	// endsWithin bounds how long a node may live on a full disk: it tries the disk every second.
	endsWithin = 15 * time.Second
	fillerFile = "filler"
)

// fillUp fills the small disk, again and again until ctx ends.
func (t *tormentor) fillUp(ctx context.Context) error {
	n := t.nodes[t.smallDisk]
	for t.next(ctx, t.pause, 4*t.pause) {
		n.turn.Lock()
		err := t.overflow(ctx, n)
		n.turn.Unlock()
		if err != nil {
			return fmt.Errorf("%s of node %s: %w", full, n.id, err)
		}
	}
	return nil
}

// overflow fills the disk of a node, which must end with the exit code that says so, takes the reserve as the operator
// would, and starts it again. The rest of the room comes back once it serves.
func (t *tormentor) overflow(ctx context.Context, n *node) error {
	if err := n.process.Ended(); err != nil {
		return err
	}
	leads := t.leader(ctx) == n
	n.down = true
	filler := filepath.Join(n.data, fillerFile)
	defer os.Remove(filler)
	if err := t.fillUntilEnd(n, filler); err != nil {
		return err
	}
	if got := n.process.Exit().ExitCode(); got != lifecycle.ExitDiskFull {
		return fmt.Errorf("it ended with %s, want exit code %d; %w", n.process.Exit(), lifecycle.ExitDiskFull, n.process.Ended())
	}
	t.count(full)
	if leads {
		t.tally.mu.Lock()
		t.leaders++
		t.tally.mu.Unlock()
	}
	if err := t.makeRoom(n, filler); err != nil {
		return err
	}
	if err := t.revive(ctx, n); err != nil {
		return err
	}
	return t.unless(ctx, t.world.Until(ctx, "it to serve with what the reserve gave", startWithin, func(ctx context.Context) error {
		_, err := n.client.Node(ctx)
		return errors.Join(err, n.process.Ended())
	}))
}

// fillUntilEnd takes what room there is, again and again, since the node gives some back when it removes old files.
func (t *tormentor) fillUntilEnd(n *node, filler string) error {
	f, err := os.OpenFile(filler, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	again := time.NewTicker(20 * time.Millisecond)
	defer again.Stop()
	late := time.NewTimer(endsWithin)
	defer late.Stop()
	for {
		if err := fill(f); err != nil {
			return err
		}
		select {
		case <-n.process.Done():
			return nil
		case <-late.C:
			return fmt.Errorf("it lives on %s after its disk was full", endsWithin)
		case <-again.C:
		}
	}
}

// makeRoom frees the reserve. A node makes one only where there is room for two, so there may be none yet; and one that
// ended while it made it leaves a smaller one.
func (t *tormentor) makeRoom(n *node, filler string) error {
	reserve, err := os.Stat(filepath.Join(n.data, disk.ReserveFile))
	whole := err == nil && reserve.Size() == reserveMiB<<20
	out, err := exec.Command(t.binary, "node", "--free-reserve", "--config", n.config).CombinedOutput()
	if err != nil {
		return fmt.Errorf("hutong node --free-reserve: %w: %s", err, out)
	}
	if !whole {
		return os.Remove(filler)
	}
	var room syscall.Statfs_t
	if err := syscall.Statfs(n.data, &room); err != nil {
		return err
	}
	if free := room.Bavail * uint64(room.Bsize); free < reserveMiB<<20 {
		return fmt.Errorf("hutong node --free-reserve left %d bytes of room, want %d", free, reserveMiB<<20)
	}
	return nil
}

// fill writes to a file until there is no room for another page.
func fill(f *os.File) error {
	for block := make([]byte, 1<<20); len(block) >= 4096; {
		_, err := f.Write(block)
		switch {
		case errors.Is(err, syscall.ENOSPC):
			block = block[:len(block)/2]
		case err != nil:
			return err
		}
	}
	return nil
}
