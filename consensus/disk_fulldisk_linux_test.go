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

const fullDiskDir = "HUTONG_TEST_FULL_DISK" // makes the test binary run the node

// A process on a disk of 80 MiB appends until the disk is full. It ends with its own code and the
// remedy; once the reserve is freed it opens again and has each batch that was acknowledged.
func TestFullDiskOfARealProcess(t *testing.T) {
	if dir := os.Getenv(fullDiskDir); dir != "" {
		fillDisk(dir)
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
	child.Env = append(os.Environ(), fullDiskDir+"="+dir)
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
	cfg := onDisk(t, consensustest.NewWorld(), dir)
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

	waitLeader(t, ctx, r)
	if err := r.replica.Raft().Barrier(10 * time.Second).Error(); err != nil {
		t.Fatal(err)
	}

	d := r.ReadTx()
	defer d.Close()

	if got := d.View.Provinces[own].Log.Size; got < acknowledged || got > acknowledged+1 {
		t.Errorf("the log holds %d batches, %d were acknowledged", got, acknowledged)
	}
}

const fullDiskReserve = 16 << 20

// fillDisk is the process: it prints the number of each batch that was acknowledged, and never returns.
func fillDisk(dir string) {
	die := func(err error) {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}

	w := consensustest.NewWorld()
	cfg, err := alone(w, dir)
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

	// the parent ends this in time
	err = r.AcceptNationalLists(ctx, w.RawNationalLists())
	for errors.Is(err, ErrNoLeader) {
		err = r.AcceptNationalLists(ctx, w.RawNationalLists())
	}

	if err != nil {
		die(err)
	}

	if err := r.PublishTrustList(ctx, w.Provinces[own].NextList(nil).Raw); err != nil {
		die(err)
	}

	for number := uint64(1); ; number++ {
		events := make([]statuslog.Event, statuslog.MaxEvents)
		for i := range events {
			events[i] = consensustest.Revocation(fmt.Sprint(number, i))
		}

		if _, err := r.AppendBatch(ctx, w.Provinces[own].SignBatch(number, events...)); err != nil {
			fmt.Fprintln(os.Stderr, err)
			time.Sleep(30 * time.Second) // the node ends the process
			die(errors.New("the process lives on"))
		}

		fmt.Println(number)
	}
}
