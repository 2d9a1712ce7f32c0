//go:build integration

package netlab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/localnet"
)

// A machines is a province whose nodes run on separate hosts. Their addresses are not loopback, so
// they need the cluster's certificates.
type machines struct {
	*bed
	running map[int]*localnet.Node
}

func newMachines(t *testing.T, n int) *machines {
	t.Helper()
	return &machines{newBed(t, n), map[int]*localnet.Node{}}
}

// url returns the API address of the node on a machine.
func url(machine int) string { return fmt.Sprintf("http://%s:8100", IP(machine)) }

// eventually repeats a command until it succeeds.
func (h *machines) eventually(machine int, args ...string) string {
	h.t.Helper()
	return h.until(func(err error) bool { return err == nil }, machine, args...)
}

// until repeats a command until done accepts its error.
func (h *machines) until(done func(error) bool, machine int, args ...string) string {
	h.t.Helper()
	out, err := h.try(machine, args...)
	for end := time.Now().Add(limit); !done(err); out, err = h.try(machine, args...) {
		if time.Now().After(end) {
			h.t.Fatalf("not within %s: %v", limit, err)
		}

		time.Sleep(200 * time.Millisecond) // polls real processes
	}

	return out
}

// found creates a province with three nodes for machines 1 to 3.
func (h *machines) found() {
	h.t.Helper()
	h.on(1, "national", "init", "--dir", "national", "netlab")
	h.on(
		1, "province", "init", "--dir", "sh", "310000", "--plain-http",
		"--host", strings.Join([]string{IP(1), IP(2), IP(3)}, ","),
	)
	h.on(1, "national", "admit", "--dir", "national", "sh/request.json")
	for _, key := range []string{"1", "2"} {
		h.on(1, "national", "sign", "--dir", "national", "--key", "national/keys/national-"+key+".pem", "--yes")
	}

	h.token = h.on(1, "province", "access", "add", "netlab", "--out", "-", "--dir", "sh", "--operator")
	h.on(1, "province", "join", "--dir", "sh", "national/national.json")
	for i := 1; i <= 3; i++ {
		h.install("sh", i)
	}
}

func config(i int) string { return fmt.Sprintf("sh/node-%d/node.yaml", i) }

// start runs node i on a machine.
func (h *machines) start(i, machine int) {
	h.t.Helper()
	h.running[i] = h.startNode(machine, filepath.Join(h.dir, config(i)))
}

func (h *machines) stop(nodes ...int) {
	_ = localnet.Parallel(nodes, func(i int) error { return h.running[i].Stop() }) // a removed node exits with an error
}

// members returns the member IDs that the node on a machine reports.
func (h *machines) members(machine int) (ids []string) {
	h.t.Helper()
	for _, line := range strings.Split(h.eventually(machine, "status", "members", "--node", url(machine)), "\n")[1:] {
		ids = append(ids, strings.Fields(line)[0])
	}

	return ids
}

// A cluster on several machines is restored from a backup, and then recovered from a single node.
// Both commands use only the files of stopped nodes.
func TestRestoreAndRecoverOnMachines(t *testing.T) {
	h := newMachines(t, 3)
	h.found()
	for i := 1; i <= 3; i++ {
		h.start(i, i)
	}

	h.eventually(1, "national", "sign", "--dir", "national", "national/national.json", "--node", url(1))
	h.eventually(2, "backup", "save", "--node", url(2), "sh.backup")
	h.stop(1, 2, 3)

	for i := 1; i <= 3; i++ {
		h.lose(i)
		h.on(i, "backup", "restore", "--config", config(i), "--no-other-province", "sh.backup")
	}

	for i := 1; i <= 3; i++ {
		h.start(i, i)
	}

	if got := h.members(3); len(got) != 3 {
		t.Errorf("members after the restore = %v, want three", got)
	}

	h.eventually(1, "status", "--ready", "--node", url(1))
	h.stop(1, 2, 3)

	h.on(2, "cluster", "recover", "--config", config(2), "--lost", "310000-1,310000-3", "--no-other-province")
	h.start(2, 2)
	if got, want := h.members(2), []string{"310000-2"}; !slices.Equal(got, want) {
		t.Errorf("members after the recovery = %v, want %v", got, want)
	}

	h.eventually(2, "status", "--ready", "--node", url(2))
}

// A restore does not need current membership in the configurations. In the first case, a node was
// replaced after they were written. In the second, all machines are new and the operator lists them
// with --members.
func TestRestoreWithOtherNodes(t *testing.T) {
	h := newMachines(t, 6)
	h.found()
	for i := 1; i <= 3; i++ {
		h.start(i, i)
	}

	h.eventually(1, "national", "sign", "--dir", "national", "national/national.json", "--node", url(1))
	h.eventually(1, "province", "node", "remove", "--dir", "sh", "310000-3", "--lose-records", "--node", url(1))
	h.add(4)
	h.start(4, 4)
	h.allow(1)
	h.eventually(4, "cluster", "role", "310000-4", "voter", "--node", url(4))
	h.eventually(2, "backup", "save", "--node", url(2), "sh.backup")
	h.stop(1, 2, 3, 4)

	// Nodes 1 and 2 still have the bundles from before the node was replaced.
	for _, i := range []int{1, 2, 4} {
		h.lose(i)
		h.on(i, "backup", "restore", "--config", config(i), "--no-other-province", "sh.backup")
	}

	for _, i := range []int{1, 2, 4} {
		h.start(i, i)
	}

	if got, want := h.members(2), []string{"310000-1", "310000-2", "310000-4"}; !slices.Equal(got, want) {
		t.Errorf("members after the restore = %v, want %v", got, want)
	}

	h.eventually(1, "status", "--ready", "--node", url(1))
	h.stop(1, 2, 4)

	h.add(5)
	h.add(6)
	_, err := h.try(5, "backup", "restore", "--config", config(5), "--no-other-province", "sh.backup")
	if err == nil || !strings.Contains(err.Error(), "--members") {
		t.Errorf("restoring a node that the backup does not know = %v, want an error that names --members", err)
	}

	for _, i := range []int{5, 6} {
		h.on(
			i, "backup", "restore", "--config", config(i), "--no-other-province", "--force",
			"--members", "310000-5="+IP(5)+":7100,310000-6="+IP(6)+":7100", "sh.backup",
		)
		h.start(i, i)
	}

	h.allow(5)
	if got, want := h.members(5), []string{"310000-5", "310000-6"}; !slices.Equal(got, want) {
		t.Errorf("members on new machines = %v, want %v", got, want)
	}

	h.eventually(6, "status", "--ready", "--node", url(6))
}

// add creates and installs node i for machine i. It joins the cluster if that runs.
func (h *machines) add(i int) {
	h.t.Helper()
	h.atTheWorkstation("node", "add", IP(i))
	h.install("sh", i)
}

// allow publishes the province settings at the node on a machine, so that api.allow has the added
// machines.
func (h *machines) allow(machine int) {
	h.t.Helper()
	h.atTheWorkstation("publish", "--settings-only", "--yes", "--node", url(machine))
}

// atTheWorkstation repeats a command of `hutong province` on machine 1 until it succeeds or reports
// that a step remains.
func (h *machines) atTheWorkstation(args ...string) {
	h.t.Helper()
	h.until(func(err error) bool {
		exit, ok := errors.AsType[*exec.ExitError](err)
		return err == nil || (ok && exit.ExitCode() == 2)
	}, 1, slices.Concat([]string{"province"}, args, []string{"--dir", "sh"})...)
}

// lose removes the data of node i.
func (h *machines) lose(i int) {
	h.t.Helper()
	if err := os.RemoveAll(filepath.Join(h.dir, fmt.Sprintf("sh/node-%d/data", i))); err != nil {
		h.t.Fatal(err)
	}
}
