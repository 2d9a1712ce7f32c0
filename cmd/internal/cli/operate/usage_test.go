//go:build integration

package operate

import (
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/clitest"
)

func TestRefusalsSayWhatToType(t *testing.T) {
	t.Setenv(cli.NodeVariable, "http://127.0.0.1:1")
	t.Setenv(cli.TokenVariable, "token")
	for _, c := range []struct {
		command    func() *cobra.Command
		line, want string
	}{
		{StatusCommand, "status member", "valid topics: members, federation"},
		{StatusCommand, "status members --acknowledge", "--acknowledge applies only to a different topic"},
		{StatusCommand, "status --out file", "--out applies only to a different topic"},
		{ClusterCommand, "cluster role a leader", "must be voter or non-voter"},
		{NodeCommand, "node run --listen 127.0.0.1:1", "add --upstream and --national"},
		{BackupCommand, "backup restore -", "must be a regular file, not a pipe"},
		{BackupCommand, "backup restore " + t.TempDir(), "must be a regular file, not a pipe"},
	} {
		var out strings.Builder
		code := clitest.Run(c.command(), strings.Fields(c.line), os.Stdin, &out, &out)
		if code != cli.ExitCouldNotRun || !strings.Contains(out.String(), c.want) {
			t.Errorf("hutong %s = %d with %q, want 3 with %q", c.line, code, out.String(), c.want)
		}
	}
}
