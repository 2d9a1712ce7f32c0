package backup

import (
	"errors"
	"io"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const oneDay = 24 * time.Hour

var (
	firstDay = time.Date(2030, 1, 1, 2, 0, 0, 0, time.UTC)
	testPin  = trust.Digest{1}
)

// A smallDisk has a gibibyte, of which freeBytes are free.
type smallDisk struct {
	vfs.FS
	freeBytes uint64
}

func (d *smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: 1 << 30, AvailBytes: d.freeBytes}, nil
}

// newFolder returns an empty folder, and a function that writes a real backup.
func newFolder(t *testing.T) (*DailyFolder, func(io.Writer) error) {
	log := slog.New(slog.DiscardHandler)
	cfg := store.Config{FS: vfs.NewMem(), Dir: "state", Cluster: trust.Digest{2}, Logger: log}
	db := trusttest.Must(store.Open(cfg))
	t.Cleanup(func() { _ = db.Close() })

	folder := &DailyFolder{FS: &smallDisk{vfs.NewMem(), 1 << 29}, Dir: "backups", Prefix: "daily-a-"}
	return folder, func(w io.Writer) error {
		_, err := Write(w, db, Label{Province: "310000", Pin: testPin, Made: 1}, nil, log)
		return err
	}
}

func assertFiles(t *testing.T, f *DailyFolder, want ...string) {
	t.Helper()
	got := trusttest.Must(f.FS.List(f.Dir))
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("files = %q, want %q", got, want)
	}
}

func TestDailyFolderKeepsTwoAndDeletesOnlyItsOwn(t *testing.T) {
	folder, write := newFolder(t)
	trusttest.Must(0, folder.FS.MkdirAll(folder.Dir, 0o700))
	foreignNames := []string{"daily-b-20200101T000000Z.backup", "daily-a-mine.backup", "20200101T000000Z.backup"}
	const unfinishedName = "daily-a-20200101T000000Z.backup.ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	for _, name := range append(foreignNames, unfinishedName, "daily-a-20990101T000000Z.backup") {
		trusttest.Must(folder.FS.Create("backups/"+name, vfs.WriteCategoryUnspecified)).Close()
	}

	for now := firstDay; now.Before(firstDay.Add(4 * oneDay)); now = now.Add(6 * time.Hour) {
		if folder.IsDue(now, time.Time{}, testPin) {
			trusttest.Must(folder.Save(t.Context(), now, write))
		}
	}

	ownNames := []string{"daily-a-20300103T020000Z.backup", "daily-a-20300104T020000Z.backup"}
	assertFiles(t, folder, slices.Concat(foreignNames, ownNames)...)
	lastDay := firstDay.Add(3 * oneDay)
	if !folder.IsDue(lastDay.Add(2*time.Hour), lastDay.Add(time.Hour), testPin) {
		t.Error("IsDue() after a recovery = false, want true")
	}

	if !folder.IsDue(lastDay, time.Time{}, trust.Digest{9}) {
		t.Error("IsDue() after a move to a different federation = false, want true")
	}
}

func TestFailedDailyBackupKeepsTheEarlierBackups(t *testing.T) {
	folder, write := newFolder(t)
	disk := folder.FS.(*smallDisk)
	trusttest.Must(folder.Save(t.Context(), firstDay, write))
	trusttest.Must(folder.Save(t.Context(), firstDay.Add(oneDay), write))

	const fifth = 1 << 30 / 5
	for name, test := range map[string]struct {
		freeBytes uint64
		write     func(io.Writer) error
		wantErr   error
	}{
		"no room for another": {fifth + 1, write, ErrNoSpace},
		"the backup has grown": {fifth + 1<<20, func(w io.Writer) error {
			_, err := w.Write(make([]byte, 2<<20))
			return err
		}, ErrNoSpace},
		"the writer fails":      {1 << 29, func(io.Writer) error { return io.ErrClosedPipe }, io.ErrClosedPipe},
		"the backup is corrupt": {1 << 29, func(io.Writer) error { return nil }, ErrInvalid},
	} {
		disk.freeBytes = test.freeBytes
		if _, err := folder.Save(t.Context(), firstDay.Add(2*oneDay), test.write); !errors.Is(err, test.wantErr) {
			t.Errorf("%s: Save() = %v, want %v", name, err, test.wantErr)
		}

		assertFiles(t, folder, "daily-a-20300101T020000Z.backup", "daily-a-20300102T020000Z.backup")
	}
}
