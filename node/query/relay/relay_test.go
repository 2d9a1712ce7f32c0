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
	sh trust.Province = "310000"
	zj trust.Province = "330000"
	gd trust.Province = "440000"
)

// A world is the Network and the Home of three relays. Queries to zj hang.
type world struct {
	view    *registry.View
	relays  map[trust.Province]*Relay
	outcome query.Outcome
	asked   int
	turns   []uint32
}

func newWorld() *world {
	w := &world{relays: map[trust.Province]*Relay{}}
	keys := trusttest.NewWorld(trusttest.Config{})
	for _, code := range []trust.Province{sh, zj, gd} {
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
	if m.Recipient == zj {
		<-ctx.Done()
		return nil, ctx.Err()
	}

	w.turns = append(w.turns, turn)
	return w.relays[m.Recipient].Receive(ctx, m)
}

func (w *world) Ask(context.Context, query.Query) query.Answer {
	w.asked++
	return query.Answer{Outcome: cmp.Or(w.outcome, query.Answered)}
}

func newQuery(home trust.Province) query.Query {
	return query.Query{
		ID:        query.NewID(),
		Time:      trust.TimeOf(time.Now()),
		From:      sh,
		Home:      home,
		Operation: query.OpStatus,
	}
}

func TestOutcomes(t *testing.T) {
	var w *world
	var q query.Query
	for name, c := range map[string]struct {
		change  func()
		outcome query.Outcome
		reason  string
		asked   int
	}{
		"five minutes old": {func() { q.Time -= 300 }, query.Answered, "", 1},
		"a second older":   {func() { q.Time -= 301 }, query.TryLater, ReasonRefused, 0},
		"from the future":  {func() { q.Time += 61 }, query.TryLater, ReasonRefused, 0},
		"replayed": {func() {
			w.relays[sh].Ask(context.Background(), q)
			time.Sleep(5 * time.Minute)
		}, query.TryLater, ReasonRefused, 1},
		"hanging home": {func() { q.Home = zj }, query.TryLater, ReasonUnreachable, 0},
		"unknown home": {func() { q.Home = "650000" }, query.TryLater, ReasonTrustListUnusable, 0},
		"suspended home": {
			func() { w.view.Provinces[gd].Entry.Status = national.Suspended },
			query.TryLater,
			ReasonTrustListUnusable,
			0,
		},
		"revoked list keys": {
			func() { w.view.Provinces[gd].ListKeysRevoked = true },
			query.TryLater,
			ReasonTrustListUnusable,
			0,
		},
		"expired lists": {func() { time.Sleep(1000 * 24 * time.Hour) }, query.TryLater, ReasonTrustListUnusable, 0},
		"home lists no key": {
			func() { w.view.Provinces[gd].List.LoadAll().EncryptionKey = nil },
			query.NotProvided,
			ReasonNoHomeKey,
			0,
		},
		"requester is missing its key": {
			func() { w.relays[sh].cfg.Cipher = query.NewCipher(sh, nil) },
			query.NotProvided,
			ReasonNoLocalKey,
			0,
		},
		"home is missing its key": {
			func() { w.relays[gd].cfg.Cipher = query.NewCipher(gd, nil) },
			query.TryLater,
			ReasonRefused,
			0,
		},
		"another province": {func() { w.relays[gd] = w.relays[zj] }, query.TryLater, ReasonRefused, 0},
		"malformed query":  {func() { q.Operation = "" }, query.Malformed, ReasonMalformed, 0},
		"malformed answer": {func() { w.outcome = "yes" }, query.NotProvided, ReasonUnusableAnswer, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			w = newWorld()
			q = newQuery(gd)
			c.change()
			a := w.relays[sh].Ask(t.Context(), q)
			if a.Outcome != c.outcome || a.Reason != c.reason || a.ID != q.ID || w.asked != c.asked {
				t.Errorf("%s: %+v after %d calls at home, want %s %s after %d",
					name, a, w.asked, c.outcome, c.reason, c.asked)
			}
		})
	}
}

func TestHangingHomeDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWorld().relays[sh]
		start := time.Now()
		var group sync.WaitGroup
		defer group.Wait()

		for range maxSlotsPerHome + maxSlotWaiters {
			group.Go(func() { c.Ask(t.Context(), newQuery(zj)) })
			synctest.Wait()
		}

		full := c.Ask(t.Context(), newQuery(zj))
		other := c.Ask(t.Context(), newQuery(gd))
		if full.Reason != ReasonBusy || other.Outcome != query.Answered || time.Since(start) != 0 {
			t.Errorf("%+v and %+v after %s of fake time, want busy and answered at once",
				full, other, time.Since(start))
		}
	})
}

func TestTryLaterSelectsTheNextNode(t *testing.T) {
	w := newWorld()
	for _, w.outcome = range []query.Outcome{query.Answered, query.TryLater, query.Answered} {
		w.relays[sh].Ask(t.Context(), newQuery(gd))
	}

	if w.turns[1] != w.turns[0] || w.turns[2] != w.turns[0]+1 {
		t.Errorf("turns = %v, want n, n, n+1", w.turns)
	}
}

func TestOldIDsAreForgotten(t *testing.T) {
	var seen replayCache
	for minute := range trust.Time(20) {
		q := newQuery(gd)
		q.Time = 6000 + 60*minute
		if err := seen.checkAndRecord(&q, q.Time, 60); err != nil || len(seen.seenIDs[sh]) > 6 {
			t.Fatalf("add = %v with %d minutes, want at most 6", err, len(seen.seenIDs[sh]))
		}
	}
}
