//go:build integration

package consensus

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

const fullDiskDirEnv = "HUTONG_TEST_FULL_DISK" // makes the test binary run the node

// A process appends until its disk of 80 MiB is full. It exits with ExitDiskFull and logs the
// remedy. Once the reserve is freed, the node opens again and has every acknowledged batch.
func TestFullDiskOfARealProcess(t *testing.T) {
	if dir := os.Getenv(fullDiskDirEnv); dir != "" {
		appendUntilDiskFull(dir)
		return
	}

	mount := t.TempDir()
	if err := syscall.Mount("tmpfs", mount, "tmpfs", 0, "size=80m"); err != nil {
		tier.SkipOrFail(t, "root, to mount a small disk: "+err.Error())
	}

	t.Cleanup(func() {
		if err := syscall.Unmount(mount, 0); err != nil {
			t.Error(err)
		}
	})

	dir := filepath.Join(mount, "node")
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()

	child := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestFullDiskOfARealProcess$")
	child.Env = append(os.Environ(), fullDiskDirEnv+"="+dir)
	var out, log bytes.Buffer
	child.Stdout = &out
	child.Stderr = &log
	err := child.Run()
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != ExitDiskFull {
		t.Fatalf("the process ended with %v, want exit code %d; it said\n%s", err, ExitDiskFull, log.String())
	}

	if !strings.Contains(log.String(), "--free-reserve") {
		t.Errorf("it said\n%s\nwant the remedy in it", log.String())
	}

	acknowledged := uint64(0)
	cfg := newDiskConfig(t, consensustest.NewWorld(), dir)
	for lines := bufio.NewScanner(&out); lines.Scan(); {
		if pin, ok := strings.CutPrefix(lines.Text(), "pin "); ok {
			if cfg.Pin, err = trust.ParseDigest(pin); err != nil {
				t.Fatal(err)
			}
		}

		if n, err := strconv.ParseUint(lines.Text(), 10, 64); err == nil {
			acknowledged = n
		}
	}

	if acknowledged < 5 {
		t.Fatalf("%d batches were acknowledged before the disk was full: the test shows nothing", acknowledged)
	}

	if freed, err := disk.FreeReserve(dir); err != nil || freed != fullDiskReserve {
		t.Fatalf("FreeReserve() = %d, %v, want %d", freed, err, int64(fullDiskReserve))
	}

	r, err := Open(cfg)
	if err != nil {
		t.Fatalf("Open() after the reserve was freed = %v", err)
	}
	defer r.Close()

	waitForLeadership(t, ctx, r)
	if err := r.replica.Raft().Barrier(10 * time.Second).Error(); err != nil {
		t.Fatal(err)
	}

	tx := r.ReadTx()
	defer tx.Close()

	if got := tx.View.Provinces[local].Log.Size; got < acknowledged || got > acknowledged+1 {
		t.Errorf("the log holds %d batches, %d were acknowledged", got, acknowledged)
	}
}

const fullDiskReserve = 16 << 20

// appendUntilDiskFull runs in the child process. It prints the number of each acknowledged batch,
// and never returns.
func appendUntilDiskFull(dir string) {
	die := func(err error) {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}

	w := consensustest.NewWorld()
	cfg, err := newSingleNodeConfig(w, dir)
	if err != nil {
		die(err)
	}

	fmt.Println("pin", cfg.Pin)
	cfg.Logger = slog.New(slog.NewTextHandler(os.Stderr, nil))
	cfg.ReserveBytes = fullDiskReserve
	cfg.Exit = os.Exit
	r, err := Open(cfg)
	if err != nil {
		die(err)
	}

	ctx := context.Background()

	// The parent process enforces a timeout.
	err = r.AcceptNationalLists(ctx, w.RawNationalLists())
	for errors.Is(err, ErrNoLeader) {
		err = r.AcceptNationalLists(ctx, w.RawNationalLists())
	}

	if err != nil {
		die(err)
	}

	if err := r.PublishTrustList(ctx, w.Provinces[local].NextList(nil).Raw); err != nil {
		die(err)
	}

	for number := uint64(1); ; number++ {
		events := make([]statuslog.Event, statuslog.MaxEvents)
		for i := range events {
			events[i] = consensustest.Revocation(fmt.Sprint(number, i))
		}

		if _, err := r.AppendBatch(ctx, w.Provinces[local].SignBatch(number, events...)); err != nil {
			fmt.Fprintln(os.Stderr, err)
			time.Sleep(30 * time.Second) // the node ends the process
			die(errors.New("the process lives on"))
		}

		fmt.Println(number)
	}
}
