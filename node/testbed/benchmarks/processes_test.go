//go:build release

package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// buildDir holds the program that buildHutong has built. It is empty until then.
var buildDir string

func TestMain(m *testing.M) {
	m.Run()
	if err := os.RemoveAll(buildDir); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
}

// hutongBinary returns the absolute path of the hutong program. Unless HUTONG_BINARY specifies one,
// the first call builds it, which requires Go and a working directory inside the module.
func hutongBinary(tb testing.TB) string {
	tb.Helper()
	path, err := findOrBuildHutong()
	if err != nil {
		tb.Fatal(err)
	}

	return path
}

var findOrBuildHutong = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("HUTONG_BINARY"); path != "" {
		return filepath.Abs(path)
	}

	return buildHutong()
})

func buildHutong() (path string, err error) {
	buildDir, err = os.MkdirTemp("", "hutong-build-")
	if err != nil {
		return "", err
	}

	path = filepath.Join(buildDir, "hutong")
	build := exec.Command("go", "build", "-o", path, "github.com/hutong-project/hutong/cmd/hutong")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("building hutong (set HUTONG_BINARY to use an existing program): %w\n%s", err, out)
	}

	return filepath.Abs(path)
}

// useProductionKeyFiles gives the key files that are written during tb the real cost of deriving
// their keys, which is part of a node's start.
func useProductionKeyFiles(tb testing.TB) {
	testRounds := nodetest.Protector.Rounds
	nodetest.Protector.Rounds = 0 // the default
	tb.Cleanup(func() { nodetest.Protector.Rounds = testRounds })
}

// startFederation starts a federation with the default policy, and publishes its national list but
// no trust list. The nodes use TCP on loopback unless the plan has a network, and stop when tb ends.
//
// Another program can take a port between its selection and its use, so the start is attempted
// several times.
func startFederation(tb testing.TB, plan nodetest.Plan) *nodetest.Federation {
	tb.Helper()
	const maxAttempts = 5
	plan.Policy = national.DefaultPolicy()
	plan.UseSockets = true
	for attempt := 1; ; attempt++ {
		plan.Dir = tb.TempDir()
		f, err := nodetest.Start(tb.Context(), plan)
		if errors.Is(err, syscall.EADDRINUSE) && attempt < maxAttempts {
			continue
		}

		if err != nil {
			tb.Fatal(err)
		}

		tb.Cleanup(func() {
			if err := f.Close(); err != nil {
				tb.Errorf("stopping the nodes: %v", err)
			}
		})

		return f
	}
}

// publishLists publishes the next trust list of every province, and waits until every node has them.
func publishLists(tb testing.TB, f *nodetest.Federation) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), waitTimeout)
	defer cancel()

	if err := f.PublishAll(ctx); err != nil {
		tb.Fatal(err)
	}

	for _, n := range f.Nodes() {
		if err := f.WaitForLists(ctx, n); err != nil {
			tb.Fatal(err)
		}
	}
}

// startNode starts a stopped node or mirror. It does not wait until n is ready.
func startNode(tb testing.TB, n *localnet.Node) {
	tb.Helper()
	if err := n.Start(); err != nil {
		tb.Fatal(err)
	}
}

func stopNode(tb testing.TB, n *localnet.Node) {
	tb.Helper()
	if err := n.Stop(); err != nil {
		tb.Fatal(err)
	}
}

func waitForReady(tb testing.TB, n *localnet.Node) {
	tb.Helper()
	if err := localnet.Retry(tb.Context(), n.Name+" to be ready", waitTimeout, n.CheckReady, n); err != nil {
		tb.Fatal(err)
	}
}
