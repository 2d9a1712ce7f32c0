package connector

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestNewerStateDirectoryIsRejectedUntouched(t *testing.T) {
	dir := t.TempDir()
	trusttest.Must(0, trusttest.Must(state.Open(dir)).Close())
	const code = "1-0123456789"
	trusttest.Must(0, os.WriteFile(filepath.Join(dir, "version"), []byte("6\n"), 0o600))
	trusttest.Must(0, os.WriteFile(filepath.Join(dir, "held"), []byte(code+"\n"), 0o600))

	listFiles := func() (files []string) {
		trusttest.Must(0, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
			files = append(files, fmt.Sprint(path, info.Size(), info.ModTime()))
			return err
		}))

		return files
	}

	want := listFiles()
	if _, err := Open(Config{StateDir: dir}); err == nil || !strings.Contains(err.Error(), "incompatible release") {
		t.Errorf("Open() = %v, want an error about the release", err)
	}

	if err := ConfirmHold(dir, code); err == nil || !strings.Contains(err.Error(), "incompatible release") {
		t.Errorf("ConfirmHold() = %v, want an error about the release", err)
	}

	if got := listFiles(); !reflect.DeepEqual(got, want) {
		t.Errorf("files afterwards = %v, want %v", got, want)
	}
}

func TestEachKindOfTableRefusesStateOfTheOther(t *testing.T) {
	single := Config{}
	store := Config{Profiles: func() ([]Profile, error) { return nil, nil }}
	for _, test := range []struct {
		creator, user Config
		want          string
	}{
		{single, store, "belongs to the connector of a single authority"},
		{store, single, "belongs to the connector of a whole store"},
	} {
		test.creator.StateDir = t.TempDir()
		test.user.StateDir = test.creator.StateDir
		trusttest.Must(0, trusttest.Must(Open(test.creator)).Close())
		if _, err := Open(test.user); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("Open() = %v, want %q", err, test.want)
		}
	}
}
