//go:build integration

package operate

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/clitest"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server/livesettings"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A restore warns that removed tokens work again only if the node has lost its local copy of the
// settings as well as its data.
func TestRestoreWarnsOfOldAccess(t *testing.T) {
	t.Setenv(keyfile.PassphraseEnvVar, nodetest.Passphrase)
	dir := t.TempDir()
	configFile := ""
	file := filepath.Join(dir, "first.backup")
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		f := nodetest.StartReady(
			t,
			ctx,
			nodetest.Plan{Dir: dir, Clusters: []nodetest.ClusterPlan{{Province: "310000"}}},
		)
		n := f.Nodes()[0]
		configFile = n.ConfigFile
		time.Sleep(2 * time.Second) // the node's copy of the settings is older than the backup
		var saved bytes.Buffer
		trusttest.Must(n.Client.Snapshot(ctx, trusttest.Must(n.AddOperator("duty")), &saved))
		if err := errors.Join(n.Stop(), os.WriteFile(file, saved.Bytes(), 0o600)); err != nil {
			t.Fatal(err)
		}
	})

	cfg := trusttest.Must(config.Load(configFile))
	for _, lost := range []string{cfg.DataDir, livesettings.LocalCopyPath(cfg)} {
		if err := errors.Join(os.RemoveAll(cfg.DataDir), os.RemoveAll(lost)); err != nil {
			t.Fatal(err)
		}

		var out strings.Builder
		code := clitest.Run(
			BackupCommand(),
			[]string{"backup", "restore", "--config", configFile, file},
			os.Stdin,
			&out,
			&out,
		)
		want := lost != cfg.DataDir
		if code != cli.ExitOK || strings.Contains(out.String(), "removed since then work again") != want {
			t.Errorf("without %s: exit code %d with %q, want 0 and a warning: %t", lost, code, out.String(), want)
		}
	}
}
