package issuer

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestExpandWithoutHistory(t *testing.T) {
	var isAvailable atomic.Bool
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !isAvailable.Load() {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}

		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(api.History{Subjects: []trust.Subject{{1}}, Events: []api.LoggedEvent{}})
	}))
	defer node.Close()

	nodeClient, err := client.New(node.URL, client.Config{})
	if err != nil {
		t.Fatal(err)
	}

	var notices strings.Builder
	s := &sender{keyDir: "keys", nodeClient: nodeClient, notices: i18n.Printer{Out: &notices}}
	for _, step := range []struct {
		name                              string
		status                            statuslog.Status
		isAvailable, wantErr, wantWarning bool
	}{
		{name: "a suspension needs the history", status: statuslog.StatusSuspended, wantErr: true},
		{name: "a revocation does not", status: statuslog.StatusRevoked, wantWarning: true},
		{name: "the history shows one key", status: statuslog.StatusSuspended, isAvailable: true},
		{name: "it is not read again", status: statuslog.StatusSuspended},
	} {
		notices.Reset()
		isAvailable.Store(step.isAvailable)
		event := statuslog.Event{Kind: statuslog.KindCredential, Status: step.status}
		_, err := s.expandStatements(t.Context(), statement.Statement{Event: event, Identifier: "verbatim:A1"})
		if (err != nil) != step.wantErr || strings.Contains(notices.String(), "WARNING") != step.wantWarning {
			t.Errorf("expandStatements() = %v with notices %q, want %+v", err, &notices, step)
		}
	}
}
