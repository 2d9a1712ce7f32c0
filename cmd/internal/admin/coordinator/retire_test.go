package coordinator_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A published head key that a province drops in the normal way stays listed as retired for a week.
// An unpublished or compromised key does not.
func TestRetiredHeadKeys(t *testing.T) {
	c, _ := newCoordinator(t)
	dir, _ := newProvinceDir(t, "310000")
	p := trusttest.Must(province.Load(dir))
	requestKeyChange := func(k province.KeyChange) []byte {
		k.Role = national.RoleHead
		return trusttest.Must(os.ReadFile(trusttest.Must(p.ChangeKeys(k, protector)).RequestFile))
	}

	publish := func(at trust.Time) []national.RetiredKey {
		t.Helper()
		signWithKeys(t, c, twoOfThreeKeys, at)
		if err := c.MarkPublished(); err != nil || c.HasDraftChanges() {
			t.Fatalf("MarkPublished() = %v, HasDraftChanges() = %t, want nil and false", err, c.HasDraftChanges())
		}

		return c.LastPublished().Provinces[0].RetiredHeadKeys
	}

	both := requestKeyChange(province.KeyChange{AddKey: true})
	old := admit(t, c, both).Entry.HeadKeys[0].Key
	onlyNew := requestKeyChange(province.KeyChange{DropKeyPrefix: old.ID().String()})
	assertRetiresNoKey := func(what string, terms coordinator.AdmissionTerms) {
		t.Helper()
		a := trusttest.Must(c.Admit(onlyNew, terms, protector, now))
		if a.Entry.RetiredHeadKeys != nil || len(a.RetiredKeyIDs) > 0 {
			t.Errorf("%s: Admit() retires %v, want none", what, a.Entry.RetiredHeadKeys)
		}

		admit(t, c, both)
	}

	assertRetiresNoKey("a key that was never published", coordinator.AdmissionTerms{})
	publish(now)
	assertRetiresNoKey("replacing", coordinator.AdmissionTerms{ReplaceAllKeys: true})
	assertRetiresNoKey("stolen", coordinator.AdmissionTerms{StolenKeyPrefixes: []string{old.ID().Short()}})
	admit(t, c, onlyNew)
	assertRetiresNoKey("replacing, after an admission without it", coordinator.AdmissionTerms{ReplaceAllKeys: true})
	admit(t, c, onlyNew)
	if a := admit(t, c, onlyNew); len(a.RetiredKeyIDs) != 1 {
		t.Errorf("a repeated Admit() names %v as retired, want the old key", a.RetiredKeyIDs)
	}

	if a := admit(t, c, both); a.Entry.RetiredHeadKeys != nil {
		t.Errorf("Admit() keeps %v retired, which the request lists again", a.Entry.RetiredHeadKeys)
	}

	// The time depends on the issue of the first list that retires the key, not on the admission or
	// on later lists.
	admit(t, c, onlyNew)
	const week = 7 * 24 * time.Hour
	issued := now.Add(2 * week)
	for _, at := range []trust.Time{issued, issued.Add(week)} {
		got := publish(at)
		if len(got) != 1 {
			t.Fatalf("list of %s: retired keys = %v, want one", at, got)
		}

		if !got[0].Key.Equal(old) {
			t.Fatalf("list of %s: retired key = %v, want %v", at, got[0].Key.ID(), old.ID())
		}

		if got[0].Until != issued.Add(week) {
			t.Fatalf("list of %s: got[0].Until = %v, want %v", at, got[0].Until, issued.Add(week))
		}
	}

	// The attacker with the present keys may have the earlier ones too, so the coordinator is told of those.
	if a := admit(t, c, onlyNew); len(a.RetiredKeyIDs) > 0 {
		t.Errorf("a routine Admit() names %v as retired, want none", a.RetiredKeyIDs)
	}

	a := trusttest.Must(c.Admit(onlyNew, coordinator.AdmissionTerms{ReplaceAllKeys: true}, protector, issued.Add(week)))
	if len(a.RetiredKeyIDs) != 1 {
		t.Errorf("Admit() after a theft names %v as retired, want the old key", a.RetiredKeyIDs)
	}

	// A compromise drops the key, and is still an emergency. The keys that it replaces are not retired.
	last := c.LastPublished()
	at := issued.Add(week)
	h := head.Head{
		Version:      1,
		Province:     "310000",
		Epoch:        1,
		Sequence:     1,
		Issued:       at,
		TrustList:    head.ListRef{Number: 1, Digest: trust.Digest{1}},
		Log:          national.LogState{Root: statuslog.EmptyRoot()},
		NationalList: head.NationalRef{Sequence: last.Sequence, Digest: last.Digest},
	}
	key := trusttest.Must(keyfile.LoadSM2(filepath.Join(dir, "keys/head-2.pem"), protector))
	emergency := coordinator.EmergencySuspension{
		Province: "310000",
		Reason:   "theft",
		LastHead: trusttest.Must(head.Read(trusttest.Must(h.Sign(key)))),
	}
	d := trusttest.Must(emergency.NextList(last, at, signing.DefaultLifetimeDays))
	got := d.Provinces[0].RetiredHeadKeys
	if got != nil {
		t.Errorf("the emergency list retires %v, want no key", got)
	}

	if !emergency.Matches(&draft.Draft{Document: d, Predecessor: last}) {
		t.Error("Matches(the emergency list) = false, want true")
	}

	raw := d.Raw
	for i := range 2 {
		raw = trusttest.Must(signing.AddSignature(raw, trusttest.Must(keyfile.LoadSM2(c.KeyFile(i), protector))))
	}

	if dropped, err := c.AdoptList(trusttest.Must(national.Read(raw))); err != nil || len(dropped) > 0 {
		t.Fatalf("AdoptList() = %v, %v, want no dropped change", dropped, err)
	}

	withThirdKey := requestKeyChange(province.KeyChange{AddKey: true})
	trusttest.Must(c.Admit(withThirdKey, coordinator.AdmissionTerms{}, protector, at))
	a = trusttest.Must(c.Admit(
		requestKeyChange(province.KeyChange{DropKeyPrefix: key.Public().ID().String()}),
		coordinator.AdmissionTerms{},
		protector,
		at,
	))
	if a.Entry.RetiredHeadKeys != nil {
		t.Errorf("Admit() after a compromise retires %v, want none", a.Entry.RetiredHeadKeys)
	}
}
