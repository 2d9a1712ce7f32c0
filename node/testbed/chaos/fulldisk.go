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

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/storage/disk"
)

const (
	smallDiskBytes = 256 << 20
	reserveMiB     = 64               // the default; opening the state can need 40 MiB
	exitTimeout    = 15 * time.Second // on a full disk; a node probes its disk every second
)

// fillDisk fills the small disk until its node exits, frees the reserve as an operator would, and
// restarts the node. It releases the remaining space only when the node is serving again.
func (t *injector) fillDisk(ctx context.Context) error {
	n := t.smallDiskNode()
	n.faultMu.Lock()
	defer n.faultMu.Unlock()

	if err := n.CheckAlive(); err != nil {
		return err
	}

	isLeader := t.findLeader(ctx) == n
	fillerPath := filepath.Join(n.DataDir(), "filler")
	defer os.Remove(fillerPath)

	if err := fillUntilExit(n, fillerPath); err != nil {
		return fmt.Errorf("filling the disk of node %s: %w", n.Name, err)
	}

	t.recordFault(faultFullDisk, isLeader)
	if err := t.freeReserve(n, fillerPath); err != nil {
		return err
	}

	if err := t.restartNode(ctx, n); err != nil {
		return err
	}

	return n.waitServing(ctx)
}

// fillUntilExit keeps the disk full, because the node frees space when it removes old files. It
// checks the node's exit code.
func fillUntilExit(n *node, fillerPath string) error {
	f, err := os.Create(fillerPath)
	if err != nil {
		return err
	}
	defer f.Close()

	hasExited := poll(context.Background(), 20*time.Millisecond, exitTimeout, func() bool {
		err = writeUntilFull(f)
		return err != nil || n.CheckAlive() != nil
	})
	if err != nil {
		return err
	}

	if !hasExited {
		return fmt.Errorf("the node is still running after %s", exitTimeout)
	}

	err = n.Stop()
	if exitErr, ok := errors.AsType[*exec.ExitError](err); !ok || exitErr.ExitCode() != consensus.ExitDiskFull {
		return fmt.Errorf("expected exit code %d, got: %v", consensus.ExitDiskFull, err)
	}

	return nil
}

// freeReserve frees the node's disk reserve. The reserve may be missing, because a node needs twice
// the space to create it, or partial, because the node exited while creating it. In both cases, the
// filler is removed instead.
func (t *injector) freeReserve(n *node, fillerPath string) error {
	reserve, err := os.Stat(filepath.Join(n.DataDir(), disk.ReserveFile))
	isComplete := err == nil && reserve.Size() == reserveMiB<<20
	if err := t.runCommand(n, "node", "compact", "--free-reserve"); err != nil {
		return err
	}

	if !isComplete {
		return os.Remove(fillerPath)
	}

	var fs syscall.Statfs_t
	if err := syscall.Statfs(n.DataDir(), &fs); err != nil {
		return err
	}

	if freeBytes := fs.Bavail * uint64(fs.Bsize); freeBytes < reserveMiB<<20 {
		return fmt.Errorf("hutong node compact --free-reserve left %d bytes free, expected at least %d",
			freeBytes, reserveMiB<<20)
	}

	return nil
}

// writeUntilFull writes to f until less than a page is free.
func writeUntilFull(f *os.File) error {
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
