package coordinator_test

import (
	"math/big"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const hour = 3600

func newRoot() *trusttest.CA { return trusttest.NewWorld(trusttest.Config{Time: now}).Root }

func newCRL(root *trusttest.CA, issuedAt trust.Time, entries ...certs.RevokedEntry) *certs.CRL {
	return trusttest.Must(certs.ParseCRL(root.SignCRL(certs.CRLTemplate{
		Number:     new(big.Int),
		ThisUpdate: issuedAt,
		NextUpdate: issuedAt + 1,
		Entries:    entries,
	})))
}

// The steps import a root's CRLs in turn. A later CRL can lift a hold or make a revocation
// stricter, but cannot undo or weaken a revocation.
func TestImportCRL(t *testing.T) {
	root := newRoot()
	dir := filepath.Join(t.TempDir(), "national")
	c := trusttest.Must(coordinator.Create(dir, protector, coordinator.Options{
		OperatorName: "协调方",
		Roots:        []*certs.Certificate{root.Certificate},
	}, now))
	entry := func(serial byte, reason certs.Reason, hoursAgo trust.Time) certs.RevokedEntry {
		return certs.RevokedEntry{SerialDER: []byte{2, 1, serial}, Reason: reason, RevokedAt: now - hoursAgo*hour}
	}

	revocation := func(serial string, reason certs.Reason, hoursAgo trust.Time) national.Revocation {
		return national.Revocation{Serial: serial, Reason: reason, Since: now - hoursAgo*hour}
	}

	first := []national.Revocation{
		revocation("01", certs.Superseded, 20),
		revocation("02", certs.CertificateHold, 20),
		revocation("03", certs.CertificateHold, 20),
	}
	last := []national.Revocation{revocation("01", certs.CACompromise, 30), revocation("03", certs.Superseded, 10)}
	newDeltaCRL := func(issuedAt trust.Time, entries ...certs.RevokedEntry) *certs.CRL {
		return trusttest.Must(certs.ParseCRL(root.SignCRL(certs.CRLTemplate{
			BaseNumber: new(big.Int),
			ThisUpdate: issuedAt,
			NextUpdate: issuedAt + 1,
			Entries:    entries,
		})))
	}

	if _, err := c.ImportCRL(newDeltaCRL(now), now); refusalCode(err) != trust.Contradiction {
		t.Errorf("ImportCRL(a delta before any complete CRL) = %v, want %s", err, trust.Contradiction)
	}

	stolen := entry(1, certs.CACompromise, 10)
	stolen.InvalidityDate = now - 30*hour
	for _, step := range []struct {
		name    string
		crl     *certs.CRL
		refusal trust.RefusalCode
		result  coordinator.CRLImport
		want    []national.Revocation
	}{
		{
			"expired",
			newCRL(
				root,
				now-9*hour,
				entry(3, certs.CertificateHold, 20),
				entry(2, certs.CertificateHold, 20),
				entry(1, certs.Superseded, 20),
			),
			"",
			coordinator.CRLImport{New: 3},
			first,
		},
		{"older", newCRL(root, now-10*hour), trust.Rollback, coordinator.CRLImport{}, first},
		{"as old, and empty", newCRL(root, now-9*hour), "", coordinator.CRLImport{Kept: 3}, first},
		{"of a namesake", newCRL(newRoot(), now), trust.BadSignature, coordinator.CRLImport{}, first},
		{"of a CA below", newCRL(root.NewSubordinate("CA"), now), trust.UnknownKey, coordinator.CRLImport{}, first},
		{"from the future", newCRL(root, now+hour), trust.FromFuture, coordinator.CRLImport{}, first},
		{
			"a delta",
			newDeltaCRL(now-9*hour+1, entry(2, certs.RemoveFromCRL, 10), entry(3, certs.Superseded, 10)),
			"",
			coordinator.CRLImport{Changed: 1, Kept: 2},
			append(first[:2:2], last[1]),
		},
		{
			"worse, and without a hold",
			newCRL(root, now-8*hour, stolen, entry(3, certs.Superseded, 10)),
			"",
			coordinator.CRLImport{Changed: 1, Lifted: 1},
			last,
		},
		{
			"milder",
			newCRL(root, now-7*hour, entry(1, certs.Superseded, 8), entry(3, certs.CertificateHold, 40)),
			"",
			coordinator.CRLImport{Kept: 2},
			last,
		},
		{"empty", newCRL(root, now-6*hour), "", coordinator.CRLImport{Kept: 2}, last},
	} {
		result, err := c.ImportCRL(step.crl, now)
		if refusalCode(err) != step.refusal || (step.refusal == "" && (err != nil || *result != step.result)) {
			t.Fatalf("ImportCRL(%s) = %+v, %v, want %+v, %q", step.name, result, err, step.result, step.refusal)
		}

		got := trusttest.Must(coordinator.Load(dir)).Draft.RevokedCertificates[0].Entries
		if !slices.Equal(got, step.want) {
			t.Fatalf("after ImportCRL(%s) the draft has %v, want %v", step.name, got, step.want)
		}
	}

	signWithKeys(t, c, twoOfThreeKeys, now)
	trusttest.Must(0, c.MarkPublished())
	trusttest.Must(0, c.DiscardDraft(now))
	if got := c.Draft.RevokedCertificates; len(got) != 1 || !slices.Equal(got[0].Entries, last) {
		t.Errorf("after DiscardDraft the draft has %v, want %v", got, last)
	}
}

// A federation that was founded with a root of its own moves to an existing one. The province's
// directory stays usable.
func TestOwnRootIsRemoved(t *testing.T) {
	c, _ := newCoordinator(t)
	dir, request := newProvinceDir(t, "310000")
	admit(t, c, request)
	publishAndImport := func() {
		signWithKeys(t, c, twoOfThreeKeys, now)
		trusttest.Must(0, c.MarkPublished())
		trusttest.Must(trusttest.Must(province.Load(dir)).ImportNationalList(c.LastPublished().Raw))
	}

	publishAndImport()
	ownRoot := c.LastPublished().Roots[0]
	if err := c.RemoveRoot(ownRoot, now); refusalCode(err) != trust.Contradiction {
		t.Errorf("RemoveRoot(the only one) = %v, want %s", err, trust.Contradiction)
	}

	trusttest.Must(0, c.AddRoots([]*certs.Certificate{newRoot().Certificate}, now))
	trusttest.Must(0, c.RemoveRoot(ownRoot, now))
	publishAndImport()
	enableTLCP := func() error {
		p := trusttest.Must(province.Load(dir))
		connections := []province.ConnectionKind{province.FederationConnection}
		trusttest.Must(0, p.SetTLCP(connections, nil, protector, now.Std()))
		_, err := p.WriteBundles(protector, now.Std(), nil)
		return err
	}

	if err := enableTLCP(); err == nil || !strings.Contains(err.Error(), "admit request.json again") {
		t.Errorf("enableTLCP() = %v, want the remedy", err)
	}

	if a := admit(t, c, request); a.Entry.CACertificate != nil || a.Entry.CAKey == nil {
		t.Errorf("Admit() = %+v, want the CA key in the entry and no certificate", a)
	}

	publishAndImport()
	if err := enableTLCP(); err != nil {
		t.Errorf("enableTLCP() = %v, want nil", err)
	}
}
