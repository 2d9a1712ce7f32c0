package repair_test

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/trust/registry"
)

var force = repair.RestoreOptions{Force: true}

func restore(cfg consensus.Config, file []byte, opts repair.RestoreOptions) error {
	cfg.LogStore = raft.NewInmemStore() // a log in memory does not move with its directory
	_, err := repair.Restore(cfg, bytes.NewReader(file), opts)
	return err
}

// A foreign, corrupt or older backup leaves the directory unchanged. With --force, an older backup
// replaces the data, and the cluster is recovering.
func TestRestoreOverNewerData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, inMemory)
		c.found()
		n := c.nodes[0]
		saved := n.takeBackup()
		c.revoke()
		assertError(t, "Restore(a running node)", restore(n.cfg, saved, force), repair.ErrRestoreRefused, "is running")
		c.stop(n)

		corrupt := bytes.Clone(saved)
		corrupt[len(corrupt)/2] ^= 1
		for name, file := range map[string][]byte{"truncated": saved[:len(saved)-1], "corrupt": corrupt, "empty": nil} {
			assertError(t, "Restore("+name+")", restore(n.cfg, file, force), backup.ErrInvalid, "")
		}

		for _, test := range []struct {
			name     string
			change   func(*consensus.Config)
			opts     repair.RestoreOptions
			wantText string
		}{
			{"a different province", func(c *consensus.Config) { c.LocalProvince = "330000" }, force, "province"},
			{"a different federation", func(c *consensus.Config) { c.Pin[0] ^= 1 }, force, "national list"},
			{
				"a different cluster",
				func(c *consensus.Config) { c.ClusterNonce[0]++ },
				repair.RestoreOptions{},
				"cluster",
			},
			{"an older backup", func(*consensus.Config) {}, repair.RestoreOptions{}, "would roll"},
		} {
			cfg := n.cfg
			test.change(&cfg)
			err := restore(cfg, saved, test.opts)
			assertError(t, "Restore("+test.name+")", err, repair.ErrRestoreRefused, test.wantText)
		}

		if got := listSiblings(n.cfg); got != "data" {
			t.Errorf("directories after the refusals = %q, want only data", got)
		}

		if got := c.startAndView(n).Provinces[local].Log.Size; got != 2 {
			t.Errorf("log size after the refusals = %d, want 2", got)
		}

		c.stop(n)
		n.cfg.LogStore = raft.NewInmemStore()
		must(repair.Restore(n.cfg, bytes.NewReader(saved), force))
		if got, want := listSiblings(n.cfg), "data data.before-restore"; got != want {
			t.Errorf("directories after a forced restore = %q, want %q", got, want)
		}

		assertError(t, "Restore(again)", restore(n.cfg, saved, force), repair.ErrRestoreRefused, "would delete")

		view := c.startAndView(n)
		if got := view.Provinces[local].Log.Size; got != 1 {
			t.Errorf("log size after a forced restore = %d, want 1", got)
		}

		if view.Recovery == nil {
			t.Error("Recovery = nil, want the cluster to ask the other provinces")
		}

		c.stop(n)
		assertError(t, "Restore(after the restored node has run)", restore(n.cfg, saved, force), nil, "")
	})
}

// Each case restores a backup of the cluster of n1 onto a new machine.
func TestRestoreOntoANewMachine(t *testing.T) {
	type (
		config  = consensus.Config
		options = repair.RestoreOptions
		members = []consensus.Member
	)

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, inMemory)
		c.found()
		saved := c.nodes[0].takeBackup()
		c.stop(c.nodes...)

		movedNode := members{{ID: "n1", Address: "127.0.0.1:9"}}
		newNode := members{{ID: "n9", Address: "127.0.0.1:9"}}
		unchanged := func(*config) {}
		move := func(cfg *config) { cfg.Members = movedNode }
		replace := func(cfg *config) { cfg.NodeID, cfg.Members = "n9", newNode }
		refuseNewNode := func(*registry.View) error { return errors.New("no peer knows the node") }
		createFile := func(path string) func(*config) {
			return func(cfg *config) {
				must(0, cfg.FS.MkdirAll(cfg.FS.PathDir(path), 0o700))
				must(0, disk.WriteSynced(cfg.FS, path, bytes.NewReader([]byte("junk"))))
			}
		}
		claim := func(cfg *config) { must(datadir.Claim(cfg.FS, cfg.Dir, cfg.Identity())) }
		corruptState := func(cfg *config) {
			claim(cfg)
			createFile("data/state/CURRENT")(cfg)
		}
		newerFormat := func(cfg *config) {
			claim(cfg)
			updateIdentity(*cfg, func(id *datadir.Identity) { id.Format++ })
		}

		refused := repair.ErrRestoreRefused
		for _, test := range []struct {
			name     string
			prepare  func(*config)
			opts     options
			want     error
			wantText string
		}{
			{"the same node", unchanged, options{CheckNewNode: refuseNewNode}, nil, ""},
			{"a different cluster with --force", func(cfg *config) { cfg.ClusterNonce[0]++ }, force, nil, ""},

			{"a new address", move, options{Members: movedNode}, nil, ""},
			{"a new address without --members", move, options{}, refused, "if nodes have moved"},
			{
				"a new address only in --members",
				unchanged,
				options{Members: movedNode},
				refused,
				"addresses must match",
			},

			{"a new node", replace, options{Members: newNode, Force: true}, nil, ""},
			{"a new node without --members", replace, force, refused, "not among them"},
			{"a new node without --force", replace, options{Members: newNode}, refused, "second cluster"},
			{
				"a new node that could never recover", replace,
				options{Members: newNode, Force: true, CheckNewNode: refuseNewNode}, refused, "no peer",
			},
			{
				"a new node of a pilot", replace,
				options{Members: newNode, Force: true, CheckNewNode: refuseNewNode, NoOtherProvince: true}, nil, "",
			},

			{"a node that was never started", claim, options{}, nil, ""},
			{"the same state", func(cfg *config) { must(0, restore(*cfg, saved, options{})) }, options{}, nil, ""},
			{"somebody else's files", createFile("data/things"), options{}, datadir.ErrWrongDir, ""},
			{"somebody else's files with --force", createFile("data/things"), force, nil, ""},
			{"a corrupt state", corruptState, options{}, refused, "cannot be read"},
			{"a corrupt state with --force", corruptState, force, nil, ""},
			{"the data of a newer release with --force", newerFormat, force, datadir.ErrUnsupportedFormat, ""},
		} {
			cfg := c.nodes[0].cfg
			inMemory(&cfg)
			test.prepare(&cfg)
			assertError(t, "Restore("+test.name+")", restore(cfg, saved, test.opts), test.want, test.wantText)
		}
	})
}

// Both restores would build in the same place.
func TestTwoRestoresAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, inMemory)
		c.found()
		n := c.nodes[0]
		saved := n.takeBackup()
		c.stop(n)

		file, feed := io.Pipe()
		firstErrCh := make(chan error)
		go func() {
			_, err := repair.Restore(n.cfg, file, force)
			firstErrCh <- err
		}()

		must(feed.Write(saved[:len(saved)/2]))
		synctest.Wait()
		err := restore(n.cfg, saved, force)
		assertError(t, "the second Restore()", err, repair.ErrRestoreRefused, "another restore")

		must(feed.Write(saved[len(saved)/2:]))
		must(0, feed.Close())
		assertError(t, "the first Restore()", <-firstErrCh, nil, "")
	})
}
