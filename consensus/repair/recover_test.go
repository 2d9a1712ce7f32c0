package repair_test

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// n1 survives, and n2 is lost. Each refusal leaves the directory as it was.
func TestRecover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, onDisk)
		c.found()
		survivor := c.nodes[0]
		cfg := survivor.cfg
		recoverWith := func(cfg consensus.Config, lostIDs ...string) error {
			_, err := repair.Recover(t.Context(), cfg, repair.RecoverOptions{LostIDs: lostIDs})
			return err
		}

		assertError(t, "Recover(a running node)", recoverWith(cfg, "n2"), repair.ErrRecoverRefused, "is running")
		c.stop(c.nodes...)

		inspection, err := repair.Inspect(cfg)
		if err != nil || len(inspection.Members) != 2 || !inspection.Members[1].Voter {
			t.Errorf("Inspect() = %+v, %v, want two voters", inspection, err)
		}

		for _, test := range []struct {
			name     string
			change   func(*consensus.Config)
			want     error
			wantText string
		}{
			{
				"the directory of a different node",
				func(c *consensus.Config) { c.NodeID = "n2" },
				datadir.ErrWrongDir,
				"n1",
			},
			{"a different cluster", func(c *consensus.Config) { c.ClusterNonce[0]++ }, datadir.ErrWrongDir, "cluster"},
			{
				"no directory",
				func(c *consensus.Config) { c.Dir += ".none" },
				repair.ErrRecoverRefused,
				"does not contain",
			},
		} {
			changed := cfg
			test.change(&changed)
			assertError(t, "Recover("+test.name+")", recoverWith(changed, "n2"), test.want, test.wantText)
		}

		err = recoverWith(cfg)
		assertError(t, "Recover(without --lost)", err, repair.ErrRecoverRefused, "must also be declared lost")

		for _, change := range []func(*datadir.Identity){
			func(id *datadir.Identity) { id.Admitted = !id.Admitted },
			func(id *datadir.Identity) { id.Begun = !id.Begun },
		} {
			updateIdentity(cfg, change)
			err = recoverWith(cfg, "n2")
			assertError(t, "Recover(a new node)", err, repair.ErrRecoverRefused, "never participated")
			updateIdentity(cfg, change)
		}

		flipBitOfBatch := func(_ *store.Store, batch *store.Batch) {
			flipLastBit(batch, store.LeafPartKey(local, 0, 0))
		}
		editState(cfg, flipBitOfBatch)
		if err := recoverWith(cfg, "n2"); err == nil || !strings.Contains(err.Error(), "state verification failed") {
			t.Errorf("Recover(a corrupt state) = %v, want a failed verification", err)
		}

		editState(cfg, flipBitOfBatch)
		if got := listSiblings(cfg); got != "data" {
			t.Errorf("directories after the refusals = %q, want only data", got)
		}

		simulateCrashBetweenRenames(cfg.Dir, datadir.RecoveringSuffix, datadir.BeforeRecoverSuffix)
		must(0, recoverWith(cfg, "n2"))
		if got, want := listSiblings(cfg), "data data.before-recover"; got != want {
			t.Errorf("directories after the recovery = %q, want %q", got, want)
		}

		// Stale directories beside the data do not make the old original come back.
		must(0, os.Mkdir(cfg.Dir+datadir.RecoveringSuffix, 0o700))
		assertError(t, "Recover(again)", recoverWith(cfg), repair.ErrRecoverRefused, "left over")
		must(0, os.Remove(cfg.Dir+datadir.RecoveringSuffix))

		view := c.startAndView(survivor)
		if got := view.Provinces[local].Log.Size; got != 1 {
			t.Errorf("log size = %d, want 1", got)
		}

		if view.Recovery == nil {
			t.Error("Recovery = nil, want the cluster to ask the other provinces")
		}

		// The lost node's id is retired, even in a backup.
		saved := survivor.takeBackup()
		inMemory(&cfg)
		err = restore(cfg, saved, repair.RestoreOptions{Members: cfg.Members})
		assertError(t, "Restore(with n2)", err, repair.ErrRestoreRefused, "cannot be reused")
		assertError(t, "Restore(without n2)", restore(cfg, saved, repair.RestoreOptions{}), nil, "")
	})
}

func simulateCrashBetweenRenames(dir, copySuffix, originalSuffix string) {
	must(0, os.Mkdir(dir+copySuffix, 0o700))
	must(0, os.Rename(dir, dir+originalSuffix))
}

// The original of an old recovery must not come back when the operator deletes the data directory.
func TestRecoverDoesNotReviveAnOldDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := newCluster(t, 1, onDisk).nodes[0].cfg
		must(0, os.Mkdir(cfg.Dir+datadir.BeforeRecoverSuffix, 0o700))
		if _, err := repair.Recover(t.Context(), cfg, repair.RecoverOptions{}); err == nil {
			t.Error("Recover() = nil, want an error")
		}

		if got, want := listSiblings(cfg), "data.before-recover"; got != want {
			t.Errorf("directories = %q, want %q", got, want)
		}
	})
}

// signFirstList signs the first national list of a federation that has one province of w.
func signFirstList(w *consensustest.World, code trust.Province, change func(*national.Province)) *national.Document {
	return w.SignSuccessor(w.National(), func(l *national.List) {
		entry, _ := w.National().Province(code)
		l.Sequence = 1
		l.Previous = trust.Digest{}
		l.Provinces = []national.Province{*entry}
		change(&l.Provinces[0])
	})
}

func TestMovePilot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, onDisk)
		pilot := c.nodes[0]
		unchanged := func(*national.Province) {}
		foreignList := signFirstList(c.world, consensustest.ForeignProvince, unchanged)
		c.world.NationalLists[0] = signFirstList(c.world, local, unchanged)
		pilot.cfg.Pin = c.world.National().Digest
		c.found()

		newList := signFirstList(c.world, local, func(e *national.Province) {
			e.Epoch = 2
			e.LogState = &pilot.View().Provinces[local].Head.Log
		})
		move := func(to *national.Document, checkErr error) error {
			cfg := pilot.cfg
			cfg.Pin = to.Digest
			return repair.Move(cfg, repair.MoveOptions{
				NationalList:  to,
				ObsoleteNames: []string{"obsolete"},
				CheckState:    func(*registry.View) error { return checkErr },
			})
		}

		assertError(t, "Move(a running node)", move(newList, nil), repair.ErrNodeRunning, "")
		c.stop(pilot)

		if refusal, ok := trust.AsRefusal(move(foreignList, nil)); !ok || refusal.Code != trust.UnknownProvince {
			t.Errorf("Move(into a federation without the province) = %v, want %s", refusal, trust.UnknownProvince)
		}

		assertError(t, "Move(refused by CheckState)", move(newList, os.ErrInvalid), os.ErrInvalid, "")

		dir := pilot.cfg.Dir
		must(0, os.Mkdir(dir+datadir.BeforeMoveSuffix, 0o700))
		if err := move(newList, nil); err == nil || !strings.Contains(err.Error(), "left over") {
			t.Errorf("Move(after an earlier move) = %v, want a refusal", err)
		}

		must(0, os.Remove(dir+datadir.BeforeMoveSuffix))
		must(0, os.WriteFile(dir+"/obsolete", nil, 0o600))
		assertNeedsMove(t, "at first", dir, newList, true)

		simulateCrashBetweenRenames(dir, datadir.MovingSuffix, datadir.BeforeMoveSuffix)
		assertNeedsMove(t, "after a crash", dir, newList, true)

		must(0, move(newList, nil))
		assertNeedsMove(t, "afterwards", dir, newList, false)
		assertError(t, "Move(again)", move(newList, nil), nil, "")

		_, err := os.Stat(dir + "/obsolete")
		assertError(t, "Stat(an obsolete file)", err, os.ErrNotExist, "")

		pilot.cfg.Pin = newList.Digest
		c.startAndView(pilot)
		must(0, pilot.AcceptNationalLists(t.Context(), [][]byte{newList.Raw}))
		if got := pilot.View().Provinces[local].Log.Size; got != 1 {
			t.Errorf("log size = %d, want 1", got)
		}
	})
}

func assertNeedsMove(t *testing.T, when, dir string, to *national.Document, want bool) {
	t.Helper()
	if got := repair.NeedsMove(dir, to.Digest); got != want {
		t.Errorf("NeedsMove() %s = %t, want %t", when, got, want)
	}
}

// The other nodes would go on signing heads in the old federation.
func TestMoveRefusesANodeOfALargerCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, onDisk)
		c.found()
		c.stop(c.nodes...)

		newList := signFirstList(c.world, local, func(e *national.Province) { e.Since++ })
		cfg := c.nodes[0].cfg
		cfg.Pin = newList.Digest
		err := repair.Move(cfg, repair.MoveOptions{NationalList: newList})
		if err == nil || !strings.Contains(err.Error(), "only the sole node") {
			t.Errorf("Move() = %v, want a refusal", err)
		}
	})
}

func TestEncryptAndCompactTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, onDisk)
		c.found()
		cfg := c.nodes[0].cfg
		cfg.StorageKeys = must(atrest.NewKeys(consensustest.Key("storage")))
		encrypt := func(allowPlain bool) error {
			return repair.WithNodeLocked(cfg, func() error { return repair.EncryptLog(cfg, allowPlain) })
		}

		_, err := repair.CompactLog(cfg.Dir)
		assertError(t, "CompactLog(a running node)", err, repair.ErrNodeRunning, "")
		assertError(t, "EncryptLog(a running node)", encrypt(true), repair.ErrNodeRunning, "")

		c.stop(c.nodes...)
		assertError(t, "EncryptLog(without --from-plain)", encrypt(false), atrest.ErrNotEncrypted, "")
		must(0, encrypt(true))
		must(repair.CompactLog(cfg.Dir))

		counts, err := repair.VerifyLog(cfg)
		if err != nil || len(counts) != 1 || counts[cfg.StorageKeys.CurrentKeyID()] == 0 {
			t.Errorf("VerifyLog() = %v, %v, want only entries under the storage key", counts, err)
		}
	})
}
