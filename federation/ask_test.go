package federation

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func encryptedQuestion(from, home trust.Province) *ask.Message {
	key := trusttest.NewKey()
	q := &ask.Question{ID: ask.NewID(), Time: 1, From: from, Home: home, Operation: ask.Status}
	return trusttest.Must(ask.NewCipher(from, key).EncryptQuestion(q, &list.List{Province: home, EncryptionKey: key.Public()}))
}

func TestQuestions(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		w.startAll()
		var calls atomic.Int32
		w.at[sh].node.ServeQuestions(func(_ context.Context, m *ask.Message) (*ask.Message, error) { calls.Add(1); return m, nil })
		w.at[gd].node.ServeQuestions(func(context.Context, *ask.Message) (*ask.Message, error) {
			return nil, trust.Refuse(trust.Expired, "old")
		})
		later(2 * time.Second)
		question := encryptedQuestion(zj, sh)
		if _, err := w.at[gd].node.SendQuestion(t.Context(), question, 0); err == nil || calls.Load() > 0 {
			t.Error("a third province can deliver the question")
		}
		_, err := w.at[zj].node.SendQuestion(t.Context(), encryptedQuestion(zj, gd), 0)
		if r, ok := trust.AsRefusal(err); !ok || r.Code != trust.Expired {
			t.Errorf("SendQuestion = %v, want the home's refusal", err)
		}
		for turn := range uint32(3100) { // more than the burst of the other protocols
			if _, err := w.at[zj].node.SendQuestion(t.Context(), question, turn); err != nil {
				t.Fatalf("question %d: %v", turn, err)
			}
		}
		if _, err := w.at[zj].node.SendUses(t.Context(), sh, []wire.Use{sampleUse}); err != nil {
			t.Errorf("another protocol after many questions: %v", err)
		}
	})
}
