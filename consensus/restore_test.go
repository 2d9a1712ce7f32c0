package consensus

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/repair"
)

// A second restore is refused while the first is still reading its file. A third is refused after
// the first has finished, because it would delete the original directory.
func TestTwoRestoresAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.waitForPublication()
		saved := takeBackup(t, m)
		c.stop(m)
		file, feed := io.Pipe()
		first := make(chan error)
		go func() {
			_, err := repair.Restore(c.config(m), file, repair.RestoreOptions{Force: true})
			first <- err
		}()

		_, _ = feed.Write(saved[:len(saved)/2])
		synctest.Wait()
		_, err := repair.Restore(c.config(m), bytes.NewReader(saved), repair.RestoreOptions{Force: true})
		if !errors.Is(err, repair.ErrRestoreRefused) {
			t.Errorf("the second Restore() = %v, want ErrRestoreRefused", err)
		}

		_, _ = feed.Write(saved[len(saved)/2:])
		if err := errors.Join(feed.Close(), <-first); err != nil {
			t.Errorf("the first Restore() = %v", err)
		}

		_, err = repair.Restore(c.config(m), bytes.NewReader(saved), repair.RestoreOptions{Force: true})
		if !errors.Is(err, repair.ErrRestoreRefused) {
			t.Errorf("the third Restore() = %v, want ErrRestoreRefused, because it would delete the original directory",
				err)
		}
	})
}

// A foreign, corrupt or older backup leaves the directory unchanged.
func TestRestoreRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		c.revokeHandleInBatch("first", 1)
		m := c.waitForPublication()
		saved := takeBackup(t, m)
		c.revokeHandleInBatch("second", 2)
		c.waitForPublication()
		c.stop(m)
		config := func(change func(*Config)) Config {
			cfg := c.config(m)
			change(&cfg)
			return cfg
		}

		filesBefore := listRootDir(t, m.fs)
		truncated := saved[:len(saved)-1]
		corrupt := bytes.Clone(saved)
		corrupt[len(corrupt)/2] ^= 1
		for _, test := range []struct {
			name    string
			saved   []byte
			options repair.RestoreOptions
			change  func(*Config)
			want    error
		}{
			{
				"another province",
				saved,
				repair.RestoreOptions{Force: true},
				func(c *Config) { c.LocalProvince = consensustest.ForeignProvince },
				repair.ErrRestoreRefused,
			},
			{
				"another pin",
				saved,
				repair.RestoreOptions{Force: true},
				func(c *Config) { c.Pin[0] ^= 1 },
				repair.ErrRestoreRefused,
			},
			{"another cluster", saved, repair.RestoreOptions{}, func(c *Config) {
				c.Dir = "elsewhere"
				c.Members = append(slices.Clone(c.Members), Member{ID: "n2", Address: "n2"})
			}, repair.ErrRestoreRefused},
			{"another node's directory", saved, repair.RestoreOptions{}, func(c *Config) {
				c.NodeID = "n9"
				c.Members = []Member{{ID: "n9", Address: "n9"}}
			}, repair.ErrRestoreRefused},
			{"below what is there", saved, repair.RestoreOptions{}, func(*Config) {}, repair.ErrRestoreRefused},
			{"cut short", truncated, repair.RestoreOptions{Force: true}, func(*Config) {}, backup.ErrInvalid},
			{"a flipped bit", corrupt, repair.RestoreOptions{Force: true}, func(*Config) {}, backup.ErrInvalid},
			{"nothing", nil, repair.RestoreOptions{Force: true}, func(*Config) {}, backup.ErrInvalid},
			{"no identity", saved, repair.RestoreOptions{}, func(c *Config) { c.Dir = "strange" }, ErrWrongDir},
		} {
			if test.name == "no identity" {
				if err := m.fs.MkdirAll("strange/things", 0o700); err != nil {
					t.Fatal(err)
				}

				filesBefore = listRootDir(t, m.fs)
			}

			_, err := repair.Restore(config(test.change), bytes.NewReader(test.saved), test.options)
			if !errors.Is(err, test.want) {
				t.Errorf("%s: Restore() = %v, want %v", test.name, err, test.want)
			}

			if got := listRootDir(t, m.fs); !slices.Equal(got, filesBefore) {
				t.Errorf("%s: after a refusal there are %q, want %q", test.name, got, filesBefore)
			}
		}

		c.start(m)
		if got := m.View().Provinces[local].Log.Size; got != 2 {
			t.Errorf("after the refusals the log has %d leaves, want 2", got)
		}

		c.stop(m)

		m.logs = raft.NewInmemStore() // which Restore makes again on a disk
		_, err := repair.Restore(config(func(*Config) {}), bytes.NewReader(saved), repair.RestoreOptions{
			Force:           true,
			NoOtherProvince: true,
		})
		if err != nil {
			t.Fatalf("Restore(forced) = %v, want no error", err)
		}

		if got := listRootDir(t, m.fs); !slices.Contains(got, "data.before-restore") {
			t.Errorf("after a forced restore there are %q, want the state from before among them", got)
		}

		c.start(m)
		c.waitForRecovery()
		if got := c.revokeHandleInBatch("second again", 2); got.Position != 1 {
			t.Errorf("position after a forced restore = %d, want 1", got.Position)
		}
	})
}

// listRootDir lists the root of a file system.
func listRootDir(t *testing.T, fs vfs.FS) []string {
	t.Helper()
	all := mustList(t, fs.List, "")
	slices.Sort(all)
	return all
}
