package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/trust/credential/costly"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestTurns: an address that waits gets the next place before another, which came earlier with much, gets its second.
func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		crowd, counter := netip.MustParsePrefix("198.51.100.7/32"), netip.MustParsePrefix("203.0.113.9/32")
		turns := newFairQueue(1)
		if err := turns.enter(t.Context(), crowd); err != nil {
			t.Fatal(err)
		}
		var served []string
		wait := func(who string, from netip.Prefix) {
			go func() {
				if turns.enter(t.Context(), from) == nil {
					served = append(served, who) // only who has the one place writes
				}
			}()
			synctest.Wait()
		}
		wait("crowd", crowd)
		wait("crowd", crowd)
		wait("counter", counter)
		gone, leave := context.WithCancel(t.Context())
		go func() { _ = turns.enter(gone, counter) }()
		synctest.Wait()
		leave() // who gives up keeps nobody waiting
		synctest.Wait()
		for range 3 {
			turns.leave()
			synctest.Wait()
		}
		if !slices.Equal(served, []string{"crowd", "counter", "crowd"}) {
			t.Errorf("places went to %v, want the counter second", served)
		}
		turns.leave()
		if turns.free != 1 || len(turns.waiting) != 0 || len(turns.order) != 0 {
			t.Errorf("%d places free, %d addresses wait, want 1 and none", turns.free, len(turns.waiting))
		}
	})
}

// TestCodesPassFiles: while all places of files are taken and another file waits, codes and statuses are answered.
func TestCodesPassFiles(t *testing.T) {
	w := open(t)
	f := w.front(t)
	for range maxFiles {
		if err := f.handlers.verify.files.enter(t.Context(), netip.Prefix{}); err != nil {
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
	f.handlers.verify.files.leave()
	read(t, <-waiting, &v)
}

// TestCostlyFile: a file that costs too much has a verdict, which says so; who hangs up gets none, and no work is done for him.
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
