package consensus_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func TestMirrorFollowsClusterVersion(t *testing.T) {
	for name, test := range map[string]struct {
		upstreamVersion uint64
		formatVersion   int
		want            uint64
	}{
		"a directory or a 1.2 node":    {0, 1, 1},
		"an unfinalized upstream":      {1, 1, 1},
		"a finalized upstream":         {2, 1, 2},
		"an upstream of a later build": {99, 1, state.MaxClusterVersion},
		"a directory under format 2":   {0, 2, 2},
	} {
		t.Run(name, func(t *testing.T) {
			f := newMirrorFixture(t)
			provinces := f.National().Provinces
			f.NationalLists = nil // start again, because the format version cannot be lowered
			f.cfg.Pin = f.NextNational(func(l *national.List) {
				l.Provinces = provinces
				l.Policy.FormatVersion = test.formatVersion
			}).Digest

			r := f.openMirror()
			f.assertNoError(r.AcceptUpdate(t.Context(), f.updateWithEmptyLog()))
			digest := f.province.Lists[0].Digest
			envelope := must(r.ListEnvelope(provinceCode, digest))

			f.assertNoError(r.FollowClusterVersion(test.upstreamVersion))
			f.assertNoError(r.ConvertLists(t.Context()))
			f.assertNoError(r.Close())

			// An older release reads this mark before it opens anything else.
			if got := max(1, must(datadir.ReadIdentity(f.disk, "/mirror/registry")).Version); got != test.want {
				t.Errorf("the folder's cluster version = %d, want %d", got, test.want)
			}

			reader := must(standalone.OpenReadOnly(f.cfg.Dir, f.cfg))
			defer reader.Close()

			tx := reader.ReadTx()
			defer tx.Close()

			isLegacy := must(state.NextLegacyList(tx.StoreReader(), nil)) != nil
			if isLegacy != (test.want == 1) {
				t.Errorf("the list has the legacy form = %t under version %d", isLegacy, test.want)
			}

			if got := must(reader.ListEnvelope(provinceCode, digest)); !bytes.Equal(got, envelope) {
				t.Errorf("ListEnvelope() = %.60q, want %.60q", got, envelope)
			}

			if tx.View.Provinces[provinceCode].Anchor("police") == nil {
				t.Error("the list has no anchor")
			}
		})
	}
}

// A nearlyFullDisk has room for updates, but not for a conversion.
type nearlyFullDisk struct{ vfs.FS }

func (nearlyFullDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 60 << 20}, nil
}

func TestMirrorWithoutSpaceKeepsItsVersion(t *testing.T) {
	f := newMirrorFixture(t)
	f.cfg.FS = nearlyFullDisk{f.disk}
	r := f.openMirror()
	f.assertNoError(r.AcceptUpdate(t.Context(), f.updateWithEmptyLog()))
	if err := r.FollowClusterVersion(2); !errors.Is(err, standalone.ErrDiskFull) || r.View().ClusterVersion != 1 {
		t.Errorf("FollowClusterVersion() = %v with version %d, want ErrDiskFull and 1", err, r.View().ClusterVersion)
	}

	f.assertNoError(r.AcceptUpdate(t.Context(), f.updateRevokingHandles("a")))
}
