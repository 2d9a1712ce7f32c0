//go:build integration

package operate

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/clitest"
	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestIncompleteBackupIsWrittenAndReported(t *testing.T) {
	t.Setenv(cli.TokenVariable, "token")
	log := slog.New(slog.DiscardHandler)
	s := trusttest.Must(
		store.Open(store.Config{FS: store.DiskFS, Dir: filepath.Join(t.TempDir(), "state"), Logger: log}),
	)
	defer s.Close()

	for missing, want := range map[string]int{"": cli.ExitOK, "node-2": cli.ExitIndeterminate} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			records := &backup.UsageRecords{MissingNodeIDs: missing, Write: func(io.Writer) error { return nil }}
			trusttest.Must(backup.Write(w, s, backup.Label{Province: "310000", Made: 1_800_000_000}, records, log))
		}))

		var out strings.Builder
		file := filepath.Join(t.TempDir(), "first.backup")
		code := clitest.Run(BackupCommand(), []string{"backup", "save", "--node", node.URL, file}, os.Stdin, &out, &out)
		node.Close()
		if code != want {
			t.Errorf("without %q: exit code = %d, want %d:\n%s", missing, code, want, &out)
		}

		if !keydir.Exists(file) {
			t.Errorf("without %q: the backup file was not written", missing)
		}

		if !strings.Contains(out.String(), missing) {
			t.Errorf("without %q: output = %q, want it to contain %q", missing, out.String(), missing)
		}
	}
}
