//go:build integration

package httpapi_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestManyConnections checks that 10,000 unused connections from 40 addresses delay neither a new
// client nor an established one.
func TestManyConnections(t *testing.T) {
	connCount := 10_000
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}

	files.Cur = files.Max
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}

	if room := int(min(files.Max, 1<<20)) - httpapi.MaxConnections - 500; room < connCount {
		connCount = room
		t.Logf("scaled down to %d connections: this process may open %d files", connCount, files.Max)
	}

	w := apitest.SharedWorld(t)
	good, _ := apitest.Issue(t, w.SigningIssuer)
	_, address := startServer(t, w, func(c *apitest.Config) { c.MaxConnsPerAddress = 500 })
	client := &http.Client{Transport: &http.Transport{}, Timeout: 30 * time.Second}
	assertVerifyWorks := func(when string) {
		t.Helper()
		resp, err := client.Post("http://"+address+apitest.VerifyPath, apitest.TextType, strings.NewReader(good))
		if err != nil {
			t.Fatalf("%s: %v", when, err)
		}
		defer resp.Body.Close()

		body, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatalf("%s: %v", when, err)
		}

		var v verdict.Verdict
		if err := strictjson.Unmarshal(body, &v); err != nil || v.Result != verdict.Valid {
			t.Errorf("%s: %s, %v, want valid", when, body, err)
		}
	}

	conns := make([]net.Conn, 0, connCount)
	defer func() {
		for _, c := range conns {
			_ = c.Close()
		}

		client.CloseIdleConnections()
	}()

	for i := range connCount {
		c, err := dialFromLoopbackHost(i%40, address)
		if err != nil {
			t.Fatalf("connection %d: %v", i, err)
		}

		conns = append(conns, c)
		if i%1000 == 0 {
			assertVerifyWorks(fmt.Sprintf("with %d connections", i))
		}
	}

	assertVerifyWorks("with all")
	closedCount := 0

	// all but the last are closed, in the order in which they came
	for _, c := range conns[:connCount-httpapi.MaxConnections] {
		if isClosedWithin(c, 10*time.Second) {
			closedCount++
		}
	}

	if want := connCount - httpapi.MaxConnections; closedCount != want {
		t.Errorf("%d of the first %d connections are closed, want all", closedCount, want)
	}
}
