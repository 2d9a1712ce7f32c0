package netlab

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/cluster"
)

// A hall is one province whose nodes are on machines of their own: each in a namespace, with an address that is not
// loopback, so that the nodes need the cluster's certificates.
type hall struct {
	t       *testing.T
	dir     string
	scripts []string // that run hutong on each machine, by number − 1
	running map[int]*cluster.Process
	token   string // an operator's
}

func newHall(t *testing.T, machines int) *hall {
	t.Helper()
	if testing.Short() {
		t.Skip("starts real nodes")
	}
	if err := Needs(); err != nil {
		t.Skipf("NOT RUN: a cluster on several machines: %v", err)
	}
	h := &hall{t: t, dir: t.TempDir(), running: map[int]*cluster.Process{}}
	binary := buildHutong(t, h.dir)
	lab, err := New(machines)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for _, node := range h.running {
			node.Kill()
		}
		if err := lab.Close(); err != nil {
			t.Errorf("Close() = %v", err)
		}
	})
	for i := 1; i <= machines; i++ {
		script, err := lab.Script(h.dir, i, binary)
		if err != nil {
			t.Fatal(err)
		}
		h.scripts = append(h.scripts, script)
	}
	return h
}

func host(machine int) string { return fmt.Sprintf("10.77.0.%d", machine) }

// url is where node i is asked that runs on a machine.
func url(i, machine int) string { return fmt.Sprintf("http://%s:%d", host(machine), 8100+i) }

// on runs a command on a machine and returns what it printed.
func (h *hall) on(machine int, args ...string) string {
	h.t.Helper()
	out, err := h.try(machine, args...)
	if err != nil {
		h.t.Fatal(err)
	}
	return out
}

func (h *hall) try(machine int, args ...string) (string, error) {
	cmd := exec.Command(h.scripts[machine-1], args...)
	cmd.Dir = h.dir
	cmd.Env = append(os.Environ(), "HUTONG_PASSPHRASE="+passphrase, "HUTONG_TOKEN="+h.token)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("hutong %s on machine %d: %w: %s", strings.Join(args, " "), machine, err, stderr.String())
	}
	return strings.TrimSpace(string(out)), nil
}

// eventually repeats a command until it succeeds.
func (h *hall) eventually(machine int, args ...string) string {
	h.t.Helper()
	out, err := h.try(machine, args...)
	for end := time.Now().Add(limit); err != nil; out, err = h.try(machine, args...) {
		if time.Now().After(end) {
			h.t.Fatalf("not within %s: %v", limit, err)
		}
		time.Sleep(200 * time.Millisecond) // between two questions to real processes
	}
	return out
}

// found makes a province of three nodes on machines 1 to 3 that are ready to start.
func (h *hall) found() {
	h.t.Helper()
	h.on(1, "national", "init", "--dir", "national", "--operator", "netlab")
	h.on(1, "province", "init", "--dir", "sh", "--code", "310000", "--host", strings.Join([]string{host(1), host(2), host(3)}, ","))
	h.on(1, "national", "admit", "--dir", "national", "sh/request.json")
	for _, key := range []string{"1", "2"} {
		h.on(1, "national", "sign", "--dir", "national", "--key", "national/keys/national-"+key+".pem", "--yes")
	}
	h.on(1, "province", "nodes", "--dir", "sh", "--national", "national/national.json", "--ca", "national/certificates/310000-ca.pem")
	h.token = h.on(1, "province", "token", "add", "--dir", "sh", "--operator", "--name", "operator")
}

func config(i int) string { return fmt.Sprintf("sh/node-%d.yaml", i) }

// start runs node i on a machine.
func (h *hall) start(i, machine int) {
	h.t.Helper()
	node, err := cluster.Start(h.scripts[machine-1], filepath.Join(h.dir, config(i)), passphrase)
	if err != nil {
		h.t.Fatal(err)
	}
	h.running[i] = node
}

func (h *hall) stop(nodes ...int) {
	ctx, cancel := context.WithTimeout(context.Background(), cluster.StopWithin)
	defer cancel()
	var stopping sync.WaitGroup
	for _, i := range nodes {
		stopping.Go(func() { h.running[i].Stop(ctx) })
	}
	stopping.Wait()
	for _, i := range nodes {
		delete(h.running, i)
	}
}

// members returns the ids of the nodes that the cluster has, as node i on a machine says.
func (h *hall) members(i, machine int) (ids []string) {
	h.t.Helper()
	for _, line := range strings.Split(h.eventually(machine, "cluster", "members", "--node", url(i, machine)), "\n")[1:] {
		ids = append(ids, strings.Fields(line)[0])
	}
	return ids
}

// TestClusterOfMachinesComesBack: a cluster whose nodes are on different machines is restored from a backup after all its data is
// lost, and goes on from one node after the loss of the others. Both commands work on the files of stopped nodes: they
// need none of what the traffic between machines needs.
func TestClusterOfMachinesComesBack(t *testing.T) {
	h := newHall(t, 3)
	h.found()
	for i := 1; i <= 3; i++ {
		h.start(i, i)
	}
	h.eventually(1, "national", "publish", "--dir", "national", "--node", url(1, 1))
	h.eventually(2, "snapshot", "save", "--node", url(2, 2), "sh.backup")
	h.stop(1, 2, 3)

	for i := 1; i <= 3; i++ {
		h.lose(i)
		h.on(i, "snapshot", "restore", "--config", config(i), "--no-other-province", "sh.backup")
	}
	for i := 1; i <= 3; i++ {
		h.start(i, i)
	}
	if got := h.members(3, 3); len(got) != 3 {
		t.Errorf("members after the restore = %v, want three", got)
	}
	h.eventually(1, "status", "--ready", "--node", url(1, 1))
	h.stop(1, 2, 3)

	h.on(2, "cluster", "recover", "--config", config(2), "--lost", "310000-1,310000-3", "--no-other-province")
	h.start(2, 2)
	if got, want := h.members(2, 2), []string{"310000-2"}; !slices.Equal(got, want) {
		t.Errorf("members after the recovery = %v, want %v", got, want)
	}
	h.eventually(2, "status", "--ready", "--node", url(2, 2))
}

// TestClusterWithOtherNodesComesBack: a restore needs no configuration that knows who belongs to the cluster. First a node was replaced since the
// configurations were written; then all machines are new, and the operator names them once.
func TestClusterWithOtherNodesComesBack(t *testing.T) {
	h := newHall(t, 6)
	h.found()
	old := map[int][]byte{}
	for i := 1; i <= 3; i++ {
		h.start(i, i)
		text, err := os.ReadFile(filepath.Join(h.dir, config(i)))
		if err != nil {
			t.Fatal(err)
		}
		old[i] = text
	}
	h.eventually(1, "national", "publish", "--dir", "national", "--node", url(1, 1))
	h.eventually(1, "cluster", "remove", "310000-3", "--node", url(1, 1))
	h.add(4)
	operator := h.token
	h.token = h.eventually(1, "cluster", "token", "--node", url(1, 1))
	h.eventually(1, "cluster", "join", "--config", config(4), "--node", url(1, 1))
	h.token = operator
	h.start(4, 4)
	h.eventually(4, "cluster", "promote", "310000-4", "--node", url(4, 4))
	h.eventually(2, "snapshot", "save", "--node", url(2, 2), "sh.backup")
	h.stop(1, 2, 3, 4)

	for _, i := range []int{1, 2} { // as they were before the node was replaced
		if err := os.WriteFile(filepath.Join(h.dir, config(i)), old[i], 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, i := range []int{1, 2, 4} {
		h.lose(i)
		h.on(i, "snapshot", "restore", "--config", config(i), "--no-other-province", "sh.backup")
	}
	for _, i := range []int{1, 2, 4} {
		h.start(i, i)
	}
	if got, want := h.members(2, 2), []string{"310000-1", "310000-2", "310000-4"}; !slices.Equal(got, want) {
		t.Errorf("members after the restore = %v, want %v", got, want)
	}
	h.eventually(1, "status", "--ready", "--node", url(1, 1))
	h.stop(1, 2, 4)

	h.add(5)
	h.add(6)
	if _, err := h.try(5, "snapshot", "restore", "--config", config(5), "--no-other-province", "sh.backup"); err == nil || !strings.Contains(err.Error(), "--members") {
		t.Errorf("restoring a node that the backup does not know = %v, want an error that names --members", err)
	}
	for _, i := range []int{5, 6} {
		h.on(i, "snapshot", "restore", "--config", config(i), "--no-other-province", "--members", "310000-5="+host(5)+":7105,310000-6="+host(6)+":7106", "sh.backup")
		h.start(i, i)
	}
	if got, want := h.members(5, 5), []string{"310000-5", "310000-6"}; !slices.Equal(got, want) {
		t.Errorf("members on new machines = %v, want %v", got, want)
	}
	h.eventually(6, "status", "--ready", "--node", url(6, 6))
}

// add makes node i, which is to run on the machine of its number.
func (h *hall) add(i int) {
	h.t.Helper()
	h.on(1, "province", "add-node", "--dir", "sh", "--host", host(i))
}

// lose removes the data of node i.
func (h *hall) lose(i int) {
	h.t.Helper()
	if err := os.RemoveAll(filepath.Join(h.dir, fmt.Sprintf("sh/node-%d/data", i))); err != nil {
		h.t.Fatal(err)
	}
}
