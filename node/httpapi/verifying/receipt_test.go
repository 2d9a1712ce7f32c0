package verifying_test

import (
	"context"
	"net/http"
	"runtime"
	"testing"

	"github.com/hutong-project/hutong/node/access/limit"
	"github.com/hutong-project/hutong/node/httpapi/apitest"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

func TestReceiptsQueueWithFiles(t *testing.T) {
	f, queue := apitest.Open(t).Front(t), limit.NewQueue(0)
	*f.Verifying.Parts().Files = queue
	*f.Verifying.Parts().Keys = []*sm2sig.PrivateKey{apitest.Open(t).HeadKey()}
	from := limit.Address("192.0.2.1:1") // of httptest.NewRequest
	status := make(chan int, 1)
	go func() {
		status <- f.Send(apitest.Request{Method: http.MethodPost, Path: "/v1/verify/receipt", Kind: "text/plain", Body: "HT1:"}).Code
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
