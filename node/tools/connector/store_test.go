package connector

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust/trusttest"
)

// As a glob pattern, the name state[1] would match state1 instead of itself.
func TestOpenDatabaseRemovesOnlyItsOwnLeftovers(t *testing.T) {
	parent := t.TempDir()
	leftover := filepath.Join(parent, "state[1]", TempPrefix+"sort")
	unrelated := filepath.Join(parent, "state1", TempPrefix+"sort")
	trusttest.Must(0, os.MkdirAll(leftover, 0o700))
	trusttest.Must(0, os.MkdirAll(unrelated, 0o700))

	db := trusttest.Must(openDatabase(filepath.Dir(leftover), newStateFailure("")))
	trusttest.Must(0, db.Close())

	if _, err := os.Stat(leftover); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Stat(%s) = %v, want it removed", leftover, err)
	}

	if _, err := os.Stat(unrelated); err != nil {
		t.Errorf("Stat(%s) = %v, want it kept", unrelated, err)
	}
}

type smallDisk struct {
	vfs.FS
	usage vfs.DiskUsage
}

func (d smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) { return d.usage, nil }

func TestCheckFreeSpace(t *testing.T) {
	for usage, wantErr := range map[vfs.DiskUsage]bool{
		{TotalBytes: 1 << 30, AvailBytes: 15 << 20}: true,
		{TotalBytes: 1 << 30, AvailBytes: 16 << 20}: false,
		{}: false,
	} {
		if err := checkFreeSpace(smallDisk{usage: usage}, "state"); (err != nil) != wantErr {
			t.Errorf("checkFreeSpace(%+v) = %v, want an error: %t", usage, err, wantErr)
		}
	}
}
