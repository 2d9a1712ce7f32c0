package changes

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest"
)

// Release 1.2 has written only the first JSON value.
func TestFileWithoutSummaryKeepsItsHistory(t *testing.T) {
	w := restartWatcher(t.TempDir())
	saveLists(w, 5)
	path := w.pathOf(fileTestProvince)
	record := trusttest.Must(decodeRecord(bytes.NewReader(trusttest.Must(os.ReadFile(path)))))
	trusttest.Must(0, os.WriteFile(path, trusttest.Must(json.Marshal(record)), 0o600))

	upgraded := restartWatcher(w.dir)
	if _, err := readSummary(path); err != nil {
		t.Errorf("readSummary() after the upgrade = %v, want nil", err)
	}

	saveLists(upgraded, 1)
	assertWholeHistory(t, upgraded, 6)
}
