package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/trust"
)

// newDiskConfig returns the configuration of the only node of a cluster, on a real disk and a real
// port.
func newDiskConfig(t testing.TB, w *consensustest.World, dir string) Config {
	t.Helper()
	cfg, err := newSingleNodeConfig(w, dir)
	if err != nil {
		t.Fatal(err)
	}

	return cfg
}

func newSingleNodeConfig(w *consensustest.World, dir string) (Config, error) {
	ports, err := freeports.Allocate(1)
	if err != nil {
		return Config{}, err
	}

	address := fmt.Sprintf("127.0.0.1:%d", ports[0])
	begin := time.Now()
	return Config{
		Dir:              dir,
		NodeID:           "n1",
		BindAddr:         address,
		Members:          []Member{{ID: "n1", Address: address}},
		Bootstrap:        true,
		StorageKeys:      storageKeys(),
		LocalProvince:    local,
		Pin:              w.NationalLists[0].Digest,
		Logger:           slog.New(slog.DiscardHandler),
		Clock:            func() time.Time { return consensustest.StartTime.Std().Add(time.Since(begin)) },
		HeartbeatTimeout: 60 * time.Millisecond,
		// A panic shows which test it was; an exit code does not.
		Exit: func(code int) { panic(fmt.Sprintf("a node exited the test process with code %d", code)) },
	}, nil
}

// A node on a real disk keeps acknowledged writes across a restart, and its files are private.
func TestRealDiskAndPort(t *testing.T) {
	w := consensustest.NewWorld()
	dir := filepath.Join(t.TempDir(), "node")
	cfg := newDiskConfig(t, w, dir)
	signed := w.Provinces[local].SignBatch(1, consensustest.Revocation("a"))
	var first Receipt
	for round := range 3 {
		r, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		waitForLeadership(t, ctx, r)
		if round == 0 {
			if err := r.AcceptNationalLists(ctx, w.RawNationalLists()); err != nil {
				t.Fatal(err)
			}

			if err := r.PublishTrustList(ctx, w.Provinces[local].NextList(nil).Raw); err != nil {
				t.Fatal(err)
			}
		}

		receipt, err := r.AppendBatch(ctx, signed)
		if err != nil {
			t.Fatal(err)
		}

		receipt.RaftIndex = 0
		if round == 0 {
			first = receipt
		} else if receipt != first {
			t.Errorf("receipt after restart %d = %+v, want %+v", round, receipt, first)
		}

		if round == 1 {
			if err := r.replica.Raft().Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
		}

		cancel()
		for range 2 {
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
		}

		if _, err := r.AppendBatch(t.Context(), signed); !errors.Is(err, ErrClosed) {
			t.Errorf("AppendBatch() after Close = %v, want ErrClosed", err)
		}
	}

	assertFilesPrivate(t, dir)
}

// assertFilesPrivate checks that only the owner can access the directory and its content.
func assertFilesPrivate(t *testing.T, dir string) {
	t.Helper()
	files := 0
	err := filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		if err != nil {
			return err
		}

		files++
		if mode := info.Mode().Perm(); mode&0o077 != 0 {
			t.Errorf("mode of %s = %04o, want none for others", path, mode)
		}

		return nil
	})
	if err != nil || files < 8 {
		t.Errorf("walked %d files, %v, want at least 8", files, err)
	}
}

func waitForLeadership(t *testing.T, ctx context.Context, r *Registry) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()

	for {
		if _, _, self := r.Leader(); self {
			return
		}

		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatal("no leader")
		}
	}
}

// Open rejects a directory or port that is in use, a directory that does not belong to the node,
// and an empty configuration.
func TestOpenRefuses(t *testing.T) {
	w := consensustest.NewWorld()
	dir := filepath.Join(t.TempDir(), "node")
	good := newDiskConfig(t, w, dir)
	r, err := Open(good)
	if err != nil {
		t.Fatal(err)
	}

	if _, err := Open(good); err == nil || !strings.Contains(err.Error(), "another process") {
		t.Errorf("Open(a directory in use) = %v, want an error that says so", err)
	}

	taken := newDiskConfig(t, w, filepath.Join(t.TempDir(), "other"))
	taken.BindAddr = good.BindAddr
	taken.Members = good.Members
	if _, err := Open(taken); err == nil || !strings.Contains(err.Error(), good.BindAddr) {
		t.Errorf("Open(a port in use) = %v, want an error that names %s", err, good.BindAddr)
	}

	if err := r.Close(); err != nil {
		t.Fatal(err)
	}

	for name, change := range map[string]func(*Config){
		"another province": func(c *Config) { c.LocalProvince = foreign },
		"another pin":      func(c *Config) { c.Pin = trust.Digest{1} },
		"another node": func(c *Config) {
			c.NodeID = "n2"
			c.Members = []Member{{ID: "n2", Address: c.BindAddr}}
		},
		"another cluster": func(c *Config) { c.Members = append(c.Members, Member{ID: "n9", Address: "127.0.0.1:1"}) },
		"strange files": func(c *Config) {
			c.Dir = filepath.Join(t.TempDir(), "strange")
			os.Mkdir(c.Dir, 0o700)
			os.WriteFile(filepath.Join(c.Dir, "letter.txt"), nil, 0o600)
		},
		"open to others": func(c *Config) {
			c.Dir = filepath.Join(t.TempDir(), "open")
			os.Mkdir(c.Dir, 0o755)
		},
		"corrupt identity": func(c *Config) {
			c.Dir = filepath.Join(t.TempDir(), "corrupt")
			os.Mkdir(c.Dir, 0o700)
			os.WriteFile(filepath.Join(c.Dir, "identity.json"), []byte(`{"format":3}`), 0o600)
		},
	} {
		cfg := good
		change(&cfg)
		if _, err := Open(cfg); !errors.Is(err, ErrWrongDir) {
			t.Errorf("Open(%s) = %v, want ErrWrongDir", name, err)
		}
	}

	// This comes last, because the cases above would otherwise be refused for the missing log.
	if err := os.Remove(filepath.Join(dir, "raft", "log.db")); err != nil {
		t.Fatal(err)
	}

	if _, err := Open(good); !errors.Is(err, ErrWrongDir) {
		t.Errorf("Open(Raft log lost) = %v, want ErrWrongDir", err)
	}

	var empty Config
	if _, err := Open(empty); err == nil || strings.Count(err.Error(), "\n") < 4 {
		t.Errorf("Open(empty configuration) = %v, want all faults", err)
	}
}

// A node that was never bootstrapped does not elect itself.
func TestNoBootstrapNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, func(cfg *Config) { cfg.Bootstrap = false })
		time.Sleep(time.Minute)
		if id, _, _ := c.nodes[0].Leader(); id != "" {
			t.Errorf("leader of a cluster that was never bootstrapped = %q, want none", id)
		}
	})
}

// A command of a newer version stops the node, which would otherwise diverge.
func TestUnknownCommandStopsTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.leader()
		before := m.View().AppliedIndex
		command := consensustest.Must(state.EncodeCommand(&state.PrepareHead{Now: now()}))
		command[1]++ // the version
		_, err := m.replica.Apply(t.Context(), command)
		if !errors.Is(err, ErrUnknownOutcome) || !errors.Is(err, ErrStopped) {
			t.Errorf("Apply(newer command) = %v, want ErrUnknownOutcome and ErrStopped", err)
		}

		if err := <-m.runErr; !errors.Is(err, state.ErrUnknownCommand) {
			t.Errorf("Run() = %v, want ErrUnknownCommand", err)
		}

		m.runErr <- nil // the cleanup waits for a result too
		if got := m.View().AppliedIndex; got > before+4 {
			t.Errorf("applied after the node stopped = %d, want what it was (%d)", got, before)
		}

		_, err = m.AppendBatch(t.Context(), c.world.Provinces[local].SignBatch(1, consensustest.Revocation("a")))
		if !errors.Is(err, ErrStopped) {
			t.Errorf("AppendBatch() on a stopped node = %v, want ErrStopped", err)
		}
	})
}

// A state that is older than the start of its Raft log is rejected, because it would permanently
// be missing entries.
func TestStateBehindTheLogIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, func(cfg *Config) { cfg.TrailingLogs = 1 })
		c.publishInitialLists()
		m := c.leader()
		c.waitForReplication()
		outdatedFS := m.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
		p := c.world.Provinces[local]
		for number := range uint64(10) {
			_, err := m.AppendBatch(t.Context(), p.SignBatch(number+1, consensustest.Revocation(fmt.Sprint(number))))
			if err != nil {
				t.Fatal(err)
			}
		}

		if err := m.replica.Raft().Snapshot().Error(); err != nil {
			t.Fatal(err)
		}

		c.stop(m)
		currentFS := m.fs
		m.fs = outdatedFS
		_, m.transport = raft.NewInmemTransport(m.address())
		var stopErr *StopError
		_, err := Open(c.config(m))
		if !errors.As(err, &stopErr) {
			t.Fatalf("Open(a state older than the log) = %v, want a StopError", err)
		}

		if stopErr.Code != ExitCorruptState {
			t.Errorf("exit code = %v, want %v", stopErr.Code, ExitCorruptState)
		}

		if want := "new id"; !strings.Contains(err.Error(), want) {
			t.Errorf("Open(a state older than the log) = %q, want it to contain %q", err, want)
		}

		m.fs = currentFS
		c.start(m)
		if got := m.View().Provinces[local].Log.Size; got != 10 {
			t.Errorf("log size after the start = %d, want 10", got)
		}
	})
}

// Commands have exactly one encoding.
func FuzzCommand(f *testing.F) {
	for _, body := range []any{
		&state.PrepareHead{Now: 1},
		&state.AppendBatches{Now: 2, Batches: [][]byte{{1}}},
		&state.AcceptNationalLists{Envelopes: [][]byte{{1}, nil}},
		&state.StageLeaves{Province: foreign, UnverifiedIndexes: []uint64{1}},
		&state.PublishTrustList{Raw: []byte("x")},
		&state.SignHead{Raw: []byte("y")},
		&state.AcceptUpdate{},
		&state.RecordEquivocation{},
		&state.AddJoinToken{Now: 1},
		&state.EnrollMember{Member: state.Member{ID: "n4"}},
		&state.RemoveMember{ID: "n4"},
		&state.MoveMember{ID: "n4"},
		&state.RaiseClusterVersion{Version: 1},
		&state.OpenProposal{Officer: state.Officer{Name: "a"}},
		&state.DecideProposal{},
		&state.RecordHeartbeat{Now: 1},
	} {
		f.Add(consensustest.Must(state.EncodeCommand(body)))
	}

	f.Fuzz(func(t *testing.T, b []byte) {
		body, err := state.DecodeCommand(b)
		if err != nil {
			return
		}

		encoded, err := state.EncodeCommand(body)
		if err != nil {
			t.Fatalf("Encode(Decode(%x)) = %v", b, err)
		}

		decoded, err := state.DecodeCommand(encoded)
		if err != nil {
			t.Fatalf("DecodeCommand(%x) = %v, want nil", encoded, err)
		}

		if !bytes.Equal(consensustest.Must(state.EncodeCommand(decoded)), encoded) {
			t.Errorf("DecodeCommand(EncodeCommand(x)) differs for %x", b)
		}
	})
}
