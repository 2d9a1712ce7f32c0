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
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		c.revokeHandleInBatch("a", 1)
		saved = takeBackup(t, c.waitForPublication())
	})

	write := func(w io.Writer) (int64, error) {
		n, err := w.Write(saved)
		return int64(n), err
	}

	presentCount := 0
	absentCount := 0
	for _, fault := range []consensustest.Fault{consensustest.FailBefore, consensustest.FailAfter} {
		for k := 1; ; k++ {
			disk := vfs.NewCrashableMem()
			failedOp := consensustest.Op{}
			faulty := consensustest.NewFaultyFS(disk, func(op consensustest.Op) consensustest.Fault {
				if op.Sequence != k {
					return consensustest.NoFault
				}

				failedOp = op
				return fault
			})

			label, n, err := backup.Save(faulty, "saved", write, nil)
			if err == nil && (n != int64(len(saved)) || label.Index == 0) {
				t.Errorf("Save() = %+v, %d, want the label and %d bytes", label, n, len(saved))
			}

			for _, image := range []*vfs.MemFS{
				disk,
				disk.CrashClone(vfs.CrashCloneCfg{}),
				disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))}),
			} {
				_, verifyErr := verifyBackupFile(image, "saved")
				exists := !errors.Is(verifyErr, fs.ErrNotExist)
				if (exists && verifyErr != nil) || (!exists && err == nil) {
					t.Errorf("%s %s: Save() = %v, and the file: %v, want none or a whole one, and one where nothing was wrong",
						failedOp, fault, err, verifyErr)
				}

				if exists {
					presentCount++
				} else {
					absentCount++
				}
			}

			if failedOp.Sequence == 0 {
				break
			}

			// On a disk without hard links, such as exFAT, Save renames the file instead.
			wantSuccess := failedOp.Kind == "link" && fault == consensustest.FailBefore
			if (err == nil) != wantSuccess {
				t.Errorf("%s %s: Save() = %v, want success: %t", failedOp, fault, err, wantSuccess)
			}
		}
	}

	if presentCount == 0 || absentCount == 0 {
		t.Errorf("%d files were there and %d were not, want both", presentCount, absentCount)
	}
}

// Save does not keep invalid content, and does not replace an existing file.
func TestSaveBackupReplacesNothing(t *testing.T) {
	disk := vfs.NewMem()
	writeJunk := func(w io.Writer) (int64, error) {
		n, err := fmt.Fprint(w, "no backup")
		return int64(n), err
	}

	if _, _, err := backup.Save(disk, "saved", writeJunk, nil); !errors.Is(err, backup.ErrInvalid) {
		t.Errorf("Save(no backup) = %v, want ErrInvalid", err)
	}

	names, err := disk.List("")
	if err != nil || len(names) != 0 {
		t.Errorf("after that there is %v, %v, want nothing", names, err)
	}

	f, err := disk.Create("saved", vfs.WriteCategoryUnspecified)
	assertNoError(t, err)
	assertNoError(t, f.Close())

	if _, _, err := backup.Save(disk, "saved", writeJunk, nil); !errors.Is(err, fs.ErrExist) {
		t.Errorf("Save(over a file) = %v, want fs.ErrExist", err)
	}
}

func verifyBackupFile(disk vfs.FS, path string) (backup.Label, error) {
	f, err := disk.Open(path)
	if err != nil {
		return backup.Label{}, err
	}
	defer f.Close()

	return backup.Verify(f)
}
