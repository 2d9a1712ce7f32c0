package connector

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The revocations of all licences are held twice and then taken back, so the file of dropped statuses grows twice.
func TestReportsAreSafeInSpreadsheets(t *testing.T) {
	n := newOfflineConnector(t)
	for _, status := range []string{"正常", "吊销", "正常", "吊销", "正常"} {
		rows := numberedRows(1, 5, "0000000000000000000000000000000$N,"+status) + "310115202600012342,吊销\n"
		n.syncFile(exportOf("handle,status", rows))
	}

	for name, want := range map[string]string{
		ReportFile:          "\n'310115202600012342,",
		DroppedStatusesFile: "\n'00000000000000000000000000000001,",
	} {
		text := string(trusttest.Must(os.ReadFile(filepath.Join(n.dir, name))))
		if strings.LastIndex(text, sheet.ByteOrderMark) != 0 {
			t.Errorf("%s = %q, want one byte order mark, at the start", name, text)
		}

		if !strings.Contains(text, want) {
			t.Errorf("%s = %q, want it to contain %q", name, text, want)
		}
	}
}
