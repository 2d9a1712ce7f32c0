//go:build integration

package nginx_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// sentFilePattern matches a line of the access log with the name of a file that never changes, and the
// node that sent it or "-".
var sentFilePattern = regexp.MustCompile(`(?m) GET \S*/v1/files/(\S+\.\w+) 200 \d+ \S+ (\S+)$`)

// The node sends each immutable file once, and nginx serves the other mirrors from its cache.
// Access control also applies to cached files.
func TestMirrorsShareTheCache(t *testing.T) {
	const mirrorCount = 3
	f := startNodes(t, 1)
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	must(errors.Join(f.PublishAll(ctx), f.WaitForLists(ctx, f.Nodes()[0])))
	police := f.Provinces["310000"].Authorities[0]
	nginx := startNginx(t, f, "/hutong")
	var mirrorNodes []*nodetest.Node
	for i := range mirrorCount {
		m := trusttest.Must(f.StartMirror(fmt.Sprint("mirror-", i), func(m *nodetest.Node) {
			m.Config.Mirror.CAFile = nginx.CertificateFile
		}, nginx.URL))

		t.Cleanup(func() { _ = m.Stop() })
		must(nodetest.WaitForReady(ctx, m))
		mirrorNodes = append(mirrorNodes, m)
	}

	for range 3 {
		code, handle := police.Issue()
		trusttest.Must(f.Nodes()[0].Client.PushBatch(
			ctx,
			police.Token,
			police.NextBatch(trusttest.Event(handle, statuslog.StatusRevoked)),
		))
		for _, m := range mirrorNodes {
			must(nodetest.WaitFor(ctx, m.Name+" knows the revocation", func() (bool, error) {
				v, err := m.Client.Verify(ctx, verdict.Request{Credential: code})
				return err == nil && v.HasFinding(verdict.CredentialRevoked), err
			}))
		}
	}

	log := string(trusttest.Must(os.ReadFile(nginx.AccessLogFile)))
	fromNode := map[string]int{}
	fromCache := map[string]int{}
	document := ""
	for _, line := range sentFilePattern.FindAllStringSubmatch(log, -1) {
		name, upstream := line[1], line[2]
		if upstream == "-" {
			fromCache[name[strings.LastIndex(name, "."):]]++
		} else {
			fromNode[name]++
			if fromNode[name] > 1 {
				t.Errorf("the node sent %s again", name)
			}
		}

		if strings.HasSuffix(name, ".doc") {
			document = "/v1/files/" + name
		}
	}

	if fromCache[".doc"] < 2*(mirrorCount-1) || fromCache[".delta"] < mirrorCount-1 {
		t.Fatalf("the cache sent %v, want both lists and deltas for all mirrors but one:\n%s", fromCache, log)
	}

	// The document is in the cache now.
	for _, c := range []struct {
		who, address, token string
		want                int
	}{
		{"a mirror", "127.0.0.1", "", http.StatusOK},
		{"an office with a token", otherWorkstationIP, police.Token, http.StatusOK},
		{"an office without one", otherWorkstationIP, "", http.StatusUnauthorized},
		{"a stranger", strangerIP, "", http.StatusForbidden},
	} {
		header := []string{"X-Forwarded-For", "127.0.0.1"}
		if c.token != "" {
			header = append(header, "Authorization", "Bearer "+c.token)
		}

		if got := nginx.getFrom(c.address, document, header...).StatusCode; got != c.want {
			t.Errorf("%s gets status %d, want %d", c.who, got, c.want)
		}
	}
}
