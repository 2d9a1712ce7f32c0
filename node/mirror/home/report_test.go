package home

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hutong-project/hutong/node/api"
)

// A node of release 1.0 rejects every member of a report that it does not know.
func TestReportReachesOlderNode(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); bytes.Contains(body, []byte("certificate")) {
			http.Error(w, `{"type":"","title":"","status":400,"code":"malformed"}`, http.StatusBadRequest)
			return
		}

		_, _ = io.WriteString(w, `{"subjectKeys":true}`)
	}))
	defer server.Close()

	link := New(Config{Nodes: []Node{{server.URL, server.Client().Transport}}})
	grant, err := link.deliverReport(t.Context(), api.MirrorReport{Certificate: new(api.MirrorCertificate)})
	if err != nil {
		t.Fatal(err)
	}

	if !grant.SubjectKeys {
		t.Errorf("grant = %+v, want the subject keys", grant)
	}
}
