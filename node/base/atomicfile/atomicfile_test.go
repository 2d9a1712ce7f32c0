package atomicfile

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// Accepted content replaces the file and keeps its permissions. Rejected content changes nothing.
func TestReplace(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	rejectLongFile := func(path string) error {
		data, err := os.ReadFile(path)
		if err == nil && len(data) > 3 {
			err = errors.New("too long")
		}

		return err
	}

	for _, step := range []struct {
		data, want string
		wantOK     bool
	}{
		{data: "longer", want: "", wantOK: false},
		{data: "abc", want: "abc", wantOK: true},
		{data: "longer", want: "abc", wantOK: false},
		{data: "de", want: "de", wantOK: true},
	} {
		if err := Replace(path, []byte(step.data), rejectLongFile); (err == nil) != step.wantOK {
			t.Errorf("Replace(%q) = %v, want good: %v", step.data, err, step.wantOK)
		}

		if got, _ := os.ReadFile(path); string(got) != step.want {
			t.Errorf("after Replace(%q) the file holds %q, want %q", step.data, got, step.want)
		}

		if step.want == "abc" {
			if err := os.Chmod(path, 0o640); err != nil {
				t.Fatal(err)
			}
		}
	}

	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o640 {
		t.Errorf("the mode is %v, %v, want 0640 as before", info.Mode(), err)
	}

	if left, _ := os.ReadDir(filepath.Dir(path)); len(left) != 1 {
		t.Errorf("%d files are left, want the one", len(left))
	}
}

func TestFailedWriteAndCrashLeaveOnlyTheOldFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "report")
	failure := errors.New("the source failed")
	var temporary string
	for _, step := range []struct {
		text string
		err  error
	}{{"old", nil}, {"new", failure}} {
		err := Write(path, func(f *os.File) error {
			temporary = f.Name()
			_, err := f.WriteString(step.text)
			return cmp.Or(err, step.err)
		})
		if !errors.Is(err, step.err) {
			t.Fatalf("Write(%q) = %v, want %v", step.text, err, step.err)
		}
	}

	if err := os.WriteFile(temporary, []byte("as after a crash"), 0o600); err != nil {
		t.Fatal(err)
	}

	RemoveTemporary(path)
	entries, _ := os.ReadDir(dir)
	if got, err := os.ReadFile(path); string(got) != "old" || len(entries) != 1 {
		t.Errorf("the file has %q, %v, and the directory %v; want only the old file", got, err, entries)
	}
}
