//go:build integration

package doctor

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hutong-project/hutong/node/security/connect"
)

func TestNodeDownBehindProxy(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<html>", http.StatusBadGateway)
	}))

	defer proxy.Close()

	n, err := connect.NewClient(proxy.URL, connect.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()

	_, err = n.Node(t.Context())
	var r Report
	if responds := r.addRequestFailure(err); responds {
		t.Errorf("addRequestFailure(%v) = true, want false", err)
	}

	if got, want := r.Findings[0].Check, "down"; got != want {
		t.Errorf("check = %v, want %v", got, want)
	}
}
