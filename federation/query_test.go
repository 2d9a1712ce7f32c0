package federation

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func newEncryptedQuery(from, home trust.Province) *query.Message {
	key := trusttest.NewKey()
	q := &query.Query{ID: query.NewID(), Time: 1, From: from, Home: home, Operation: query.OpStatus}
	return trusttest.Must(query.NewCipher(from, key).EncryptQuery(q, &list.List{
		Province:      home,
		EncryptionKey: key.Public(),
	}))
}

// Only the requesting province can deliver its query, refusals reach the requester, and queries do
// not use the budget of other protocols.
func TestQueries(t *testing.T) {
	const firstTurn = 0
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.startAll()
		var calls atomic.Int32
		w.at[shanghai].node.ServeQueries(func(_ context.Context, m *query.Message) (*query.Message, error) {
			calls.Add(1)
			return m, nil
		})

		w.at[guangdong].node.ServeQueries(func(context.Context, *query.Message) (*query.Message, error) {
			return nil, trust.Refuse(trust.Expired, "old")
		})

		advanceClock(2 * time.Second)
		request := newEncryptedQuery(zhejiang, shanghai)
		if _, err := w.at[guangdong].node.SendQuery(t.Context(), request, firstTurn); err == nil {
			t.Error("SendQuery() by a third province = nil, want an error")
		}

		if got := calls.Load(); got > 0 {
			t.Errorf("the handler received %d queries from a third province, want none", got)
		}

		_, err := w.at[zhejiang].node.SendQuery(t.Context(), newEncryptedQuery(zhejiang, guangdong), firstTurn)
		if r, ok := trust.AsRefusal(err); !ok || r.Code != trust.Expired {
			t.Errorf("SendQuery = %v, want the home's refusal", err)
		}

		for turn := range uint32(3100) { // more than the burst of the other protocols
			if _, err := w.at[zhejiang].node.SendQuery(t.Context(), request, turn); err != nil {
				t.Fatalf("query %d: %v", turn, err)
			}
		}

		_, err = w.at[zhejiang].node.SendUsageRecords(t.Context(), shanghai, []wire.UsageRecord{sampleRecord})
		if err != nil {
			t.Errorf("another protocol after many queries: %v", err)
		}
	})
}
