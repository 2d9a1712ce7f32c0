package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// Accepted content replaces the file and keeps its permissions. Rejected content changes nothing.
func TestReplace(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	short := func(path string) error {
		data, err := os.ReadFile(path)
		if err == nil && len(data) > 3 {
			err = errors.New("too long")
		}
		return err
	}
	for _, step := range []struct {
		data, want string
		good       bool
	}{{"longer", "", false}, {"abc", "abc", true}, {"longer", "abc", false}, {"de", "de", true}} {
		if err := Replace(path, []byte(step.data), short); (err == nil) != step.good {
			t.Errorf("Replace(%q) = %v, want good: %v", step.data, err, step.good)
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
