//go:build unix

package files

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/mirrorfile"
)

// Anything but an intact regular file counts as missing, and does not hide an intact copy that was
// sent again as "again-N-NAME".
func TestDirectoryReadsOnlyIntactRegularFiles(t *testing.T) {
	document := []byte("a signed list")
	name := mirrorfile.DocumentName(sm3.Sum(document))
	intact := mirrorfile.MarshalDocument(document)
	elsewhere := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(elsewhere, intact, 0o600); err != nil {
		t.Fatal(err)
	}

	for what, createFile := range map[string]func(path string) error{
		"a link":      func(path string) error { return os.Symlink(elsewhere, path) },
		"a FIFO":      func(path string) error { return syscall.Mkfifo(path, 0o600) },
		"a directory": func(path string) error { return os.Mkdir(path, 0o700) },
		"half a file": func(path string) error { return os.WriteFile(path, intact[:len(intact)/2], 0o600) },
		"64 GiB": func(path string) error {
			return errors.Join(os.WriteFile(path, intact, 0o600), os.Truncate(path, 64<<30))
		},
	} {
		dir := t.TempDir()
		for _, file := range []string{
			name,
			"again-9-" + name,
			mirrorfile.BaseName(mirrorfile.Series{}, 1),
			mirrorfile.PointerName,
			"junk\n",
		} {
			if err := createFile(filepath.Join(dir, file)); err != nil {
				t.Fatal(err)
			}
		}

		d := NewDirectory(dir)
		for _, wanted := range []string{name, mirrorfile.PointerName} {
			if _, err := d.Fetch(t.Context(), wanted); !errors.Is(err, ErrMissing) {
				t.Errorf("%s: Fetch(%s) = %v, want ErrMissing", what, wanted, err)
			}
		}

		if err := os.WriteFile(filepath.Join(dir, "again-1-"+name), intact, 0o600); err != nil {
			t.Fatal(err)
		}

		if got, err := d.Fetch(t.Context(), name); !bytes.Equal(got, intact) {
			t.Errorf("%s: Fetch() = %q, %v, want the intact copy", what, got, err)
		}
	}

	if got, err := NewDirectory(t.TempDir()).Fetch(t.Context(), "../"+name); err == nil {
		t.Errorf("Fetch(a path) = %q", got)
	}
}

// A subtree that has not arrived may need any file within it, and no other. Subtree 1 of level 4
// covers leaves 16 to 31.
func TestFilesWithinAMissingSubtreeAreNeeded(t *testing.T) {
	subtreeName := func(province trust.Province, level uint, index uint64) mirrorfile.FileName {
		n := mirrorfile.FileName{Kind: mirrorfile.KindSubtree, Province: province}
		n.Node.Level = level
		n.Node.Index = index
		return n
	}

	n := neededFiles{missingSubtrees: []mirrorfile.FileName{subtreeName("310000", 4, 1)}}
	for name, want := range map[mirrorfile.FileName]bool{
		subtreeName("310000", 4, 1):     true,
		subtreeName("310000", 0, 16):    true,
		subtreeName("310000", 0, 31):    true,
		subtreeName("310000", 0, 15):    false,
		subtreeName("310000", 0, 32):    false,
		subtreeName("330000", 0, 16):    false,
		{Kind: mirrorfile.KindDocument}: false,
	} {
		if got := n.contains(name.String()); got != want {
			t.Errorf("contains(%s) = %v, want %v", name, got, want)
		}
	}
}

func FuzzNameInADirectory(f *testing.F) {
	f.Add("again-17-" + mirrorfile.BaseName(mirrorfile.Series{1}, 2))
	f.Fuzz(func(t *testing.T, file string) {
		n, ok := parseContentName(file)
		if ok && (filepath.Base(file) != file || !bytes.HasSuffix([]byte(file), []byte(n.String()))) {
			t.Errorf("parseContentName(%q) = %s", file, n)
		}
	})
}
