//go:build integration

package issuer

import (
	"os"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestDatabaseFilesFromWindows(t *testing.T) {
	d := newWorkstation(t)
	d.writeFile("a.url", "\xff\xfem\x00y\x00")
	d.writeFile("a.sql", "SELECT '\xca\xa7\xd0\xa7'") // GBK, and also valid UTF-8
	f := &syncFlags{addressFile: "a.url", queryFile: "a.sql"}
	trusttest.Must(0, f.readDatabaseFiles())
	if f.database.Address != "my" || f.database.Query != "SELECT '失效'" {
		t.Errorf("address, query = %q, %q, want my and SELECT '失效'", f.database.Address, f.database.Query)
	}
}

func TestExportInPlaceOfASmallFile(t *testing.T) {
	d := newWorkstation(t)
	d.authority.Operated = true
	d.writeFile("a.url", "postgres://reader@127.0.0.1/licences")
	d.writeFile("export.csv", "")
	trusttest.Must(0, os.Truncate("export.csv", 300<<20))
	d.runAndExpect("sync a.url export.csv", cli.ExitCouldNotRun, "export.csv exceeds 4194304 bytes")
	d.runAndExpect("sync export.csv a.sql", cli.ExitCouldNotRun, "export.csv exceeds 4194304 bytes")
	d.runAndExpect("confirm export.csv --state state", cli.ExitCouldNotRun, "export.csv exceeds 67108864 bytes")
	d.runAndExpect("import export.csv", cli.ExitRefused, "export.csv exceeds 67108864 bytes")
}
