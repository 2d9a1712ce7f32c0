package raftlog

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// Every write is synced before it returns. bbolt cannot run on a simulated disk, so the test makes
// the sync fail and expects that error. The same write succeeds in a log that does not sync, which
// shows that nothing else fails.
func TestEveryWriteIsSynced(t *testing.T) {
	openUnsynced := func(path string) (*Log, error) { return openLog(path, withoutSync) }
	for name, write := range map[string]func(*Log) error{
		"StoreLogs":   func(l *Log) error { return l.StoreLogs([]*raft.Log{newEntry(7, 1)}) },
		"DeleteRange": func(l *Log) error { return l.DeleteRange(5, 5) },
		"Set":         func(l *Log) error { return l.Set([]byte("LastVoteCand"), []byte("n2")) },
		"SetUint64":   func(l *Log) error { return l.SetUint64([]byte("CurrentTerm"), 2) },
	} {
		for want, open := range map[error]func(string) (*Log, error){syscall.EINVAL: Open, nil: openUnsynced} {
			path := filepath.Join(t.TempDir(), "log.db")
			l, err := open(path)
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()

			// Free pages spare bbolt from growing the file, which would fail too.
			err = errors.Join(
				l.StoreLogs([]*raft.Log{newEntry(5, 1), newEntry(6, 1), {Index: 7, Data: make([]byte, 256<<10)}}),
				l.DeleteRange(7, 7),
			)
			if err != nil {
				t.Fatal(err)
			}

			failSyncs(t, path)
			if err := write(l); !errors.Is(err, want) {
				t.Errorf("%s() = %v, want %v", name, err, want)
			}
		}
	}
}

// failSyncs redirects the descriptor of the open file at path to /dev/null, which accepts writes
// and answers a sync with EINVAL.
func failSyncs(t *testing.T, path string) {
	t.Helper()
	file, statErr := os.Stat(path)
	descriptors, listErr := filepath.Glob("/proc/self/fd/*")
	null, openErr := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err := errors.Join(statErr, listErr, openErr); err != nil {
		t.Fatal(err)
	}

	defer null.Close()

	for _, link := range descriptors {
		if info, err := os.Stat(link); err == nil && os.SameFile(info, file) {
			fd, _ := strconv.Atoi(filepath.Base(link))
			if err := syscall.Dup3(int(null.Fd()), fd, syscall.O_CLOEXEC); err != nil {
				t.Fatal(err)
			}

			return
		}
	}

	t.Fatalf("%s is not open", path)
}
