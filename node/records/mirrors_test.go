package records

import (
	"context"
	"crypto/rand"
	"errors"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// twoProvinces is a registry that lists sh and zj.
type twoProvinces struct{}

var listOfTwo = func() *national.Document {
	w := trusttest.NewWorld(trusttest.Config{})
	w.Admit(sh)
	w.Admit(zj)
	return w.NextNational(func(*national.List) {})
}()

func (twoProvinces) View() *registry.View { return &registry.View{National: listOfTwo} }

func listed(c *Config) { c.Registry = twoProvinces{} }

// lossyLink delivers a mirror's records to a node, and loses the first answers.
type lossyLink struct {
	node *testManager
	lose int
}

func (l *lossyLink) SendUsageRecords(_ context.Context, _ trust.Province, uses []wire.UsageRecord) (int, error) {
	kept, err := l.node.ReceiveFromMirror("hangzhou", uses)
	l.lose--
	if l.lose >= 0 {
		return 0, errors.New("the answer is lost")
	}

	return kept, err
}

func TestMirrorRecordReachesHolderOnce(t *testing.T) {
	bubble(t, func(t *testing.T) {
		subject := trust.Subject{1}
		home := open(t, sh, listed)
		node := open(t, zj, listed)
		mirror := open(t, "", listed)
		node.run(&provinces{at: map[trust.Province]*testManager{sh: home}})
		mirror.run(&lossyLink{node, 100})
		mirror.RecordVerdict(judged(sh, subject, verdict.Invalid), welfare)
		later(35 * time.Second)
		if seconds, lost := mirror.Backlog(); seconds != 35 || lost != 0 {
			t.Errorf("Backlog() = %d s, %d lost, want 35, 0", seconds, lost)
		}

		mirror.close()
		restarted := open(t, "", func(c *Config) { c.FS = mirror.cfg.FS })
		restarted.run(&lossyLink{node, 0})
		later(time.Minute)

		if got := restarted.counted("hutong_use_records_total", eventDelivered); got != 1 {
			t.Errorf("the restarted mirror handed over %v records, want 1", got)
		}

		held := home.ask(sh, subject, 10)
		if len(held) != 1 {
			t.Fatalf("the holder's province has %+v, want one record", held)
		}

		u := recordToAPI(&held[0])
		if u.Province != zj || u.Mirror != "hangzhou" || len(u.Reasons) != 1 || u.Result != verdict.Invalid {
			t.Errorf("the holder sees %+v, want an invalid verdict of zj's mirror hangzhou with one reason", u)
		}
	})
}

func TestMirrorForgesNothing(t *testing.T) {
	now := trust.TimeOf(time.Now())
	node := open(t, sh, listed)
	for name, change := range map[string]func(*wire.UsageRecord){
		"a query": func(u *wire.UsageRecord) {
			u.Reasons = []string{"query", "1", "copy", "answered", "law"}
		},
		"an office":           func(u *wire.UsageRecord) { u.Requester = welfare },
		"a matter":            func(u *wire.UsageRecord) { u.Matter = "x" },
		"a purpose":           func(u *wire.UsageRecord) { u.Purpose = "x" },
		"an unknown province": func(u *wire.UsageRecord) { u.HomeProvince = gd },
	} {
		u := told(sh, trust.Subject{1}, 1, now)
		change(&u)
		if kept, err := node.ReceiveFromMirror("pudong", []wire.UsageRecord{u}); kept != 0 || err != nil {
			t.Errorf("%s: ReceiveFromMirror = %d, %v, want 0, nil", name, kept, err)
		}
	}

	genuine := told(sh, trust.Subject{2}, 1, now)
	forged := genuine
	forged.VerifierProvince = zj
	forged.Reasons = []string{mirrorReasonMarker, "hangzhou"}
	_, err := node.Receive(t.Context(), []wire.UsageRecord{genuine})
	if _, err2 := node.ReceiveFromMirror("pudong", []wire.UsageRecord{forged}); err != nil || err2 != nil {
		t.Fatal(err, err2)
	}

	seen := map[string]trust.Province{}
	for _, u := range node.ask(sh, genuine.Subject, 10) {
		seen[recordToAPI(&u).Mirror] = u.VerifierProvince
	}

	if len(seen) != 2 || seen[""] != sh || seen["pudong"] != sh {
		t.Errorf("verifiers by mirror = %v, want sh's own record and one of its mirror pudong", seen)
	}
}

func TestMirrorFloodHarmsOnlyItself(t *testing.T) {
	now := trust.TimeOf(time.Now())
	subject := trust.Subject{1}
	node := open(t, sh, func(c *Config) {
		listed(c)
		c.MaxBytes = 64 << 10
	})

	flood := make([]wire.UsageRecord, wire.MaxUsageRecords*4)
	for i := range flood {
		flood[i] = told(sh, trust.Subject{}, 0, now)
		_, _ = rand.Read(flood[i].Subject[:])
		_, _ = rand.Read(flood[i].ID[:])
	}

	if _, err := node.ReceiveFromMirror("stolen", flood); err != nil {
		t.Fatal(err)
	}

	if _, err := node.ReceiveFromMirror("stolen", flood[:1]); !errors.Is(err, wire.ErrBusy) {
		t.Errorf("beyond its quota: ReceiveFromMirror = %v, want ErrBusy", err)
	}

	_, err := node.ReceiveFromMirror("pudong", []wire.UsageRecord{told(sh, subject, 1, now-aDay)})
	_, err2 := node.Receive(t.Context(), []wire.UsageRecord{told(sh, subject, 2, now-aDay)})
	if err := errors.Join(err, err2, node.Cleanup(t.Context())); err != nil {
		t.Fatal(err)
	}

	others := node.ask(sh, subject, 10)
	own := node.ask(sh, flood[0].Subject, 10)
	if len(others) != 2 || len(own) != 0 {
		t.Errorf("after the cleanup: %d older records of others and %d of the flood, want 2 and 0",
			len(others), len(own))
	}
}
