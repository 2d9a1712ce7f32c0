package httpapi

import (
	"bytes"
	"io"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/localnet/sample"
)

// TestSnapshot checks that only operators get a backup, one at a time, and that an operator's token cannot push events.
func TestSnapshot(t *testing.T) {
	w := open(t)
	path := filepath.Join(t.TempDir(), "access.yaml")
	authority := must[string](t)(access.AddToken(path, "own", w.own.Code))
	operator := must[string](t)(access.AddOperatorToken(path, "operator"))
	f := w.frontWith(t, func(c *Config) {
		c.Tokens = must[*access.Tokens](t)(access.OpenTokens(path))
		c.Backups = w.Registry
	})
	get := request{path: "/v1/snapshot", token: operator}
	answer := f.send(get)
	if answer.Code != http.StatusOK {
		t.Fatalf("status %d %s, want 200", answer.Code, answer.Body)
	}
	label, err := backup.Verify(bytes.NewReader(answer.Body.Bytes()))
	if err != nil || label.Province != sample.Code {
		t.Errorf("VerifyBackup(the answer) = %+v, %v; want a backup of %s", label, err, sample.Code)
	}
	for token, status := range map[string]int{"": http.StatusUnauthorized, "ht_nobody": http.StatusUnauthorized, authority: http.StatusForbidden} {
		get.token = token
		code := map[int]string{http.StatusUnauthorized: "unauthorized", http.StatusForbidden: "forbidden"}[status]
		wantProblem(t, f.send(get).Result(), status, code)
	}
	wantProblem(t, f.send(request{
		method: http.MethodPost, path: "/v1/status-batches", kind: "application/json", token: operator, body: `{"authority":"","events":[]}`,
	}).Result(), http.StatusForbidden, "forbidden")

	get.token = operator
	var slow *front
	asked := false
	slow = w.frontWith(t, func(c *Config) {
		c.Tokens = must[*access.Tokens](t)(access.OpenTokens(path))
		c.Backups = fakeBackups(func(io.Writer) {
			asked = true
			wantProblem(t, slow.send(get).Result(), http.StatusServiceUnavailable, "busy")
		})
	})
	if slow.send(get); !asked {
		t.Error("no backup was written, want one during which another is refused")
	}
}

// fakeBackups calls a function instead of writing a backup.
type fakeBackups func(io.Writer)

func (b fakeBackups) WriteBackup(w io.Writer) (backup.Label, error) {
	b(w)
	return backup.Label{}, nil
}
