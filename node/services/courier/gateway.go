package courier

import (
	"context"
	"io"
	"net/http"

	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// Gateway returns the handler to which a host posts the sealed questions of its guest.
func (c *Courier) Gateway() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var m *ask.Message
		raw, err := io.ReadAll(http.MaxBytesReader(w, r.Body, ask.MaxQuestionBytes))
		if err == nil {
			m, err = ask.ReadMessage(raw)
		}
		if err == nil {
			m, err = c.Receive(r.Context(), m)
		}
		if err != nil {
			w.WriteHeader(http.StatusUnprocessableEntity)
			return
		}
		w.Header().Set("Content-Type", "application/octet-stream")
		_, _ = w.Write(m.Raw) // the asker notices a lost answer
	})
}

// A Platform is the URL of a Home that receives a question as JSON and responds with the answer as JSON.
type Platform string

// Ask implements Home.
func (p Platform) Ask(ctx context.Context, q ask.Question) (a ask.Answer) {
	body, err := strictjson.Marshal(q)
	if err == nil {
		body, err = post(ctx, direct, string(p), "application/json", body)
	}
	if err != nil {
		return ask.Answer{ID: q.ID, Outcome: ask.TryLater, Reason: ReasonUnreachable}
	}
	if strictjson.Unmarshal(body, &a) != nil || a.ID != q.ID {
		return ask.Answer{ID: q.ID, Outcome: ask.NotProvided, Reason: ReasonUnusableAnswer}
	}
	return a
}
