package consensus_test

import (
	"testing"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/state"
)

func TestMirrorFollowsClusterVersion(t *testing.T) {
	for name, test := range map[string]struct{ upstreamVersion, want uint64 }{
		"a directory":                  {0, state.VersionListBlocks},
		"an upstream in version 1":     {1, state.VersionListBlocks},
		"an upstream of a later build": {99, state.MaxClusterVersion},
	} {
		t.Run(name, func(t *testing.T) {
			f := newMirrorFixture(t)
			r := f.openMirror()
			f.assertNoError(r.FollowClusterVersion(test.upstreamVersion))
			f.assertNoError(r.Close())

			// Every build reads this mark before it opens anything else.
			if got := must(datadir.ReadIdentity(f.disk, "/mirror/registry")).Version; got != test.want {
				t.Errorf("the folder's cluster version = %d, want %d", got, test.want)
			}
		})
	}
}
