package httpapi_test

import (
	"bytes"
	"io"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
)

// TestSnapshot checks that only operators get a backup, one at a time, and that an operator's token
// cannot push events.
func TestSnapshot(t *testing.T) {
	w := apitest.SharedWorld(t)
	path := filepath.Join(t.TempDir(), "access.yaml")
	authority := apitest.Must[string](t)(access.AddToken(path, "own", w.SigningIssuer.Code))
	operator := apitest.Must[string](t)(access.AddOperatorToken(path, "operator"))
	server := w.NewServerWith(t, func(c *apitest.Config) {
		c.Tokens = apitest.Must[*access.Tokens](t)(access.OpenTokens(path))
		c.OperateConfig.Backups = stateBackups{w.Registry}
	})

	get := apitest.Request{Path: "/v1/snapshot", Token: operator}
	answer := server.Send(get)
	if answer.Code != http.StatusOK {
		t.Fatalf("status %d %s, want 200", answer.Code, answer.Body)
	}

	label, err := backup.Verify(bytes.NewReader(answer.Body.Bytes()))
	if err != nil || label.Province != sample.Code {
		t.Errorf("backup.Verify(the answer) = %+v, %v; want a backup of %s", label, err, sample.Code)
	}

	for token, status := range map[string]int{
		"":          http.StatusUnauthorized,
		"ht_nobody": http.StatusUnauthorized,
		authority:   http.StatusForbidden,
	} {
		get.Token = token
		code := map[int]string{http.StatusUnauthorized: "unauthorized", http.StatusForbidden: "forbidden"}[status]
		apitest.AssertProblem(t, server.Send(get).Result(), status, code)
	}

	apitest.AssertProblem(t, server.Send(apitest.Request{
		Method:      http.MethodPost,
		Path:        "/v1/status-batches",
		ContentType: "application/json",
		Token:       operator,
		Body:        `{"authority":"","events":[]}`,
	}).Result(), http.StatusForbidden, "forbidden")

	get.Token = operator
	var slow *apitest.TestServer
	backupStarted := false
	slow = w.NewServerWith(t, func(c *apitest.Config) {
		c.Tokens = apitest.Must[*access.Tokens](t)(access.OpenTokens(path))
		c.OperateConfig.Backups = fakeBackups(func(io.Writer) {
			backupStarted = true
			apitest.AssertProblem(t, slow.Send(get).Result(), http.StatusServiceUnavailable, "busy")
		})
	})

	slow.Send(get)
	if !backupStarted {
		t.Error("no backup was written, want one during which another is refused")
	}
}

// fakeBackups calls a function instead of writing a backup.
type fakeBackups func(io.Writer)

func (b fakeBackups) WriteBackup(w io.Writer) (backup.Label, error) {
	b(w)
	return backup.Label{}, nil
}

// stateBackups writes backups without usage records.
type stateBackups struct{ registry *consensus.Registry }

func (b stateBackups) WriteBackup(w io.Writer) (backup.Label, error) {
	return b.registry.WriteBackup(w, nil)
}
