package consensus

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/consensustest"
)

// After any failed step and any crash, the file is absent or complete. It exists if Save succeeded.
func TestEachStepOfSavingABackupFails(t *testing.T) {
	var saved []byte
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		c.push(1, "a")
		saved = backupOf(t, c.published())
	})

	write := func(w io.Writer) (int64, error) {
		n, err := w.Write(saved)
		return int64(n), err
	}

	kept := 0
	failed := 0
	for _, fault := range []consensustest.Fault{consensustest.FailBefore, consensustest.FailAfter} {
		for k := 1; ; k++ {
			disk := vfs.NewCrashableMem()
			hit := consensustest.Op{}
			faulty := consensustest.NewFaultyFS(disk, func(op consensustest.Op) consensustest.Fault {
				if op.Sequence != k {
					return consensustest.NoFault
				}

				hit = op
				return fault
			})

			label, n, err := backup.Save(faulty, "saved", write, nil)
			if err == nil && (n != int64(len(saved)) || label.Index == 0) {
				t.Errorf("SaveBackup() = %+v, %d, want the label and %d bytes", label, n, len(saved))
			}

			for _, left := range []*vfs.MemFS{
				disk,
				disk.CrashClone(vfs.CrashCloneCfg{}),
				disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))}),
			} {
				_, e := verifyFile(left, "saved")
				there := !errors.Is(e, fs.ErrNotExist)
				if (there && e != nil) || (!there && err == nil) {
					t.Errorf("%s %s: SaveBackup() = %v, and the file: %v, want none or a whole one, and one where nothing was wrong",
						hit, fault, err, e)
				}

				if there {
					kept++
				} else {
					failed++
				}
			}

			if hit.Sequence == 0 {
				break
			}

			if err == nil {
				t.Errorf("%s %s: SaveBackup() = no error", hit, fault)
			}
		}
	}

	if kept == 0 || failed == 0 {
		t.Errorf("%d files were there and %d were not, want both", kept, failed)
	}
}

// Save replaces neither an existing nor a concurrently created file, and does not keep invalid content.
func TestSaveBackupReplacesNothing(t *testing.T) {
	disk := vfs.NewMem()
	junk := func(w io.Writer) (int64, error) {
		n, err := fmt.Fprint(w, "no backup")
		return int64(n), err
	}

	if _, _, err := backup.Save(disk, "saved", junk, nil); !errors.Is(err, backup.ErrInvalid) {
		t.Errorf("SaveBackup(no backup) = %v, want ErrNotBackup", err)
	}

	names, err := disk.List("")
	if err != nil || len(names) != 0 {
		t.Errorf("after that there is %v, %v, want nothing", names, err)
	}

	f, err := disk.Create("saved", vfs.WriteCategoryUnspecified)
	assertNoError(t, err)
	assertNoError(t, f.Close())

	if _, _, err := backup.Save(disk, "saved", junk, nil); !errors.Is(err, fs.ErrExist) {
		t.Errorf("SaveBackup(over a file) = %v, want fs.ErrExist", err)
	}
}

func verifyFile(disk vfs.FS, path string) (backup.Label, error) {
	f, err := disk.Open(path)
	if err != nil {
		return backup.Label{}, err
	}
	defer f.Close()

	return backup.Verify(f)
}
