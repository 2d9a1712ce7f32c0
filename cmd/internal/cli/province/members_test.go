//go:build integration

package province

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
)

// A lateInterrupt is a context that is cancelled too late to end a request.
type lateInterrupt struct{ context.Context }

func (lateInterrupt) Err() error { return context.Canceled }

// The context is cancelled too late to end a request, but the change must still report the
// interruption.
func TestInterruptedChangeOfMembersFails(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"nodes":[]}`)
	}))
	defer server.Close()

	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv(cli.TokenVariable, "token")

	var err error
	c := cli.Command("change", cobra.NoArgs, "Change the members")
	inCluster := addClusterFlags(c)
	cli.SetAction(c, func([]string) error {
		c.SetContext(lateInterrupt{context.Background()})
		err = inCluster("310000", func(*membershipClient) error { return nil })
		return err
	})

	cli.Run(cli.Root(c), []string{"change", "--node", server.URL}, strings.NewReader(""), io.Discard, io.Discard)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("an interrupted change = %v, want %v", err, context.Canceled)
	}
}
