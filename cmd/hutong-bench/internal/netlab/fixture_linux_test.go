//go:build integration || release

package netlab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

const passphrase = "HUTONG_PASSPHRASE=netlab"

// limit bounds each wait.
const limit = 2 * time.Minute

// A bed runs hutong's commands and nodes on the hosts of a lab, all in one directory.
type bed struct {
	t      *testing.T
	lab    *Lab
	dir    string
	binary string
	token  string // passed to commands if set
}

func newBed(t *testing.T, hosts int) *bed {
	t.Helper()
	lab, err := New(hosts)
	if errors.Is(err, ErrUnavailable) {
		tier.Lacks(t, "root on Linux: "+err.Error())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := lab.Close(); err != nil {
			t.Errorf("Close() = %v", err)
		}
	})
	return &bed{t: t, lab: lab, dir: t.TempDir(), binary: tier.Program(t)}
}

// try runs a command on a host and returns its standard output.
func (b *bed) try(host int, args ...string) (string, error) {
	cmd := exec.Command(b.binary, args...)
	cmd.Dir, cmd.Env = b.dir, append(os.Environ(), passphrase, "HUTONG_TOKEN="+b.token)
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := b.lab.Host(host).Do(cmd.Run); err != nil {
		return "", fmt.Errorf("hutong %s on host %d: %w: %s%s", strings.Join(args, " "), host, err, &stderr, &stdout)
	}
	return strings.TrimSpace(stdout.String()), nil
}

// on is like try, but the command must succeed.
func (b *bed) on(host int, args ...string) string {
	b.t.Helper()
	out, err := b.try(host, args...)
	if err != nil {
		b.t.Fatal(err)
	}
	return out
}

// startNode starts a node on a host. It is killed at the end of the test.
func (b *bed) startNode(host int, configFile string) *localnet.Node {
	b.t.Helper()
	n := &localnet.Node{Name: configFile, ConfigFile: configFile, Binary: b.binary, Env: []string{passphrase}}
	if err := b.lab.Host(host).Do(n.Start); err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() {
		if n.Running() {
			_ = n.Kill() // it may have exited already
		}
	})
	return n
}
