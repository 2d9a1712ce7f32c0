package httpapi_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

type brokenBackups struct{}

func (brokenBackups) WriteBackup(w io.Writer) (backup.Label, error) {
	_, _ = w.Write(make([]byte, 64<<10))
	return backup.Label{}, errors.New("the disk failed")
}

// A backup that fails after its first bytes breaks the response. HEAD, which would send no backup
// at all, is refused.
func TestUnsentBackupDoesNotLookComplete(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.yaml")
	token := trusttest.Must(access.AddOperatorToken(file, "operator"))
	server := httptest.NewServer(apitest.SharedWorld(t).NewServerWith(t, func(c *apitest.Config) {
		c.Tokens = trusttest.Must(access.OpenTokens(file))
		c.OperateConfig.Backups = brokenBackups{}
	}))

	defer server.Close()

	send := func(method string) (status int, err error) {
		r := trusttest.Must(http.NewRequest(method, server.URL+"/v1/snapshot", nil))
		r.Header.Set("Authorization", "Bearer "+token)
		response := trusttest.Must(server.Client().Do(r))
		defer response.Body.Close()

		_, err = io.ReadAll(response.Body)
		return response.StatusCode, err
	}

	if status, _ := send(http.MethodHead); status != http.StatusMethodNotAllowed {
		t.Errorf("HEAD: status %d, want 405", status)
	}

	if status, err := send(http.MethodGet); err == nil {
		t.Errorf("GET: status %d and a complete body, want a broken one", status)
	}
}
