package state

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/spill"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

func TestMain(m *testing.M) { tier.RunInMemory(m) }

func newStore(t *testing.T) *Store {
	db := trusttest.Must(Open(t.TempDir()))
	t.Cleanup(func() { db.Close() })
	return trusttest.Must(db.OpenStore("", statuslog.DefaultSource))
}

// As a glob pattern, the name state[1] would match state1 instead of itself.
func TestOpenRemovesOnlyItsOwnLeftovers(t *testing.T) {
	parent := t.TempDir()
	leftover := filepath.Join(parent, "state[1]", spill.TempPrefix+"sort")
	unrelated := filepath.Join(parent, "state1", spill.TempPrefix+"sort")
	trusttest.Must(0, os.MkdirAll(leftover, 0o700))
	trusttest.Must(0, os.MkdirAll(unrelated, 0o700))

	db := trusttest.Must(Open(filepath.Dir(leftover)))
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

func TestCopyLeavesTheOriginalUnchanged(t *testing.T) {
	dir := t.TempDir()
	db := trusttest.Must(Open(dir))
	trusttest.Must(0, db.SaveTableBudget(ChangeBudget{At: 1}))
	trusttest.Must(0, trusttest.Must(db.OpenStore("A", statuslog.DefaultSource)).SaveRecord())

	dbCopy := trusttest.Must(db.Copy())
	if got := trusttest.Must(dbCopy.LoadTableBudget()).At; got != 1 {
		t.Errorf("At in the copy = %d, want 1", got)
	}

	trusttest.Must(0, dbCopy.SaveTableBudget(ChangeBudget{At: 2}))
	trusttest.Must(0, dbCopy.Close())
	if _, err := os.Stat(dbCopy.TempDir()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Stat(the copy) = %v, want it removed", err)
	}

	db = trusttest.Must(Open(dir))
	defer db.Close()

	if got := trusttest.Must(db.LoadTableBudget()).At; got != 1 {
		t.Errorf("At in the original = %d, want 1", got)
	}
}

// The sorter returns all rows, grouped by key in ascending order, even after spilling to a file.
func TestSorter(t *testing.T) {
	s := newStore(t).NewSorter()
	want := map[rules.RowKey][]rules.Row{}
	defer s.Close()

	for i := range 3000 {
		r := rules.Row{
			Key:             rules.NewRowKey(1, trust.Subject(sm3.Sum(fmt.Append(nil, rand.N(1000))))),
			Name:            strings.Repeat("n", i%500),
			StatusChangedAt: int64(i),
			FollowsAdverse:  i%2 == 0,
		}
		r.Key[0] %= 4 // so that buffers fill
		r.Subjects = []trust.Subject{r.Key.Subject()}
		want[r.Key] = append(want[r.Key], r)
		if s.Add(&r) != nil {
			t.Fatal("add fails")
		}
	}

	var last rules.RowKey
	for group, err := range s.Groups(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}

		if !last.Less(group[0].Key) {
			t.Fatalf("key %x follows %x, want ascending keys", group[0].Key, last)
		}

		if !reflect.DeepEqual(group, want[group[0].Key]) {
			t.Fatalf("group = %+v, want %+v", group, want[group[0].Key])
		}

		last = group[0].Key
		delete(want, last)
	}

	if len(want) > 0 {
		t.Errorf("%d keys are lost", len(want))
	}

	if s.spillFile.IsEmpty() {
		t.Error("the sorter has not used a spill file")
	}
}

// The members of the stored record must keep their names, whatever the fields are called.
func TestRecordReadsStoredNames(t *testing.T) {
	const stored = `{"Rows":1,"Emptied":2,"Cleared":3,"Checked":4,"Adverse":5,"Held":6,"HeldLifts":7,"HeldFlaws":8,
		"Highest":9}`
	var got Record
	trusttest.Must(0, json.Unmarshal([]byte(stored), &got))

	want := Record{AcceptedRows: 1, EmptiedPass: 2, Sources: Sources{HighestInstance: 9}, ChangeBudget: ChangeBudget{
		ClearedPass: 3, CompletePass: 4, ChargedPass: 5, HeldAdversePass: 6, HeldLiftsPass: 7, HeldFlawsPass: 8,
	}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("Unmarshal(%s) = %+v, want %+v", stored, got, want)
	}
}
