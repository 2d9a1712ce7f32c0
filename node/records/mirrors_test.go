package records

import (
	"context"
	"crypto/rand"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// twoProvinceRegistry is a registry that lists shanghai and zhejiang.
type twoProvinceRegistry struct{}

var listOfTwo = func() *national.Document {
	w := trusttest.NewWorld(trusttest.Config{})
	w.Admit(shanghai)
	w.Admit(zhejiang)
	return w.NextNational(func(*national.List) {})
}()

func (twoProvinceRegistry) View() *registry.View { return &registry.View{National: listOfTwo} }

func withTwoProvinces(c *Config) { c.Registry = twoProvinceRegistry{} }

// lossyLink delivers a mirror's records to a node, and loses the first answers.
type lossyLink struct {
	node            *testManager
	responsesToLose int
}

func (l *lossyLink) SendUsageRecords(_ context.Context, _ trust.Province, uses []wire.UsageRecord) (int, error) {
	kept, err := l.node.ReceiveFromMirror("hangzhou", uses)
	l.responsesToLose--
	if l.responsesToLose >= 0 {
		return 0, errors.New("the answer is lost")
	}

	return kept, err
}

// The mirror hangzhou sends a record to its node in Zhejiang repeatedly, because the
// acknowledgements are lost until it restarts. The credential's home, Shanghai, stores the record
// once.
func TestMirrorRecordReachesHolderOnce(t *testing.T) {
	const noProvince = "" // a mirror is not the home of any credential

	synctest.Test(t, func(t *testing.T) {
		subject := trust.Subject{1}
		home := openManager(t, shanghai, withTwoProvinces)
		node := openManager(t, zhejiang, withTwoProvinces)
		mirror := openManager(t, noProvince, withTwoProvinces)
		node.startWithDeliverer(&fakeNetwork{managers: map[trust.Province]*testManager{shanghai: home}})
		mirror.startWithDeliverer(&lossyLink{node: node, responsesToLose: 100})
		mirror.RecordVerdict(newVerdictOnLicenceOf(shanghai, subject, verdict.Invalid), welfareOffice)
		advanceClock(35 * time.Second)
		if seconds, lost := mirror.Backlog(); seconds != 35 || lost != 0 {
			t.Errorf("Backlog() = %d s, %d lost, want 35, 0", seconds, lost)
		}

		mirror.close()
		restarted := openManager(t, noProvince, func(c *Config) { c.FS = mirror.cfg.FS })
		restarted.startWithDeliverer(&lossyLink{node: node, responsesToLose: 0})
		advanceClock(time.Minute)

		if got := restarted.metricValue("hutong_use_records_total", eventDelivered); got != 1 {
			t.Errorf("the restarted mirror handed over %v records, want 1", got)
		}

		stored := home.localRecordsUpTo(shanghai, subject, 10)
		if len(stored) != 1 {
			t.Fatalf("the holder's province has %+v, want one record", stored)
		}

		u := recordToAPI(&stored[0])
		if u.Province != zhejiang {
			t.Errorf("Province = %v, want %v", u.Province, zhejiang)
		}

		if u.Mirror != "hangzhou" {
			t.Errorf("Mirror = %q, want hangzhou", u.Mirror)
		}

		if len(u.Reasons) != 1 {
			t.Errorf("len(Reasons) = %d, want 1", len(u.Reasons))
		}

		if u.Result != verdict.Invalid {
			t.Errorf("Result = %v, want %v", u.Result, verdict.Invalid)
		}
	})
}

// A node drops records with details that a mirror cannot know, and a mirror can neither overwrite a
// record nor pose as a different sender.
func TestMirrorForgesNothing(t *testing.T) {
	now := trust.TimeOf(time.Now())
	node := openManager(t, shanghai, withTwoProvinces)
	for name, change := range map[string]func(*wire.UsageRecord){
		"a query": func(u *wire.UsageRecord) {
			u.Reasons = []string{"query", "1", "copy", "answered", "law"}
		},
		"an office":           func(u *wire.UsageRecord) { u.Requester = welfareOffice },
		"a matter":            func(u *wire.UsageRecord) { u.Matter = "x" },
		"a purpose":           func(u *wire.UsageRecord) { u.Purpose = "x" },
		"an unknown province": func(u *wire.UsageRecord) { u.HomeProvince = guangdong },
	} {
		u := newRecordFrom(shanghai, trust.Subject{1}, recordID(1), now)
		change(&u)
		if kept, err := node.ReceiveFromMirror("pudong", []wire.UsageRecord{u}); kept != 0 || err != nil {
			t.Errorf("%s: ReceiveFromMirror = %d, %v, want 0, nil", name, kept, err)
		}
	}

	genuine := newRecordFrom(shanghai, trust.Subject{2}, recordID(1), now)
	forged := genuine
	forged.VerifierProvince = zhejiang
	forged.Reasons = []string{mirrorReasonMarker, "hangzhou"}
	_, err := node.Receive(t.Context(), []wire.UsageRecord{genuine})
	if _, err2 := node.ReceiveFromMirror("pudong", []wire.UsageRecord{forged}); err != nil || err2 != nil {
		t.Fatal(err, err2)
	}

	seen := map[string]trust.Province{}
	for _, u := range node.localRecordsUpTo(shanghai, genuine.Subject, 10) {
		seen[recordToAPI(&u).Mirror] = u.VerifierProvince
	}

	if len(seen) != 2 {
		t.Fatalf("verifiers by mirror = %v, want two", seen)
	}

	if seen[""] != shanghai {
		t.Errorf("the genuine record's verifier = %s, want %s", seen[""], shanghai)
	}

	if seen["pudong"] != shanghai {
		t.Errorf("the mirror's verifier = %s, want %s", seen["pudong"], shanghai)
	}
}

// The mirror "stolen" floods a small store with usage records, and is then refused as busy. Other
// senders are still accepted. The cleanup deletes the flood and keeps their records, although those
// are older.
func TestMirrorFloodHarmsOnlyItself(t *testing.T) {
	now := trust.TimeOf(time.Now())
	subject := trust.Subject{1}
	node := openManager(t, shanghai, func(c *Config) {
		withTwoProvinces(c)
		c.MaxBytes = 64 << 10
	})

	flood := make([]wire.UsageRecord, wire.MaxUsageRecords*4)
	for i := range flood {
		flood[i] = newRecordFrom(shanghai, trust.Subject{}, recordID(0), now)
		_, _ = rand.Read(flood[i].Subject[:])
		_, _ = rand.Read(flood[i].ID[:])
	}

	if _, err := node.ReceiveFromMirror("stolen", flood); err != nil {
		t.Fatal(err)
	}

	if _, err := node.ReceiveFromMirror("stolen", flood[:1]); !errors.Is(err, wire.ErrBusy) {
		t.Errorf("beyond its quota: ReceiveFromMirror = %v, want ErrBusy", err)
	}

	_, err := node.ReceiveFromMirror("pudong", []wire.UsageRecord{
		newRecordFrom(shanghai, subject, recordID(1), now-oneDay),
	})
	_, err2 := node.Receive(t.Context(), []wire.UsageRecord{newRecordFrom(shanghai, subject, recordID(2), now-oneDay)})
	if err := errors.Join(err, err2, node.Cleanup(t.Context())); err != nil {
		t.Fatal(err)
	}

	others := node.localRecordsUpTo(shanghai, subject, 10)
	flooded := node.localRecordsUpTo(shanghai, flood[0].Subject, 10)
	if len(others) != 2 || len(flooded) != 0 {
		t.Errorf("after the cleanup: %d older records of others and %d of the flood, want 2 and 0",
			len(others), len(flooded))
	}
}
