package consensus

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
)

// A disk failure after Close, for example in a late handshake, does not exit the process.
func TestClosedNodeEndsNoProcess(t *testing.T) {
	cfg := newDiskConfig(t, consensustest.NewWorld(), filepath.Join(t.TempDir(), "node"))
	cfg.Exit = func(code int) { t.Errorf("the process was ended with code %d, want no end", code) }
	r, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}

	if err := r.Close(); err != nil {
		t.Fatal(err)
	}

	r.replica.Supervisor().ExitOnDiskFailure(errors.New("the folder is gone"))
}
