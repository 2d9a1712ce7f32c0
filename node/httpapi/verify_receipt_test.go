package httpapi

import (
	"net/http"
	"runtime"
	"testing"

	"github.com/hutong-project/hutong/trust/sm2sig"
)

func TestReceiptsQueueWithFiles(t *testing.T) {
	f, queue := open(t).front(t), newFairQueue(0)
	f.handlers.verify.files = queue
	f.handlers.verify.signer.keys = []*sm2sig.PrivateKey{open(t).HeadKey()}
	status := make(chan int, 1)
	go func() {
		status <- f.send(request{method: http.MethodPost, path: "/v1/verify/receipt", kind: "text/plain", body: "HT1:"}).Code
	}()
	for waiting := false; !waiting; runtime.Gosched() {
		if len(status) > 0 {
			t.Fatalf("status %d without waiting for a slot", <-status)
		}
		queue.mu.Lock()
		waiting = len(queue.order) > 0
		queue.mu.Unlock()
	}
	queue.release()
	if <-status; queue.free != 1 {
		t.Errorf("%d slots are free afterwards, want 1", queue.free)
	}
}
