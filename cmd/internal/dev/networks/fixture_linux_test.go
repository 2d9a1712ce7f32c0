//go:build integration || release

package networks

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/netlab"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

const passphrase = "HUTONG_PASSPHRASE=netlab-passphrase"

// waitTimeout bounds each wait.
const waitTimeout = 2 * time.Minute

// A testBed runs hutong's commands and nodes on the hosts of a lab, all in one directory.
type testBed struct {
	t      *testing.T
	lab    *netlab.Lab
	dir    string
	binary string
	token  string // passed to commands if set
}

func newTestBed(t *testing.T, hosts int) *testBed {
	t.Helper()
	lab, err := netlab.New(hosts)
	if errors.Is(err, netlab.ErrUnavailable) {
		tier.SkipOrFail(t, "root on Linux: "+err.Error())
	}

	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if err := lab.Close(); err != nil {
			t.Errorf("Close() = %v", err)
		}
	})

	return &testBed{t: t, lab: lab, dir: t.TempDir(), binary: tier.HutongBinary(t)}
}

// tryOnHost runs a command on a host and returns its standard output.
func (b *testBed) tryOnHost(host int, args ...string) (string, error) {
	cmd := exec.Command(b.binary, args...)
	cmd.Dir = b.dir
	cmd.Env = append(os.Environ(), passphrase, "HUTONG_TOKEN="+b.token)
	var stdout, stderr strings.Builder
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := b.lab.Host(host).Do(cmd.Run); err != nil {
		return "", fmt.Errorf("hutong %s on host %d: %w: %s%s", strings.Join(args, " "), host, err, &stderr, &stdout)
	}

	return strings.TrimSpace(stdout.String()), nil
}

// runOnHost is like tryOnHost, but the command must succeed.
func (b *testBed) runOnHost(host int, args ...string) string {
	b.t.Helper()
	out, err := b.tryOnHost(host, args...)
	if err != nil {
		b.t.Fatal(err)
	}

	return out
}

// startNode starts a node on a host. It is killed at the end of the test.
func (b *testBed) startNode(host int, configFile string) *localnet.Node {
	b.t.Helper()
	n := &localnet.Node{Name: configFile, ConfigFile: configFile, Binary: b.binary, Env: []string{passphrase}}
	if err := b.lab.Host(host).Do(n.Start); err != nil {
		b.t.Fatal(err)
	}

	b.t.Cleanup(func() {
		if n.IsRunning() {
			_ = n.Kill() // it may have exited already
		}
	})

	return n
}

// installBundle unpacks the bundle of node i of the province in a key directory, and returns the
// path of its configuration. The node opens its keys with a passphrase file beside its directory.
func (b *testBed) installBundle(province string, i int) string {
	b.t.Helper()
	name := fmt.Sprint("node-", i)
	dir := filepath.Join(b.dir, province)
	secret := filepath.Join(dir, "passphrase")
	b.runOnHost(1, "province", "pack", "--dir", province, name, "--node-passphrase-file", secret)
	packed, err := bundle.Open(filepath.Join(dir, name+".tar"))
	if err == nil {
		text := b.runOnHost(1, "province", "pack", "--dir", province, "--show-passphrase")
		err = errors.Join(packed.Unpack(filepath.Join(dir, name)), os.WriteFile(secret, []byte(text), 0o600))
	}

	if err != nil {
		b.t.Fatal(err)
	}

	return filepath.Join(dir, name, "node.yaml")
}
