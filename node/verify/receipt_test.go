package verify_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// A request for a receipt waits for a slot in the file queue, which starts with none, and returns
// the slot afterwards.
func TestReceiptsQueueWithFiles(t *testing.T) {
	server := apitest.SharedWorld(t).NewServer(t)
	queue := limit.NewFairQueue(0)
	*server.VerifyHandler.Parts().FileQueue = queue
	*server.VerifyHandler.Parts().ReceiptKeys = []*sm2sig.PrivateKey{apitest.SharedWorld(t).HeadKey()}
	from := limit.AddressGroup("192.0.2.1:1") // of httptest.NewRequest
	status := make(chan int, 1)
	go func() {
		status <- server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        "/v1/verify/receipt",
			ContentType: "text/plain",
			Body:        "HT1:",
		}).Code
	}()

	for ; queue.WaiterCount(from) == 0; runtime.Gosched() {
		if len(status) > 0 {
			t.Fatalf("status %d without waiting for a slot", <-status)
		}
	}

	queue.Release()
	<-status

	// With a cancelled context, Acquire succeeds only if a slot is free.
	cancelledCtx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := queue.Acquire(cancelledCtx, from); err != nil {
		t.Errorf("Acquire() = %v, want a free slot", err)
	}

	if queue.Acquire(cancelledCtx, from) == nil {
		t.Error("a second slot is free, want exactly one")
	}
}

func TestAReceiptIsNotACredential(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	*server.VerifyHandler.Parts().ReceiptKeys = []*sm2sig.PrivateKey{w.HeadKey()}
	post := func(path, kind, body string, out any) {
		t.Helper()
		request := apitest.Request{Method: http.MethodPost, Path: path, ContentType: kind, Body: body}
		apitest.ReadJSON(t, server.Send(request), out)
	}

	var signed api.SignedVerdict
	post("/v1/verify/receipt", "text/plain", "HT1:", &signed)
	for kind, body := range map[string]string{
		"application/json": signed.Envelope,
		"text/plain":       receipt.QRText([]byte(signed.Envelope)),
		"image/png":        string(signed.PNG),
	} {
		var v verdict.Verdict
		post("/v1/verify", kind, body, &v)
		if v.Result != verdict.NotRead || !v.HasFinding(verdict.IsAReceipt) {
			t.Errorf("the verdict on a receipt as %s = %s %v, want not-read, is-a-receipt", kind, v.Result, v.Reasons)
		}

		var found receipt.Finding
		post("/v1/receipts/check", kind, body, &found)
		if found.Outcome != receipt.Confirmed || len(found.Reasons) != 1 {
			t.Errorf("checking a receipt as %s = %+v, want confirmed, with its reason", kind, found)
		}
	}
}

// A node checks a signed receipt until its national list's nextUpdate, and responds with 503 a
// second later. A newer list may have dropped the signing key as stolen, or suspended the province.
func TestAnOutdatedNationalListConfirmsNoReceipt(t *testing.T) {
	w := apitest.SharedWorld(t)
	now := time.Now()
	server := w.NewServerWith(t, func(c *apitest.Config) { c.Clock = func() time.Time { return now } })
	*server.VerifyHandler.Parts().ReceiptKeys = []*sm2sig.PrivateKey{w.HeadKey()}
	var signed api.SignedVerdict
	apitest.ReadJSON(t, server.Send(apitest.Request{
		Method:      http.MethodPost,
		Path:        "/v1/verify/receipt",
		ContentType: "text/plain",
		Body:        "HT1:",
	}), &signed)
	for secondsLate, want := range []int{http.StatusOK, http.StatusServiceUnavailable} {
		now = w.Registry.View().National.NextUpdate.Std().Add(time.Duration(secondsLate) * time.Second)
		got := server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        "/v1/receipts/check",
			ContentType: "application/json",
			Body:        signed.Envelope,
		})
		if got.Code != want {
			t.Errorf("%d s after nextUpdate: status %d, want %d: %.40s", secondsLate, got.Code, want, got.Body)
		}
	}
}

// A writeHookRecorder calls onWrite where a slow client would block the handler.
type writeHookRecorder struct {
	*httptest.ResponseRecorder
	onWrite func()
}

func (w writeHookRecorder) Write(b []byte) (int, error) {
	w.onWrite()
	return w.ResponseRecorder.Write(b)
}

// The file queue's only slot must be free again by the time that the response is written, so that a
// slow reader cannot hold it. With a cancelled context, Acquire succeeds only if the slot is free.
func TestNoResponseHoldsTheSlotOfAFile(t *testing.T) {
	server := apitest.SharedWorld(t).NewServer(t)
	queue := limit.NewFairQueue(1)
	*server.VerifyHandler.Parts().FileQueue = queue
	cancelledCtx, cancel := context.WithCancel(t.Context())
	cancel()
	frame := jpegWithCodes(t)
	for _, path := range []string{"/v1/receipts/check", "/v1/verify/pages/1", "/v1/verify/frame"} {
		free := false
		response := writeHookRecorder{httptest.NewRecorder(), func() {
			if free = queue.Acquire(cancelledCtx, limit.AddressGroup("192.0.2.2:1")) == nil; free {
				queue.Release()
			}
		}}

		server.ServeHTTP(response, httptest.NewRequest(http.MethodPost, path, strings.NewReader(frame)))
		if !free || response.Code != http.StatusOK {
			t.Errorf("%s: status %d, and free = %v while it is sent, want 200 and true", path, response.Code, free)
		}
	}
}
