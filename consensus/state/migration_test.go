package state

import (
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
)

// clusterVersionsByRelease has the MaxClusterVersion of each release, as docs/reference/stability.md
// states it.
var clusterVersionsByRelease = map[string]uint64{"1.0.0": 1, "1.1.0": 1, "1.2.0": 1, "1.3.0": 2, "1.4.0": 2}

// The nodes of a cluster run two releases during an upgrade. So a release keeps the encoding of commands,
// and a command of a new cluster version has no effect until that version is in force.
func TestCommandsWaitForTheirVersion(t *testing.T) {
	if CommandVersion != 1 {
		t.Errorf("CommandVersion = %d, want 1, which every release reads", CommandVersion)
	}

	if want := slices.Max(slices.Collect(maps.Values(clusterVersionsByRelease))); MaxClusterVersion != want {
		t.Errorf("MaxClusterVersion = %d, want %d: update docs/reference/stability.md", MaxClusterVersion, want)
	}

	for _, dir := range consensustest.Must(filepath.Glob("testdata/recorded/*")) {
		if release := filepath.Base(dir); clusterVersionsByRelease[release] == 0 {
			t.Errorf("clusterVersionsByRelease is missing release %s", release)
		}
	}

	replayer := newLogReplayer(t)
	for _, definition := range commandDefinitions {
		if definition.minClusterVersion <= 1 {
			continue
		}

		data := consensustest.Must(EncodeCommand(reflect.New(definition.bodyType.Elem()).Interface()))
		entry := recordedEntry{Index: replayer.machine.AppliedIndex() + 1, Term: 1, Kind: definition.kind, Data: data}
		if reply, _, err := replayer.apply(entry); err != nil || reply.Outcome != Stale {
			t.Errorf("applying %s under cluster version 1 = %+v, %v, want no effect", definition.kind, reply, err)
		}
	}
}
