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

func crlOf(root *trusttest.CA, made trust.Time, entries ...certs.RevokedEntry) *certs.CRL {
	return trusttest.Must(certs.ParseCRL(root.SignCRL(certs.CRLTemplate{
		Number:     new(big.Int),
		ThisUpdate: made,
		NextUpdate: made + 1,
		Entries:    entries,
	})))
}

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

	held := func(serial string, reason certs.Reason, hoursAgo trust.Time) national.Revocation {
		return national.Revocation{Serial: serial, Reason: reason, Since: now - hoursAgo*hour}
	}

	first := []national.Revocation{
		held("01", certs.Superseded, 20),
		held("02", certs.CertificateHold, 20),
		held("03", certs.CertificateHold, 20),
	}
	last := []national.Revocation{held("01", certs.CACompromise, 30), held("03", certs.Superseded, 10)}
	delta := func(made trust.Time, entries ...certs.RevokedEntry) *certs.CRL {
		return trusttest.Must(certs.ParseCRL(root.SignCRL(certs.CRLTemplate{
			BaseNumber: new(big.Int),
			ThisUpdate: made,
			NextUpdate: made + 1,
			Entries:    entries,
		})))
	}

	if _, err := c.ImportCRL(delta(now), now); codeOf(err) != trust.Contradiction {
		t.Errorf("ImportCRL(a delta before any complete CRL) = %v, want %s", err, trust.Contradiction)
	}

	stolen := entry(1, certs.CACompromise, 10)
	stolen.InvalidityDate = now - 30*hour
	for _, step := range []struct {
		name    string
		crl     *certs.CRL
		refusal trust.RefusalCode
		done    coordinator.CRLImport
		want    []national.Revocation
	}{
		{
			"expired",
			crlOf(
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
		{"older", crlOf(root, now-10*hour), trust.Rollback, coordinator.CRLImport{}, first},
		{"as old, and empty", crlOf(root, now-9*hour), "", coordinator.CRLImport{Kept: 3}, first},
		{"of a namesake", crlOf(newRoot(), now), trust.BadSignature, coordinator.CRLImport{}, first},
		{"of a CA below", crlOf(root.NewSubordinate("CA"), now), trust.UnknownKey, coordinator.CRLImport{}, first},
		{"from the future", crlOf(root, now+hour), trust.FromFuture, coordinator.CRLImport{}, first},
		{
			"a delta",
			delta(now-9*hour+1, entry(2, certs.RemoveFromCRL, 10), entry(3, certs.Superseded, 10)),
			"",
			coordinator.CRLImport{Changed: 1, Kept: 2},
			append(first[:2:2], last[1]),
		},
		{
			"worse, and without a hold",
			crlOf(root, now-8*hour, stolen, entry(3, certs.Superseded, 10)),
			"",
			coordinator.CRLImport{Changed: 1, Lifted: 1},
			last,
		},
		{
			"milder",
			crlOf(root, now-7*hour, entry(1, certs.Superseded, 8), entry(3, certs.CertificateHold, 40)),
			"",
			coordinator.CRLImport{Kept: 2},
			last,
		},
		{"empty", crlOf(root, now-6*hour), "", coordinator.CRLImport{Kept: 2}, last},
	} {
		done, err := c.ImportCRL(step.crl, now)
		if codeOf(err) != step.refusal || (step.refusal == "" && (err != nil || *done != step.done)) {
			t.Fatalf("ImportCRL(%s) = %+v, %v, want %+v, %q", step.name, done, err, step.done, step.refusal)
		}

		got := trusttest.Must(coordinator.Load(dir)).Draft.RevokedCertificates[0].Entries
		if !slices.Equal(got, step.want) {
			t.Fatalf("after ImportCRL(%s) the draft has %v, want %v", step.name, got, step.want)
		}
	}

	sign(t, c, 2, now)
	trusttest.Must(0, c.MarkPublished())
	trusttest.Must(0, c.DiscardDraft(now))
	if got := c.Draft.RevokedCertificates; len(got) != 1 || !slices.Equal(got[0].Entries, last) {
		t.Errorf("after DiscardDraft the draft has %v, want %v", got, last)
	}
}

// A federation that was founded with a root of its own moves to an existing one. The province's
// directory stays usable.
func TestOwnRootIsRemoved(t *testing.T) {
	c, _ := create(t)
	dir, request := provinceFolder(t, "310000")
	admit(t, c, request)
	take := func() {
		sign(t, c, 2, now)
		trusttest.Must(0, c.MarkPublished())
		trusttest.Must(trusttest.Must(province.Load(dir)).ImportNationalList(c.LastPublished().Raw))
	}

	take()
	own := c.LastPublished().Roots[0]
	if err := c.RemoveRoot(own, now); codeOf(err) != trust.Contradiction {
		t.Errorf("RemoveRoot(the only one) = %v, want %s", err, trust.Contradiction)
	}

	trusttest.Must(0, c.AddRoots([]*certs.Certificate{newRoot().Certificate}, now))
	trusttest.Must(0, c.RemoveRoot(own, now))
	take()
	enable := func() error {
		p := trusttest.Must(province.Load(dir))
		trusttest.Must(
			0,
			p.SetTLCP([]province.ConnectionKind{province.FederationConnection}, nil, protector, now.Std()),
		)
		_, err := p.WriteBundles(protector, now.Std(), nil)
		return err
	}

	if err := enable(); err == nil || !strings.Contains(err.Error(), "admit request.json again") {
		t.Errorf("Enable() = %v, want the remedy", err)
	}

	if a := admit(t, c, request); a.Entry.CACertificate != nil || a.Entry.CAKey == nil {
		t.Errorf("Admit() = %+v, want the CA key in the entry and no certificate", a)
	}

	take()
	if err := enable(); err != nil {
		t.Errorf("Enable() = %v, want nil", err)
	}
}
