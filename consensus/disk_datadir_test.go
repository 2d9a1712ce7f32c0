package consensus_test

import (
	"errors"
	"io/fs"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
)

// A directory keeps its identity across a restart and rejects other nodes.
func TestDirectoryKeepsItsIdentity(t *testing.T) {
	disk := vfs.NewMem()
	want := datadir.Identity{
		Cluster:  trust.Digest{1},
		Province: "310000",
		Pin:      trust.Digest{2},
		Node:     "n1",
		Founding: true,
	}
	if _, err := datadir.Load(disk, "data", want); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Load(nothing) = %v, want fs.ErrNotExist", err)
	}

	first, err := datadir.Claim(disk, "data", want)
	if err != nil {
		t.Fatal(err)
	}

	met := map[string]state.Incarnation{"n2": {7}}
	markBegun := func(id *datadir.Identity) {
		id.Begun = true
		id.Met = met
	}
	if err := first.UpdateIdentity(markBegun); err != nil {
		t.Fatal(err)
	}

	for name, open := range map[string]func(vfs.FS, string, datadir.Identity) (*datadir.Dir, error){
		"Claim": datadir.Claim,
		"Load":  datadir.Load,
	} {
		reopened, err := open(disk, "data", want)
		if err != nil {
			t.Fatalf("%s(the same node) = %v", name, err)
		}

		got := reopened.Identity()
		original := first.Identity()
		if !got.Begun {
			t.Errorf("%s(): Begun = false, want true", name)
		}

		if got.Incarnation.IsZero() {
			t.Errorf("%s(): Incarnation is zero", name)
		}

		if got.Incarnation != original.Incarnation {
			t.Errorf("%s(): Incarnation = %v, want %v", name, got.Incarnation, original.Incarnation)
		}

		if got.Met["n2"] != met["n2"] {
			t.Errorf("%s(): Met[n2] = %v, want %v", name, got.Met["n2"], met["n2"])
		}

		for what, change := range map[string]func(*datadir.Identity){
			"cluster":       func(id *datadir.Identity) { id.Cluster = trust.Digest{9} },
			"province":      func(id *datadir.Identity) { id.Province = "330000" },
			"national list": func(id *datadir.Identity) { id.Pin = trust.Digest{9} },
			"node":          func(id *datadir.Identity) { id.Node = "n2" },
		} {
			other := want
			change(&other)
			if _, err := open(disk, "data", other); !errors.Is(err, datadir.ErrWrongDir) {
				t.Errorf("%s(another %s) = %v, want ErrWrongDir", name, what, err)
			}
		}
	}
}

// No new directory is created after an interrupted restore or recovery.
func TestNoNewDirectoryAfterInterruptedRestore(t *testing.T) {
	for _, suffix := range []string{datadir.RestoringSuffix, datadir.RecoveringSuffix} {
		disk := vfs.NewMem()
		if err := disk.MkdirAll("data"+suffix, 0o700); err != nil {
			t.Fatal(err)
		}

		if _, err := datadir.Claim(disk, "data", datadir.Identity{Node: "n1"}); !errors.Is(err, datadir.ErrWrongDir) {
			t.Errorf("Claim(beside data%s) = %v, want ErrWrongDir", suffix, err)
		}

		if _, err := datadir.Load(disk, "data", datadir.Identity{Node: "n1"}); !errors.Is(err, datadir.ErrWrongDir) {
			t.Errorf("Load(beside data%s) = %v, want ErrWrongDir", suffix, err)
		}
	}
}
