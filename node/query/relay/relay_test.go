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

func TestOutcomes(t *testing.T) {
	var w *world
	var q query.Query
	for name, c := range map[string]struct {
		change    func()
		outcome   query.Outcome
		reason    string
		homeCalls int
	}{
		"five minutes old": {func() { q.Time -= 300 }, query.Answered, "", 1},
		"a second older":   {func() { q.Time -= 301 }, query.TryLater, ReasonRefused, 0},
		"from the future":  {func() { q.Time += 61 }, query.TryLater, ReasonRefused, 0},
		"replayed": {func() {
			w.relays[shanghai].Ask(context.Background(), q)
			time.Sleep(5 * time.Minute)
		}, query.TryLater, ReasonRefused, 1},
		"hanging home": {func() { q.Home = hangingProvince }, query.TryLater, ReasonUnreachable, 0},
		"unknown home": {func() { q.Home = "650000" }, query.TryLater, ReasonTrustListUnusable, 0},
		"suspended home": {
			func() { w.view.Provinces[guangdong].Entry.Status = national.Suspended },
			query.TryLater,
			ReasonTrustListUnusable,
			0,
		},
		"revoked list keys": {
			func() { w.view.Provinces[guangdong].ListKeysRevoked = true },
			query.TryLater,
			ReasonTrustListUnusable,
			0,
		},
		"expired lists": {func() { time.Sleep(1000 * 24 * time.Hour) }, query.TryLater, ReasonTrustListUnusable, 0},
		"home lists no key": {
			func() { w.view.Provinces[guangdong].List.LoadAll().EncryptionKey = nil },
			query.NotProvided,
			ReasonNoHomeKey,
			0,
		},
		"requester is missing its key": {
			func() { w.relays[shanghai].cfg.Cipher = query.NewCipher(shanghai, nil) },
			query.NotProvided,
			ReasonNoLocalKey,
			0,
		},
		"home is missing its key": {
			func() { w.relays[guangdong].cfg.Cipher = query.NewCipher(guangdong, nil) },
			query.TryLater,
			ReasonRefused,
			0,
		},
		"another province": {
			func() { w.relays[guangdong] = w.relays[hangingProvince] },
			query.TryLater,
			ReasonRefused,
			0,
		},
		"malformed query":  {func() { q.Operation = "" }, query.Malformed, ReasonMalformed, 0},
		"malformed answer": {func() { w.homeOutcome = "yes" }, query.NotProvided, ReasonUnusableAnswer, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			w = newWorld()
			q = newQuery(guangdong)
			c.change()
			a := w.relays[shanghai].Ask(t.Context(), q)
			if a.Outcome != c.outcome {
				t.Errorf("%s: Outcome = %v, want %v", name, a.Outcome, c.outcome)
			}

			if a.Reason != c.reason {
				t.Errorf("%s: Reason = %v, want %v", name, a.Reason, c.reason)
			}

			if a.ID != q.ID {
				t.Errorf("%s: ID = %v, want %v", name, a.ID, q.ID)
			}

			if w.homeCalls != c.homeCalls {
				t.Errorf("%s: homeCalls = %v, want %v", name, w.homeCalls, c.homeCalls)
			}
		})
	}
}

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

func TestTryLaterSelectsTheNextNode(t *testing.T) {
	w := newWorld()
	for _, w.homeOutcome = range []query.Outcome{query.Answered, query.TryLater, query.Answered} {
		w.relays[shanghai].Ask(t.Context(), newQuery(guangdong))
	}

	if w.turns[1] != w.turns[0] || w.turns[2] != w.turns[0]+1 {
		t.Errorf("turns = %v, want n, n, n+1", w.turns)
	}
}

func TestOldIDsAreForgotten(t *testing.T) {
	var seen replayCache
	for minute := range trust.Time(20) {
		q := newQuery(guangdong)
		q.Time = 6000 + 60*minute
		if err := seen.checkAndRecord(&q, q.Time, 60); err != nil || len(seen.seenIDs[shanghai]) > 6 {
			t.Fatalf("checkAndRecord() = %v with %d minutes, want at most 6", err, len(seen.seenIDs[shanghai]))
		}
	}
}
