package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/trusttest/costly"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestCodesPassFiles checks that codes are verified while all slots for files are in use and another file waits.
func TestCodesPassFiles(t *testing.T) {
	w := open(t)
	f := w.front(t)
	for range maxFiles {
		if err := f.handlers.verify.files.Acquire(t.Context(), netip.Prefix{}); err != nil {
			t.Fatal(err)
		}
	}
	file := string(costly.OFD(t, 1, 100))
	waiting := make(chan *httptest.ResponseRecorder, 1)
	go func() {
		waiting <- f.send(request{method: http.MethodPost, path: verify, kind: formats.OFDType, body: file})
	}()
	good, _ := issue(t, w.own)
	var v verdict.Verdict
	read(t, f.send(request{method: http.MethodPost, path: verify, kind: formats.TextType, body: good}), &v)
	if v.Result != verdict.Valid {
		t.Errorf("a code is %s %v meanwhile", v.Result, v.Reasons)
	}
	select {
	case <-waiting:
		t.Error("a third file was judged, with two under way")
	default:
	}
	f.handlers.verify.files.Release()
	read(t, <-waiting, &v)
}

// TestCostlyFile checks that a costly file gets the reason too-costly and that work stops when the client disconnects.
func TestCostlyFile(t *testing.T) {
	f := open(t).front(t)
	file := string(costly.Passes(4096, 3072, 256))
	var v verdict.Verdict
	read(t, f.send(request{method: http.MethodPost, path: verify, kind: "image/jpeg", body: file}), &v)
	if v.Result != verdict.Indeterminate || !v.Has(verdict.TooCostly) {
		t.Errorf("a costly picture is %s %v, want %s", v.Result, v.Reasons, verdict.TooCostly)
	}
	ctx, hangUp := context.WithCancel(t.Context())
	hangUp()
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, verify, strings.NewReader(""))
	got, err := f.handlers.verify.judge(&call{r: r}, verdict.Request{Credential: string(costly.OFD(t, 1, 100))}, nil)
	if err == nil && !got.Has(verdict.TooCostly) {
		t.Errorf("a file of somebody who has gone is %s %v", got.Result, got.Reasons)
	}
}
