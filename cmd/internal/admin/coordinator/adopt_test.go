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

// An emergency suspension was published without the key directory. Adopting it drops the pending
// change to the same province, and keeps the two other pending changes.
func TestAdoptListKeepsOtherChanges(t *testing.T) {
	const skew = 7
	c, dir := newCoordinator(t)
	shanghai := newProvinceRequest(t, "310000")
	admit(t, c, shanghai)
	for i := range 2 {
		trusttest.Must(c.Sign(c.KeyFile(i), protector, now, signing.DefaultLifetimeDays))
	}

	if err := c.MarkPublished(); err != nil || c.HasDraftChanges() {
		t.Fatalf("MarkPublished() = %v, HasDraftChanges() = %v, want nil and false", err, c.HasDraftChanges())
	}

	admit(t, c, shanghai, "only-this")
	admit(t, c, newProvinceRequest(t, "330000"))
	if err := c.SetPolicy(c.Draft.Policy.Clocks, skew, now); err != nil {
		t.Fatal(err)
	}

	trusttest.Must(c.FreezeNextList(now, signing.DefaultLifetimeDays))

	d := trusttest.Must(coordinator.EmergencySuspension{
		Province: "310000",
		Reason:   "theft",
	}.NextList(c.LastPublished(), now+1, signing.DefaultLifetimeDays))
	for i := range 2 {
		if _, err := c.AdoptList(d); err == nil {
			t.Fatalf("AdoptList() accepts a list with %d signatures", i)
		}

		key := trusttest.Must(keyfile.LoadSM2(c.KeyFile(i), protector))
		d = trusttest.Must(national.Read(trusttest.Must(signing.AddSignature(d.Raw, key))))
	}

	if dropped, err := c.AdoptList(d); err != nil || len(dropped) != 1 {
		t.Fatalf("AdoptList() = %v, %v, want one dropped change", dropped, err)
	}

	next := trusttest.Must(trusttest.Must(coordinator.Load(dir)).NextList(now+2, signing.DefaultLifetimeDays))
	p := next.Provinces[0]
	if next.Previous != d.Digest {
		t.Errorf("next list: next.Previous = %v, want %v", next.Previous, d.Digest)
	}

	if p.Status != national.Suspended {
		t.Errorf("next list: Status = %v, want %v", p.Status, national.Suspended)
	}

	if p.Types[0] != "*" {
		t.Errorf("next list: Types[0] = %q, want *", p.Types[0])
	}

	if len(next.Provinces) != 2 {
		t.Errorf("next list: len(next.Provinces) = %v, want 2", len(next.Provinces))
	}

	if next.Policy.Skew != skew {
		t.Errorf("next list: next.Policy.Skew = %v, want 7", next.Policy.Skew)
	}

	again, err := (coordinator.EmergencySuspension{Province: "310000", Reason: "again"}).NextList(d, now+2, 1)
	if again != nil || err != nil {
		t.Errorf("NextList() = a list or %v, want neither for a suspended province", err)
	}
}

// A later release published a list with extensions. Every list that this one builds after it keeps
// them.
func TestExtensionsAreKept(t *testing.T) {
	c, dir := newCoordinator(t)
	admit(t, c, newProvinceRequest(t, "310000"))
	l := trusttest.Must(c.NextList(now, signing.DefaultLifetimeDays)).List
	l.Extensions = trust.Extensions{"x": {1}}
	loadKey := func(i int) *sm2sig.PrivateKey { return trusttest.Must(keyfile.LoadSM2(c.KeyFile(i), protector)) }
	trusttest.Must(c.AdoptList(trusttest.Must(national.Read(trusttest.Must(l.Sign(loadKey(0), loadKey(1)))))))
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

// After ReplaceRoot, the draft has both roots, and a province that is admitted again gets a CA
// certificate from the new root.
func TestReplaceRoot(t *testing.T) {
	c, _ := newCoordinator(t)
	shanghai := newProvinceRequest(t, "310000")
	admit(t, c, shanghai)
	root := trusttest.Must(c.ReplaceRoot(protector, now))
	ca := trusttest.Must(certs.Parse(admit(t, c, shanghai).Entry.CACertificate))
	err := ca.CheckSignatureFrom(root)
	if err != nil {
		t.Errorf("the new root has not issued the CA certificate: %v", err)
	}

	if len(c.Draft.Roots) != 2 {
		t.Errorf("len(Draft.Roots) = %v, want 2", len(c.Draft.Roots))
	}
}
