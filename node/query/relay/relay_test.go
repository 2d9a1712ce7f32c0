package relay

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	shanghai        trust.Province = "310000"
	hangingProvince trust.Province = "330000"
	guangdong       trust.Province = "440000"
)

// A world is the Network and the Home of three relays. Queries to hangingProvince hang.
type world struct {
	view        *registry.View
	relays      map[trust.Province]*Relay
	homeOutcome query.Outcome
	homeCalls   int
	turns       []uint32
}

func newWorld() *world {
	w := &world{relays: map[trust.Province]*Relay{}}
	keys := trusttest.NewWorld(trusttest.Config{})
	for _, code := range []trust.Province{shanghai, hangingProvince, guangdong} {
		keys.Admit(code)
	}

	view := registry.View{National: keys.NextNational(nil), Provinces: map[trust.Province]*registry.Province{}}
	for code, p := range keys.Provinces {
		l := p.NextList(func(l *list.List) { l.EncryptionKey = p.EncryptionKey().Public() })
		h := p.NextHead(keys.Now(), nil)
		view.Provinces[code] = &registry.Province{
			Code:  code,
			Entry: &p.Entry,
			List:  list.Evaluate(l, &p.Entry, nil).ToIndexed(),
			Head:  h,
			Log:   registry.LogInfo{Root: h.Log.Root},
		}
		w.relays[code] = New(Config{
			LocalProvince: code,
			Cipher:        query.NewCipher(code, p.OperatorKey(), p.EncryptionKey()),
			View:          func() *registry.View { return w.view },
			Network:       w,
			Home:          w,
			Clock:         time.Now,
			Logger:        slog.New(slog.DiscardHandler),
		})
	}

	w.view = registry.NewView(view)
	return w
}

func (w *world) SendQuery(ctx context.Context, m *query.Message, turn uint32) (*query.Message, error) {
	if m.Recipient == hangingProvince {
		<-ctx.Done()
		return nil, ctx.Err()
	}

	w.turns = append(w.turns, turn)
	return w.relays[m.Recipient].Receive(ctx, m)
}

func (w *world) Ask(context.Context, query.Query) query.Answer {
	w.homeCalls++
	return query.Answer{Outcome: cmp.Or(w.homeOutcome, query.Answered)}
}

func newQuery(home trust.Province) query.Query {
	return query.Query{
		ID:        query.NewID(),
		Time:      trust.TimeOf(time.Now()),
		From:      shanghai,
		Home:      home,
		Operation: query.OpStatus,
	}
}

// Shanghai relays a query to its home, Guangdong, after one change to the query or the provinces.
// Without a change, the home is called once and answers.
func TestOutcomes(t *testing.T) {
	var w *world
	var q query.Query
	for name, c := range map[string]struct {
		change        func()
		wantOutcome   query.Outcome
		wantReason    string
		wantHomeCalls int
	}{
		"five minutes old": {change: func() { q.Time -= 300 }, wantOutcome: query.Answered, wantHomeCalls: 1},
		"a second older": {
			change:      func() { q.Time -= 301 },
			wantOutcome: query.TryLater,
			wantReason:  ReasonRefused,
		},
		"from the future": {
			change:      func() { q.Time += 61 },
			wantOutcome: query.TryLater,
			wantReason:  ReasonRefused,
		},
		"replayed": {
			change: func() {
				w.relays[shanghai].Ask(context.Background(), q)
				time.Sleep(5 * time.Minute)
			},
			wantOutcome:   query.TryLater,
			wantReason:    ReasonRefused,
			wantHomeCalls: 1,
		},
		"hanging home": {
			change:      func() { q.Home = hangingProvince },
			wantOutcome: query.TryLater,
			wantReason:  ReasonUnreachable,
		},
		"unknown home": {
			change:      func() { q.Home = "650000" },
			wantOutcome: query.TryLater,
			wantReason:  ReasonTrustListUnusable,
		},
		"suspended home": {
			change:      func() { w.view.Provinces[guangdong].Entry.Status = national.Suspended },
			wantOutcome: query.TryLater,
			wantReason:  ReasonTrustListUnusable,
		},
		"revoked list keys": {
			change:      func() { w.view.Provinces[guangdong].ListKeysRevoked = true },
			wantOutcome: query.TryLater,
			wantReason:  ReasonTrustListUnusable,
		},
		"expired lists": {
			change:      func() { time.Sleep(1000 * 24 * time.Hour) },
			wantOutcome: query.TryLater,
			wantReason:  ReasonTrustListUnusable,
		},
		"home lists no key": {
			change:      func() { w.view.Provinces[guangdong].List.LoadAll().EncryptionKey = nil },
			wantOutcome: query.NotProvided,
			wantReason:  ReasonNoHomeKey,
		},
		"requester is missing its key": {
			change:      func() { w.relays[shanghai].cfg.Cipher = query.NewCipher(shanghai, nil) },
			wantOutcome: query.NotProvided,
			wantReason:  ReasonNoLocalKey,
		},
		"home is missing its key": {
			change:      func() { w.relays[guangdong].cfg.Cipher = query.NewCipher(guangdong, nil) },
			wantOutcome: query.TryLater,
			wantReason:  ReasonRefused,
		},
		"another province": {
			change:      func() { w.relays[guangdong] = w.relays[hangingProvince] },
			wantOutcome: query.TryLater,
			wantReason:  ReasonRefused,
		},
		"malformed query": {
			change:      func() { q.Operation = "" },
			wantOutcome: query.Malformed,
			wantReason:  ReasonMalformed,
		},
		"malformed answer": {
			change:        func() { w.homeOutcome = "yes" },
			wantOutcome:   query.NotProvided,
			wantReason:    ReasonUnusableAnswer,
			wantHomeCalls: 1,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w = newWorld()
			q = newQuery(guangdong)
			c.change()
			a := w.relays[shanghai].Ask(t.Context(), q)
			if a.Outcome != c.wantOutcome {
				t.Errorf("%s: Outcome = %v, want %v", name, a.Outcome, c.wantOutcome)
			}

			if a.Reason != c.wantReason {
				t.Errorf("%s: Reason = %v, want %v", name, a.Reason, c.wantReason)
			}

			if a.ID != q.ID {
				t.Errorf("%s: ID = %v, want %v", name, a.ID, q.ID)
			}

			if w.homeCalls != c.wantHomeCalls {
				t.Errorf("%s: homeCalls = %v, want %v", name, w.homeCalls, c.wantHomeCalls)
			}
		})
	}
}

// Queries to a province that never responds fill all its slots and its queue. One more query to it
// is refused as busy, and a query to Guangdong is answered. Neither has to wait.
func TestHangingHomeDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWorld().relays[shanghai]
		start := time.Now()
		var group sync.WaitGroup
		defer group.Wait()

		for range maxSlotsPerHome + maxSlotWaiters {
			group.Go(func() { c.Ask(t.Context(), newQuery(hangingProvince)) })
			synctest.Wait()
		}

		full := c.Ask(t.Context(), newQuery(hangingProvince))
		other := c.Ask(t.Context(), newQuery(guangdong))
		if full.Reason != ReasonBusy {
			t.Errorf("full.Reason = %v, want %v", full.Reason, ReasonBusy)
		}

		if other.Outcome != query.Answered {
			t.Errorf("other.Outcome = %v, want %v", other.Outcome, query.Answered)
		}

		if got := time.Since(start); got != 0 {
			t.Errorf("time.Since(start) = %v, want 0", got)
		}
	})
}

// Each query is sent with a turn, which selects one of the home's nodes. The turn advances only
// after the answer try-later.
func TestTryLaterSelectsTheNextNode(t *testing.T) {
	w := newWorld()
	for _, w.homeOutcome = range []query.Outcome{query.Answered, query.TryLater, query.Answered} {
		w.relays[shanghai].Ask(t.Context(), newQuery(guangdong))
	}

	if w.turns[1] != w.turns[0] || w.turns[2] != w.turns[0]+1 {
		t.Errorf("turns = %v, want n, n, n+1", w.turns)
	}
}

// The replay cache groups query IDs by minute. A query is accepted for five minutes, so the cache
// needs at most six groups.
func TestOldIDsAreForgotten(t *testing.T) {
	const skewSeconds = 60

	var seen replayCache
	for minute := range trust.Time(20) {
		q := newQuery(guangdong)
		q.Time = 6000 + 60*minute
		if err := seen.checkAndRecord(&q, q.Time, skewSeconds); err != nil || len(seen.seenIDs[shanghai]) > 6 {
			t.Fatalf("checkAndRecord() = %v with %d minutes, want at most 6", err, len(seen.seenIDs[shanghai]))
		}
	}
}
