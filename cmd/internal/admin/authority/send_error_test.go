package authority_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
)

// A batch with an unknown outcome survives a wrong token or address. A batch whose first attempt
// had them is not resent.
func TestOutboxSurvivesWrongTokenOrAddress(t *testing.T) {
	for _, test := range []struct {
		status int
		code   string
	}{
		{401, "unauthorized"},
		{403, "forbidden"},
		{403, "unknown-key"},
		{403, "unknown-authority"},
		{404, "not-found"},
		{405, "method-not-allowed"},
		{415, "unsupported-media-type"},
		{421, api.CodeNodeOnly},
		{429, "too-many-requests"},
	} {
		a, _ := newAuthority(t)
		responseErr := authority.ToSendError(
			&client.ProblemError{Problem: api.Problem{Status: test.status, Code: test.code}},
		)
		c := &fakeCluster{t: t, sender: a, nextErr: errors.New("connection reset")}
		if _, err := a.Push(revocationOfHandle(1, now), now, c.send); err == nil {
			t.Fatal("Push over a broken connection = nil, want its error")
		}

		c.nextErr = responseErr
		if _, err := a.Push(revocationOfHandle(2, now), now, c.send); !errors.Is(err, responseErr) {
			t.Errorf("Push answered with %s = %v, want that answer", test.code, err)
		}

		result, err := a.Push(revocationOfHandle(3, now), now, c.send)
		if err != nil {
			t.Fatalf("Push after %s: %v", test.code, err)
		}

		if result.ResentBatchNumber != 1 {
			t.Errorf("Push after %s: ResentBatchNumber = %v, want 1", test.code, result.ResentBatchNumber)
		}

		if len(c.accepted) != 2 {
			t.Errorf("Push after %s: len(c.accepted) = %v, want 2", test.code, len(c.accepted))
		}
	}
}

// A batch that is rejected for its content is saved to a file and not resent.
func TestRefusedStatementIsKept(t *testing.T) {
	a, dir := newAuthority(t)
	c := &fakeCluster{t: t, sender: a, nextErr: errors.New("connection reset")}
	if _, err := a.Push(revocationOfHandle(1, now), now, c.send); err == nil {
		t.Fatal("Push over a broken connection = nil, want its error")
	}

	outboxBatch, err := os.ReadFile(filepath.Join(dir, "outbox", "batch.cose"))
	if err != nil {
		t.Fatal(err)
	}

	c.nextErr = authority.ToSendError(&client.ProblemError{Problem: api.Problem{Status: 422, Code: "from-future"}})
	_, err = a.Push(revocationOfHandle(2, now), now, c.send)
	if err == nil || !strings.Contains(err.Error(), "refused-000001.cose") {
		t.Errorf("Push of a batch from the future = %v, want an error that names the file", err)
	}

	kept, err := os.ReadFile(filepath.Join(dir, "outbox", "refused-000001.cose"))
	if err != nil || !bytes.Equal(kept, outboxBatch) {
		t.Errorf("the refused batch: %v, want it as it was", err)
	}

	result, err := a.Push(revocationOfHandle(3, now), now, c.send)
	if err != nil {
		t.Fatalf("Push after the refusal: %v", err)
	}

	if result.ResentBatchNumber != 0 {
		t.Errorf("Push after the refusal: ResentBatchNumber = %v, want 0", result.ResentBatchNumber)
	}

	if len(c.accepted) != 1 {
		t.Errorf("Push after the refusal: len(c.accepted) = %v, want 1", len(c.accepted))
	}
}

// A batch whose first attempt is refused for a wrong token does not stay in the outbox.
func TestNewBatchWithWrongTokenIsNotKept(t *testing.T) {
	a, _ := newAuthority(t)
	c := &fakeCluster{
		t:       t,
		sender:  a,
		nextErr: authority.ToSendError(&client.ProblemError{Problem: api.Problem{Status: 401, Code: "unauthorized"}}),
	}
	if _, err := a.Push(revocationOfHandle(1, now), now, c.send); err == nil {
		t.Fatal("Push with a wrong token = nil, want the refusal")
	}

	result, err := a.Push(revocationOfHandle(1, now), now, c.send)
	if err != nil {
		t.Fatalf("Push with the right token: %v", err)
	}

	if result.ResentBatchNumber != 0 {
		t.Errorf("Push with the right token: ResentBatchNumber = %v, want 0", result.ResentBatchNumber)
	}

	if len(c.accepted) != 1 {
		t.Errorf("Push with the right token: len(c.accepted) = %v, want 1", len(c.accepted))
	}
}
