package federation

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func encryptedQuery(from, home trust.Province) *query.Message {
	key := trusttest.NewKey()
	q := &query.Query{ID: query.NewID(), Time: 1, From: from, Home: home, Operation: query.OpStatus}
	return trusttest.Must(query.NewCipher(from, key).EncryptQuery(q, &list.List{
		Province:      home,
		EncryptionKey: key.Public(),
	}))
}

func TestQueries(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		w.startAll()
		var calls atomic.Int32
		w.at[sh].node.ServeQueries(func(_ context.Context, m *query.Message) (*query.Message, error) {
			calls.Add(1)
			return m, nil
		})

		w.at[gd].node.ServeQueries(func(context.Context, *query.Message) (*query.Message, error) {
			return nil, trust.Refuse(trust.Expired, "old")
		})

		later(2 * time.Second)
		request := encryptedQuery(zj, sh)
		if _, err := w.at[gd].node.SendQuery(t.Context(), request, 0); err == nil || calls.Load() > 0 {
			t.Error("a third province can deliver the query")
		}

		_, err := w.at[zj].node.SendQuery(t.Context(), encryptedQuery(zj, gd), 0)
		if r, ok := trust.AsRefusal(err); !ok || r.Code != trust.Expired {
			t.Errorf("SendQuery = %v, want the home's refusal", err)
		}

		for turn := range uint32(3100) { // more than the burst of the other protocols
			if _, err := w.at[zj].node.SendQuery(t.Context(), request, turn); err != nil {
				t.Fatalf("query %d: %v", turn, err)
			}
		}

		if _, err := w.at[zj].node.SendUsageRecords(t.Context(), sh, []wire.UsageRecord{sampleUse}); err != nil {
			t.Errorf("another protocol after many queries: %v", err)
		}
	})
}
