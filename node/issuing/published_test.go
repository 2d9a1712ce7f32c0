package issuing_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/apitest"
)

// waiterFunc adapts a function to PublicationWaiter.
type waiterFunc func(context.Context, consensus.Receipt) error

func (c waiterFunc) AwaitPublished(ctx context.Context, r consensus.Receipt) error {
	return c(ctx, r)
}

// TestWaitPublished checks that the wait ends with the receipt after a confirmation, and otherwise
// times out with a problem that includes the receipt. Either way the batch is logged once.
func TestWaitPublished(t *testing.T) {
	w := apitest.SharedWorld(t)
	var awaited consensus.Receipt
	confirmed := w.NewServerWith(t, func(c *apitest.Config) {
		c.IssuingConfig.PublicationWaiter = waiterFunc(func(_ context.Context, r consensus.Receipt) error {
			awaited = r
			return nil
		})
	})

	_, handle := apitest.Issue(t, w.SigningIssuer)
	var numberErr *consensus.BatchNumberError // tests share the authority
	probe := w.SigningIssuer.SignBatch(farAheadNumber, apitest.RevocationEvents(handle)...)
	_, err := w.Registry.AppendBatch(t.Context(), probe)
	if !errors.As(err, &numberErr) {
		t.Fatalf("AppendBatch(far ahead) = %v, want the number expected", err)
	}

	signed := w.SigningIssuer.SignBatch(numberErr.Expected, apitest.RevocationEvents(handle)...)
	push := apitest.Request{
		Method:      http.MethodPost,
		Path:        "/v1/status-batches?wait=published",
		ContentType: api.BatchMediaType,
		Token:       w.SigningIssuerToken,
		Body:        string(signed),
	}
	var first api.Receipt
	apitest.ReadJSON(t, confirmed.Send(push), &first)
	if awaited.Position != first.Position || awaited.Digest != first.Digest {
		t.Errorf("AwaitPublished was asked about %+v, want the receipt %+v", awaited, first)
	}

	neverConfirmed := w.NewServerWith(t, func(c *apitest.Config) {
		c.IssuingConfig.PublicationWaiter = waiterFunc(func(ctx context.Context, _ consensus.Receipt) error {
			<-ctx.Done()
			return ctx.Err()
		})
	})

	neverConfirmed.IssuingHandler.SetPublishTimeout(10 * time.Millisecond)
	withoutWaiter := w.NewServer(t)
	for _, f := range []*apitest.TestServer{neverConfirmed, withoutWaiter} {
		p := apitest.AssertProblem(t, f.Send(push).Result(), http.StatusGatewayTimeout, "not-published")
		if p.Receipt == nil {
			t.Fatal("the problem: Receipt is nil")
		}

		if p.Receipt.Position != first.Position {
			t.Errorf("the problem: Receipt.Position = %v, want %v", p.Receipt.Position, first.Position)
		}

		if p.Receipt.Digest != first.Digest {
			t.Errorf("the problem: Receipt.Digest = %v, want %v", p.Receipt.Digest, first.Digest)
		}
	}

	before := w.RegistryState()
	for _, query := range []string{
		"?wait=durable",
		"?wait=published&wait=published",
		"?wait",
		"?wait=published&x=1",
		"?x=1",
	} {
		bad := push
		bad.Path = "/v1/status-batches" + query
		apitest.AssertProblem(t, confirmed.Send(bad).Result(), http.StatusBadRequest, "malformed")
	}

	if got := w.RegistryState(); got != before {
		t.Errorf("after refused requests the registry holds %+v, want %+v", got, before)
	}
}
