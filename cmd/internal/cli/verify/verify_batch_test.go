//go:build integration

package verify

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/clitest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestBatchSendsOnlyAnExplicitToken(t *testing.T) {
	t.Setenv(cli.TokenVariable, "from-environment")
	tokenFile := filepath.Join(t.TempDir(), "token")
	trusttest.Must(0, os.WriteFile(tokenFile, []byte("from-file"), 0o600))

	for _, test := range []struct {
		name  string
		flags []string
		want  string
	}{
		{"anonymous", nil, ""},
		{"token file", []string{"--token-file", tokenFile}, "Bearer from-file"},
	} {
		t.Run(test.name, func(t *testing.T) {
			var authorization atomic.Value
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				authorization.Store(r.Header.Get("Authorization"))
				fmt.Fprintln(w, `{"line":1,"verdict":{"result":"valid"}}`)
			}))
			defer node.Close()

			var out strings.Builder
			args := append([]string{"verify", "--batch", "-", "--node", node.URL}, test.flags...)
			clitest.Run(Command(), args, strings.NewReader("HT1:ABC\n"), &out, &out)
			if got := authorization.Load(); got != test.want {
				t.Errorf("Authorization = %q, want %q; output:\n%s", got, test.want, &out)
			}
		})
	}
}
