//go:build integration

package consensus

import (
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A pilot keeps the leaf that it wrote after the coordinator had seen its log. Until then, each
// refusal leaves a node that still starts.
func TestMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		world := consensustest.NewWorld()
		signFirstList := func(epoch uint64, log *national.LogState) *national.Document {
			return world.SignSuccessor(world.National(), func(l *national.List) {
				entry, _ := world.National().Province(local)
				l.Sequence = 1
				l.Previous = trust.Digest{}
				l.Provinces = []national.Province{*entry}
				l.Provinces[0].Epoch = epoch
				l.Provinces[0].LogState = log
				l.NextUpdate++
			})
		}

		world.NationalLists[0] = signFirstList(1, nil)
		dir := filepath.Join(t.TempDir(), "data")
		c := startClusterIn(t, world, 1, func(cfg *Config) {
			cfg.Dir = dir
			cfg.FS = nil
			cfg.LogStore = nil
		})
		pilot := c.nodes[0]
		move := func(to *national.Document, checkErr error) error {
			cfg := c.config(pilot)
			cfg.Pin = to.Digest
			checkState := func(*registry.View) error { return checkErr }
			return repair.Move(cfg, repair.MoveOptions{NationalList: to, CheckState: checkState})
		}

		c.publishInitialLists()
		c.revokeHandleInBatch("early", 1)
		root := pilot.View().Provinces[local].Log.Root
		newList := signFirstList(2, &national.LogState{Size: 1, Root: root})
		if err := move(newList, nil); !errors.Is(err, repair.ErrNodeRunning) {
			t.Errorf("Move(a running node) = %v, want ErrNodeRunning", err)
		}

		c.stop(pilot)
		for name, test := range map[string]struct {
			list *national.Document
			want trust.RefusalCode
		}{
			"same epoch": {signFirstList(1, nil), trust.WrongEpoch},
			"wrong root": {signFirstList(2, &national.LogState{Size: 1, Root: trust.Digest{1}}), trust.DigestMismatch},
			"longer log": {signFirstList(2, &national.LogState{Size: 9, Root: root}), trust.DigestMismatch},
			"CheckState": {newList, trust.WrongSuccession},
		} {
			err := move(test.list, trust.Refuse(trust.WrongSuccession, "a revoked CA"))
			if refusal, ok := trust.AsRefusal(err); !ok || refusal.Code != test.want {
				t.Errorf("%s: Move() = %v, want %s", name, err, test.want)
			}
		}

		c.start(pilot)
		c.revokeHandleInBatch("late", 2)
		wantLog := pilot.View().Provinces[local].Log
		c.stop(pilot)
		if err := move(newList, nil); err != nil {
			t.Fatalf("Move() = %v", err)
		}

		world.NationalLists[0] = newList
		c.start(pilot)
		c.mustAcceptNationalLists(newList)
		if err := runAudit(t, pilot, local); err != nil {
			t.Errorf("audit before the first trust list = %v, want nil", err)
		}

		c.publishFirstListOfEpoch(2)
		if got := pilot.View().Provinces[local].Log; got != wantLog {
			t.Errorf("log after the move = %v, want %v", got, wantLog)
		}

		c.revokeHandleInBatch("after", 3)
		if err := runAudit(t, pilot, local); err != nil {
			t.Errorf("audit after the first trust list = %v, want nil", err)
		}
	})
}
