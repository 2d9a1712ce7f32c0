package courier

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const sh, zj, gd trust.Province = "310000", "330000", "440000"

// A world is the Network and the Home of three couriers. Questions to zj hang.
type world struct {
	view     *registry.View
	couriers map[trust.Province]*Courier
	outcome  ask.Outcome
	asked    int
	turns    []uint32
}

func newWorld() *world {
	w, keys := &world{couriers: map[trust.Province]*Courier{}}, trusttest.NewWorld(trusttest.Config{})
	for _, code := range []trust.Province{sh, zj, gd} {
		keys.Admit(code)
	}
	view := registry.View{National: keys.NextNational(nil), Provinces: map[trust.Province]*registry.Province{}}
	for code, p := range keys.Provinces {
		l := p.NextList(func(l *list.List) { l.EncryptionKey = p.EncryptionKey().Public() })
		h := p.NextHead(keys.Now(), nil)
		view.Provinces[code] = &registry.Province{
			Code: code, Entry: &p.Entry, List: list.Evaluate(l, &p.Entry, nil).Indexed(), Head: h, Log: registry.LogInfo{Root: h.Log.Root},
		}
		w.couriers[code] = New(Config{
			Own: code, Cipher: ask.NewCipher(code, p.OperatorKey(), p.EncryptionKey()), View: func() *registry.View { return w.view },
			Network: w, Home: w, Clock: time.Now, Logger: slog.New(slog.DiscardHandler),
		})
	}
	w.view = registry.New(view)
	return w
}

func (w *world) SendQuestion(ctx context.Context, m *ask.Message, turn uint32) (*ask.Message, error) {
	if m.To == zj {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	w.turns = append(w.turns, turn)
	return w.couriers[m.To].Receive(ctx, m)
}

func (w *world) Ask(context.Context, ask.Question) ask.Answer {
	w.asked++
	return ask.Answer{Outcome: cmp.Or(w.outcome, ask.Answered)}
}

func question(home trust.Province) ask.Question {
	return ask.Question{ID: ask.NewID(), Time: trust.TimeOf(time.Now()), From: sh, Home: home, Operation: ask.Status}
}

func TestOutcomes(t *testing.T) {
	var w *world
	var q ask.Question
	for name, c := range map[string]struct {
		change  func()
		outcome ask.Outcome
		reason  string
		asked   int
	}{
		"five minutes old":    {func() { q.Time -= 300 }, ask.Answered, "", 1},
		"a second older":      {func() { q.Time -= 301 }, ask.TryLater, ReasonRefused, 0},
		"from the future":     {func() { q.Time += 61 }, ask.TryLater, ReasonRefused, 0},
		"replayed":            {func() { w.couriers[sh].Ask(context.Background(), q); time.Sleep(5 * time.Minute) }, ask.TryLater, ReasonRefused, 1},
		"hanging home":        {func() { q.Home = zj }, ask.TryLater, ReasonUnreachable, 0},
		"unknown home":        {func() { q.Home = "650000" }, ask.TryLater, ReasonNoList, 0},
		"suspended home":      {func() { w.view.Provinces[gd].Entry.Status = national.Suspended }, ask.TryLater, ReasonNoList, 0},
		"revoked list keys":   {func() { w.view.Provinces[gd].ListKeysRevoked = true }, ask.TryLater, ReasonNoList, 0},
		"expired lists":       {func() { time.Sleep(1000 * 24 * time.Hour) }, ask.TryLater, ReasonNoList, 0},
		"home lists no key":   {func() { w.view.Provinces[gd].List.Evaluated().EncryptionKey = nil }, ask.NotProvided, ReasonNoHomeKey, 0},
		"asker lacks its key": {func() { w.couriers[sh].cfg.Cipher = ask.NewCipher(sh, nil) }, ask.NotProvided, ReasonNoOwnKey, 0},
		"home lacks its key":  {func() { w.couriers[gd].cfg.Cipher = ask.NewCipher(gd, nil) }, ask.TryLater, ReasonRefused, 0},
		"another province":    {func() { w.couriers[gd] = w.couriers[zj] }, ask.TryLater, ReasonRefused, 0},
		"malformed question":  {func() { q.Operation = "" }, ask.Malformed, ReasonMalformed, 0},
		"malformed answer":    {func() { w.outcome = "yes" }, ask.NotProvided, ReasonUnusableAnswer, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, q = newWorld(), question(gd)
			c.change()
			if a := w.couriers[sh].Ask(t.Context(), q); a.Outcome != c.outcome || a.Reason != c.reason || a.ID != q.ID || w.asked != c.asked {
				t.Errorf("%s: %+v after %d calls at home, want %s %s after %d", name, a, w.asked, c.outcome, c.reason, c.asked)
			}
		})
	}
}

func TestHangingHomeDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, start := newWorld().couriers[sh], time.Now()
		var group sync.WaitGroup
		defer group.Wait()
		for range maxOpen + maxWaiting {
			group.Go(func() { c.Ask(t.Context(), question(zj)) })
			synctest.Wait()
		}
		full, other := c.Ask(t.Context(), question(zj)), c.Ask(t.Context(), question(gd))
		if full.Reason != ReasonBusy || other.Outcome != ask.Answered || time.Since(start) != 0 {
			t.Errorf("%+v and %+v after %s of fake time, want busy and answered at once", full, other, time.Since(start))
		}
	})
}

func TestTryLaterSelectsTheNextNode(t *testing.T) {
	w := newWorld()
	for _, w.outcome = range []ask.Outcome{ask.Answered, ask.TryLater, ask.Answered} {
		w.couriers[sh].Ask(t.Context(), question(gd))
	}
	if w.turns[1] != w.turns[0] || w.turns[2] != w.turns[0]+1 {
		t.Errorf("turns = %v, want n, n, n+1", w.turns)
	}
}

func TestOldIDsAreForgotten(t *testing.T) {
	var seen seenIDs
	for minute := range trust.Time(20) {
		q := question(gd)
		q.Time = 6000 + 60*minute
		if err := seen.add(&q, q.Time, 60); err != nil || len(seen.ids[sh]) > 6 {
			t.Fatalf("add = %v with %d minutes, want at most 6", err, len(seen.ids[sh]))
		}
	}
}
