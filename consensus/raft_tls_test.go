package consensus

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/transport"
)

// Without certificates a cluster stays on one machine.
func TestPlainTrafficStaysOnOneMachine(t *testing.T) {
	cfg := newDiskConfig(t, consensustest.NewWorld(), filepath.Join(t.TempDir(), "node"))
	cfg.Members = append(cfg.Members, Member{ID: "n2", Address: "192.0.2.1:7101"})
	_, err := Open(cfg)
	if err == nil {
		t.Fatal("Open(a remote member, no TLS) succeeded, want an error")
	}

	if want := "cluster.pem"; !strings.Contains(err.Error(), want) {
		t.Errorf("Open(a remote member, no TLS) = %q, want it to contain %q", err, want)
	}

	if want := "192.0.2.1"; !strings.Contains(err.Error(), want) {
		t.Errorf("Open(a remote member, no TLS) = %q, want it to contain %q", err, want)
	}

	for address, want := range map[string]bool{
		"127.0.0.1:1":         true,
		"127.9.9.9:1":         true,
		"[::1]:1":             true,
		"localhost:1":         true,
		"0.0.0.0:1":           false,
		"10.0.0.1:1":          false,
		"[::]:1":              false,
		"localhost.example:1": false,
		"127.0.0.1":           false,
		":1":                  false,
	} {
		if got := transport.IsLoopback(address); got != want {
			t.Errorf("IsLoopback(%q) = %v, want %v", address, got, want)
		}
	}
}
