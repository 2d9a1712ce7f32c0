package coordinator_test

import (
	"reflect"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// An emergency was published without the directory, which has a pending list with a change of the
// same province, and two other changes.
func TestFollowKeepsOtherChanges(t *testing.T) {
	c, dir := create(t)
	shanghai := request(t, "310000")
	admit(t, c, shanghai)
	for i := range 2 {
		trusttest.Must(c.Sign(c.KeyFile(i), protector, now, signing.DefaultLifetimeDays))
	}

	if err := c.MarkPublished(); err != nil || c.HasDraftChanges() {
		t.Fatalf("Published() = %v, Changed() = %v, want nil and false", err, c.HasDraftChanges())
	}

	admit(t, c, shanghai, "only-this")
	admit(t, c, request(t, "330000"))
	if err := c.SetPolicy(c.Draft.Policy.Clocks, 7, now); err != nil {
		t.Fatal(err)
	}

	trusttest.Must(c.FreezeNextList(now, signing.DefaultLifetimeDays))

	d := trusttest.Must(coordinator.EmergencySuspension{
		Province: "310000",
		Reason:   "theft",
	}.NextList(c.LastPublished(), now+1, signing.DefaultLifetimeDays))
	for i := range 2 {
		if _, err := c.AdoptList(d); err == nil {
			t.Fatalf("Follow() accepts a list with %d signatures", i)
		}

		d = trusttest.Must(
			national.Read(
				trusttest.Must(signing.AddSignature(d.Raw, trusttest.Must(keyfile.LoadSM2(c.KeyFile(i), protector)))),
			),
		)
	}

	if dropped, err := c.AdoptList(d); err != nil || len(dropped) != 1 {
		t.Fatalf("Follow() = %v, %v, want one dropped change", dropped, err)
	}

	next := trusttest.Must(trusttest.Must(coordinator.Load(dir)).NextList(now+2, signing.DefaultLifetimeDays))
	p := next.Provinces[0]
	if next.Previous != d.Digest ||
		p.Status != national.Suspended ||
		p.Types[0] != "*" ||
		len(next.Provinces) != 2 ||
		next.Policy.Skew != 7 {
		t.Errorf("the next list changes %v, want the admission and the policy, after the emergency",
			national.Diff(&d.List, &next.List))
	}

	again, err := (coordinator.EmergencySuspension{Province: "310000", Reason: "again"}).NextList(d, now+2, 1)
	if again != nil || err != nil {
		t.Errorf("After() = a list or %v, want neither for a suspended province", err)
	}
}

// A later release published a list with extensions. Every list that this one builds after it keeps
// them.
func TestExtensionsAreKept(t *testing.T) {
	c, dir := create(t)
	admit(t, c, request(t, "310000"))
	l := trusttest.Must(c.NextList(now, signing.DefaultLifetimeDays)).List
	l.Extensions = trust.Extensions{"x": {1}}
	key := func(i int) *sm2sig.PrivateKey { return trusttest.Must(keyfile.LoadSM2(c.KeyFile(i), protector)) }
	trusttest.Must(c.AdoptList(trusttest.Must(national.Read(trusttest.Must(l.Sign(key(0), key(1)))))))
	c = trusttest.Must(coordinator.Load(dir))
	built := map[string]*national.Document{"next": trusttest.Must(c.NextList(now+1, signing.DefaultLifetimeDays))}
	built["emergency"] = trusttest.Must(coordinator.EmergencySuspension{
		Province: "310000",
		Reason:   "theft",
	}.NextList(c.LastPublished(), now+1, signing.DefaultLifetimeDays))
	if err := c.DiscardDraft(now + 1); err != nil {
		t.Fatal(err)
	}

	built["discarded"] = trusttest.Must(c.NextList(now+1, signing.DefaultLifetimeDays))
	for name, d := range built {
		if !reflect.DeepEqual(d.Extensions, l.Extensions) {
			t.Errorf("%s: extensions = %v, want %v", name, d.Extensions, l.Extensions)
		}
	}
}

func TestReplaceRoot(t *testing.T) {
	c, _ := create(t)
	shanghai := request(t, "310000")
	admit(t, c, shanghai)
	root := trusttest.Must(c.ReplaceRoot(protector, now))
	ca := trusttest.Must(certs.Parse(admit(t, c, shanghai).Entry.CACertificate))
	if err := ca.CheckSignatureFrom(root); err != nil || len(c.Draft.Roots) != 2 {
		t.Errorf("the new root has not issued the CA certificate (%v), or the draft has %d roots, want 2",
			err, len(c.Draft.Roots))
	}
}
