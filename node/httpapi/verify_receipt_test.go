package httpapi

import (
	"context"
	"net/http"
	"runtime"
	"testing"

	"github.com/hutong-project/hutong/node/access/fairqueue"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

func TestReceiptsQueueWithFiles(t *testing.T) {
	f, queue := open(t).front(t), fairqueue.New(0)
	f.handlers.verify.files = queue
	f.handlers.verify.signer.keys = []*sm2sig.PrivateKey{open(t).HeadKey()}
	from := clientPrefix("192.0.2.1:1") // of httptest.NewRequest
	status := make(chan int, 1)
	go func() {
		status <- f.send(request{method: http.MethodPost, path: "/v1/verify/receipt", kind: "text/plain", body: "HT1:"}).Code
	}()
	for ; queue.Waiting(from) == 0; runtime.Gosched() {
		if len(status) > 0 {
			t.Fatalf("status %d without waiting for a slot", <-status)
		}
	}
	queue.Release()
	<-status
	now, cancel := context.WithCancel(t.Context())
	cancel()
	if queue.Acquire(now, from) != nil || queue.Acquire(now, from) == nil {
		t.Error("want exactly one free slot afterwards")
	}
}
