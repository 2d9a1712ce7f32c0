package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/verify"
)

// A batch that ends early gets no summary, which would count the lost lines as one.
func TestBatchAborted(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		const problem = `{"type":"about:blank","title":"x","status":400,"code":"malformed"}`
		fmt.Fprintf(w, `{"line":1,"error":%s}`+"\n"+`{"line":2,"error":%[1]s,"aborted":true}`+"\n", problem)
	}))

	defer node.Close()

	var out strings.Builder
	c := verify.Command()
	c.Flags().String("output", "", "")
	c.Flags().String("lang", "en", "")
	c.SilenceErrors = true
	c.SilenceUsage = true
	c.SetArgs([]string{"--batch", "-", "--node", node.URL})
	c.SetIn(strings.NewReader("a\nb\nc\n"))
	c.SetOut(&out)
	c.SetErr(&out)
	err := c.ExecuteContext(t.Context())
	if cli.ExitCode(err) != cli.ExitCouldNotRun {
		t.Errorf("verify --batch: exit code = %d (%v), want %d", cli.ExitCode(err), err, cli.ExitCouldNotRun)
	}

	if !strings.Contains(cli.ErrorMessage(err), "line 2 and all later lines") {
		t.Errorf("verify --batch: error = %v, want it to say that the batch was cut off at line 2", err)
	}

	if strings.Count(out.String(), "\n") != 1 {
		t.Errorf("verify --batch: output = %q, want only line 1", out.String())
	}
}
