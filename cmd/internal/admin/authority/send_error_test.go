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
func TestWrongSender(t *testing.T) {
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
		a, _ := create(t)
		answer := authority.ToSendError(
			&client.ProblemError{Problem: api.Problem{Status: test.status, Code: test.code}},
		)
		c := &cluster{t: t, a: a, fault: errors.New("connection reset")}
		if _, err := a.Push(revocation(1, now), now, c.send); err == nil {
			t.Fatal("Push over a broken connection = nil, want its error")
		}

		c.fault = answer
		if _, err := a.Push(revocation(2, now), now, c.send); !errors.Is(err, answer) {
			t.Errorf("Push answered with %s = %v, want that answer", test.code, err)
		}

		if done, err := a.Push(
			revocation(3, now),
			now,
			c.send,
		); err != nil || done.ResentBatchNumber != 1 ||
			len(c.taken) != 2 {
			t.Errorf("Push after %s = %+v, %v with %d taken, want batch 1 sent again, then 2",
				test.code, done, err, len(c.taken))
		}
	}
}

// A batch that is rejected for its content is saved to a file and not resent.
func TestRefusedStatementIsKept(t *testing.T) {
	a, dir := create(t)
	c := &cluster{t: t, a: a, fault: errors.New("connection reset")}
	if _, err := a.Push(revocation(1, now), now, c.send); err == nil {
		t.Fatal("Push over a broken connection = nil, want its error")
	}

	lies, err := os.ReadFile(filepath.Join(dir, "outbox", "batch.cose"))
	if err != nil {
		t.Fatal(err)
	}

	c.fault = authority.ToSendError(&client.ProblemError{Problem: api.Problem{Status: 422, Code: "from-future"}})
	_, err = a.Push(revocation(2, now), now, c.send)
	if err == nil || !strings.Contains(err.Error(), "refused-000001.cose") {
		t.Errorf("Push of a batch from the future = %v, want an error that names the file", err)
	}

	kept, err := os.ReadFile(filepath.Join(dir, "outbox", "refused-000001.cose"))
	if err != nil || !bytes.Equal(kept, lies) {
		t.Errorf("the refused batch: %v, want it as it was", err)
	}

	if done, err := a.Push(
		revocation(3, now),
		now,
		c.send,
	); err != nil || done.ResentBatchNumber != 0 ||
		len(c.taken) != 1 {
		t.Errorf("Push afterwards = %+v, %v with %d taken, want it alone", done, err, len(c.taken))
	}
}

func TestWrongSenderOfSomethingNew(t *testing.T) {
	a, _ := create(t)
	c := &cluster{
		t:     t,
		a:     a,
		fault: authority.ToSendError(&client.ProblemError{Problem: api.Problem{Status: 401, Code: "unauthorized"}}),
	}
	if _, err := a.Push(revocation(1, now), now, c.send); err == nil {
		t.Fatal("Push with a wrong token = nil, want the refusal")
	}

	if done, err := a.Push(
		revocation(1, now),
		now,
		c.send,
	); err != nil || done.ResentBatchNumber != 0 ||
		len(c.taken) != 1 {
		t.Errorf("Push with the right token = %+v, %v with %d taken, want it sent once", done, err, len(c.taken))
	}
}
