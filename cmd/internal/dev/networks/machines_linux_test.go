//go:build integration

package networks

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
	"github.com/hutong-project/hutong/node/testbed/netlab"
)

// A machines is a province whose nodes run on separate hosts. Their addresses are not loopback, so
// they need the cluster's certificates.
type machines struct {
	*testBed
	running map[int]*localnet.Node
}

func newMachines(t *testing.T, n int) *machines {
	t.Helper()
	return &machines{newTestBed(t, n), map[int]*localnet.Node{}}
}

// nodeURL returns the API address of the node on a machine.
func nodeURL(machine int) string { return fmt.Sprintf("http://%s:8100", netlab.IP(machine)) }

// retryOnHost repeats a command until it succeeds.
func (h *machines) retryOnHost(machine int, args ...string) string {
	h.t.Helper()
	return h.retryUntil(func(err error) bool { return err == nil }, machine, args...)
}

// retryUntil repeats a command until done accepts its error.
func (h *machines) retryUntil(done func(error) bool, machine int, args ...string) string {
	h.t.Helper()
	out, err := h.tryOnHost(machine, args...)
	for end := time.Now().Add(waitTimeout); !done(err); out, err = h.tryOnHost(machine, args...) {
		if time.Now().After(end) {
			h.t.Fatalf("not within %s: %v", waitTimeout, err)
		}

		time.Sleep(200 * time.Millisecond) // polls real processes
	}

	return out
}

// createProvince creates a province with three nodes for machines 1 to 3.
func (h *machines) createProvince() {
	h.t.Helper()
	h.runOnHost(1, "national", "init", "--dir", "national", "netlab")
	h.runOnHost(
		1, "province", "init", "--dir", "sh", "310000", "--plain-http",
		"--host", strings.Join([]string{netlab.IP(1), netlab.IP(2), netlab.IP(3)}, ","),
	)
	h.runOnHost(1, "national", "admit", "--dir", "national", "sh/request.json")
	for _, key := range []string{"1", "2"} {
		h.runOnHost(1, "national", "sign", "--dir", "national", "--key", "national/keys/national-"+key+".pem", "--yes")
	}

	h.token = h.runOnHost(1, "province", "access", "add", "netlab", "--out", "-", "--dir", "sh", "--operator")
	h.runOnHost(1, "province", "join", "--dir", "sh", "national/national.json")
	for i := 1; i <= 3; i++ {
		h.installBundle("sh", i)
	}
}

func configFile(i int) string { return fmt.Sprintf("sh/node-%d/node.yaml", i) }

// startOnOwnHost runs node i on machine i.
func (h *machines) startOnOwnHost(i int) {
	h.t.Helper()
	h.running[i] = h.startNode(i, filepath.Join(h.dir, configFile(i)))
}

func (h *machines) stopNodes(nodes ...int) {
	_ = localnet.Parallel(nodes, func(i int) error { return h.running[i].Stop() }) // a removed node exits with an error
}

// memberIDs returns the member IDs that the node on a machine reports.
func (h *machines) memberIDs(machine int) (ids []string) {
	h.t.Helper()
	table := h.retryOnHost(machine, "status", "members", "--node", nodeURL(machine))
	for _, line := range strings.Split(table, "\n")[1:] {
		ids = append(ids, strings.Fields(line)[0])
	}

	return ids
}

// A cluster on several machines is restored from a backup, and then recovered from a single node.
// Both commands use only the files of stopped nodes.
func TestRestoreAndRecoverOnMachines(t *testing.T) {
	h := newMachines(t, 3)
	h.createProvince()
	for i := 1; i <= 3; i++ {
		h.startOnOwnHost(i)
	}

	h.retryOnHost(1, "national", "sign", "--dir", "national", "national/national.json", "--node", nodeURL(1))
	h.retryOnHost(2, "backup", "save", "--node", nodeURL(2), "sh.backup")
	h.stopNodes(1, 2, 3)

	for i := 1; i <= 3; i++ {
		h.wipeData(i)
		h.runOnHost(i, "backup", "restore", "--config", configFile(i), "--no-other-province", "sh.backup")
	}

	for i := 1; i <= 3; i++ {
		h.startOnOwnHost(i)
	}

	if got := h.memberIDs(3); len(got) != 3 {
		t.Errorf("members after the restore = %v, want three", got)
	}

	h.retryOnHost(1, "status", "--ready", "--node", nodeURL(1))
	h.stopNodes(1, 2, 3)

	h.runOnHost(2, "cluster", "recover", "--config", configFile(2),
		"--lost", "310000-1,310000-3", "--no-other-province")
	h.startOnOwnHost(2)
	if got, want := h.memberIDs(2), []string{"310000-2"}; !slices.Equal(got, want) {
		t.Errorf("members after the recovery = %v, want %v", got, want)
	}

	h.retryOnHost(2, "status", "--ready", "--node", nodeURL(2))
}

// A restore does not need current membership in the configurations. In the first case, a node was
// replaced after they were written. In the second, all machines are new and the operator lists them
// with --members.
func TestRestoreWithOtherNodes(t *testing.T) {
	h := newMachines(t, 6)
	h.createProvince()
	for i := 1; i <= 3; i++ {
		h.startOnOwnHost(i)
	}

	h.retryOnHost(1, "national", "sign", "--dir", "national", "national/national.json", "--node", nodeURL(1))
	h.retryOnHost(1, "province", "node", "remove", "--dir", "sh", "310000-3", "--lose-records", "--node", nodeURL(1))
	h.addNode(4)
	h.startOnOwnHost(4)
	h.publishSettings(1)
	h.retryOnHost(4, "cluster", "role", "310000-4", "voter", "--node", nodeURL(4))
	h.retryOnHost(2, "backup", "save", "--node", nodeURL(2), "sh.backup")
	h.stopNodes(1, 2, 3, 4)

	// Nodes 1 and 2 still have the bundles from before the node was replaced.
	for _, i := range []int{1, 2, 4} {
		h.wipeData(i)
		h.runOnHost(i, "backup", "restore", "--config", configFile(i), "--no-other-province", "sh.backup")
	}

	for _, i := range []int{1, 2, 4} {
		h.startOnOwnHost(i)
	}

	if got, want := h.memberIDs(2), []string{"310000-1", "310000-2", "310000-4"}; !slices.Equal(got, want) {
		t.Errorf("members after the restore = %v, want %v", got, want)
	}

	h.retryOnHost(1, "status", "--ready", "--node", nodeURL(1))
	h.stopNodes(1, 2, 4)

	h.addNode(5)
	h.addNode(6)
	_, err := h.tryOnHost(5, "backup", "restore", "--config", configFile(5), "--no-other-province", "sh.backup")
	if err == nil || !strings.Contains(err.Error(), "--members") {
		t.Errorf("restoring a node that the backup does not know = %v, want an error that names --members", err)
	}

	for _, i := range []int{5, 6} {
		h.runOnHost(
			i, "backup", "restore", "--config", configFile(i), "--no-other-province", "--force",
			"--members", "310000-5="+netlab.IP(5)+":7100,310000-6="+netlab.IP(6)+":7100", "sh.backup",
		)
		h.startOnOwnHost(i)
	}

	h.publishSettings(5)
	if got, want := h.memberIDs(5), []string{"310000-5", "310000-6"}; !slices.Equal(got, want) {
		t.Errorf("members on new machines = %v, want %v", got, want)
	}

	h.retryOnHost(6, "status", "--ready", "--node", nodeURL(6))
}

// addNode creates and installs node i for machine i. It joins the cluster if that runs.
func (h *machines) addNode(i int) {
	h.t.Helper()
	h.runProvinceCommand("node", "add", netlab.IP(i))
	h.installBundle("sh", i)
}

// publishSettings publishes the province settings at the node on a machine, so that api.allow has
// the added machines.
func (h *machines) publishSettings(machine int) {
	h.t.Helper()
	h.runProvinceCommand("publish", "--settings-only", "--yes", "--node", nodeURL(machine))
}

// runProvinceCommand repeats a command of `hutong province` on machine 1 until it succeeds or reports
// that a step remains.
func (h *machines) runProvinceCommand(args ...string) {
	h.t.Helper()
	h.retryUntil(func(err error) bool {
		exit, ok := errors.AsType[*exec.ExitError](err)
		return err == nil || (ok && exit.ExitCode() == 2)
	}, 1, slices.Concat([]string{"province"}, args, []string{"--dir", "sh"})...)
}

// wipeData removes the data of node i.
func (h *machines) wipeData(i int) {
	h.t.Helper()
	if err := os.RemoveAll(filepath.Join(h.dir, fmt.Sprintf("sh/node-%d/data", i))); err != nil {
		h.t.Fatal(err)
	}
}
