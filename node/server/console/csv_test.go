//go:build integration

package console

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

func TestExportsProtectCellsAsCommandsDo(t *testing.T) {
	tier.RequireTool(t, "node")
	rows := [][]string{{
		"沪食许字第1号", "310000", "113100007000000123", "91310000E5", "-", " -1", "=1+1", "＝2+2", "@a", "'a", `"a"`,
		"a;=3+3;＝4",
	}}

	cmd := exec.CommandContext(t.Context(), "node", "--input-type=module")
	cmd.Stdin = strings.NewReader(fmt.Sprintf("%s\nprocess.stdout.write(toCSV(%s));",
		trusttest.Must(os.ReadFile("static/lib/csv.js")), trusttest.Must(json.Marshal(rows))))

	readCells := func(file []byte) []string {
		text, hasMark := strings.CutPrefix(string(file), sheet.ByteOrderMark)
		if !hasMark {
			t.Errorf("%q has no byte order mark", file)
		}

		return trusttest.Must(csv.NewReader(strings.NewReader(text)).Read())
	}

	got := readCells(trusttest.Must(cmd.Output()))
	if want := readCells(sheet.Encode(rows)); !slices.Equal(got, want) {
		t.Errorf("toCSV() has the cells %q, want %q", got, want)
	}
}
