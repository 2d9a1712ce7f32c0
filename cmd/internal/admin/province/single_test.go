package province_test

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// newPrivateSigner returns a signer's certificate that names a CRL, and the root of its private CA.
func newPrivateSigner() (signer, root *certs.Certificate) {
	ca := trusttest.NewWorld(trusttest.Config{Time: now}).Root
	template := certs.Template{
		CommonName:       "某局",
		OrganizationCode: trusttest.AuthorityCode(shanghai, 7),
		CRLAddresses:     []string{"http://crl.example/1.crl"},
	}
	return ca.Certify(template, trusttest.NewKey().Public()), ca.Certificate
}

// changeNationalList sets the grant for single signers, adds roots, and imports the new list.
func (w *world) changeNationalList(hasGrant bool, roots ...*certs.Certificate) {
	request := trusttest.Must(os.ReadFile(filepath.Join(w.province.Dir(), province.RequestFile)))
	terms := coordinator.AdmissionTerms{AllowSingleSigners: &hasGrant}
	trusttest.Must(w.coordinator.Admit(request, terms, protector, now))
	trusttest.Must(0, w.coordinator.AddRoots(roots, now))
	w.joinFederation()
}

func newSignerSpec(cert *certs.Certificate, allowSingle bool) province.AnchorSpec {
	return province.AnchorSpec{
		Certificate: cert,
		ID:          "office",
		Name:        "某局",
		Authority:   cert.OrganizationCode(),
		AllowSingle: allowSingle,
		AnchorGrant: province.AnchorGrant{Formats: []string{"PDF"}, StatusSigner: list.SignerOperator},
	}
}

func (w *world) importSigner(cert *certs.Certificate, allowSingle bool) (list.Anchor, error) {
	results, err := w.province.TrustList.ImportAnchor(cert.Raw, newSignerSpec(cert, allowSingle), now)
	if err != nil {
		return list.Anchor{}, err
	}

	return results[0].Anchor, nil
}

func TestWhichSignersAnImportMarks(t *testing.T) {
	signer, privateRoot := newPrivateSigner()
	type situation struct {
		hasGrant    bool
		roots       []*certs.Certificate
		allowSingle bool
	}

	underRoot := []*certs.Certificate{privateRoot}
	admitted := []*certs.Certificate{signer}
	marked := &situation{hasGrant: true, allowSingle: true}
	for _, test := range []struct {
		name       string
		before     *situation // of an earlier import
		now        situation
		wantCode   trust.RefusalCode
		wantSingle bool
		wantCRLs   int
	}{
		{name: "no chain", now: *marked, wantSingle: true},
		{name: "no chain, and not asked for", now: situation{hasGrant: true}, wantCode: trust.NotChained},
		{name: "no chain, and no grant", now: situation{allowSingle: true}, wantCode: trust.OverClaim},
		{name: "a chain", now: situation{true, underRoot, true}, wantCRLs: 1},
		{name: "admitted by the coordinator, without the grant", now: situation{false, admitted, true}},
		{
			name:       "admitted by the coordinator, and taken over by the province",
			before:     &situation{roots: admitted},
			now:        *marked,
			wantSingle: true,
		},
		{name: "marked, and imported again", before: marked, now: situation{hasGrant: true}, wantSingle: true},
		{name: "marked, and the grant has ended", before: marked, wantSingle: true},
		{name: "marked, and its CA is admitted", before: marked, now: situation{true, underRoot, true}, wantCRLs: 1},
		{name: "marked, and admitted by the coordinator instead", before: marked, now: situation{roots: admitted}},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t, province.Options{})
			if test.before != nil {
				w.changeNationalList(test.before.hasGrant, test.before.roots...)
				trusttest.Must(w.importSigner(signer, test.before.allowSingle))
			}

			w.changeNationalList(test.now.hasGrant, test.now.roots...)
			anchor, err := w.importSigner(signer, test.now.allowSingle)
			if refusalCode(err) != test.wantCode {
				t.Fatalf("ImportAnchor() = %v, want code %q", err, test.wantCode)
			}

			if anchor.Single != test.wantSingle || len(anchor.CRLs) != test.wantCRLs {
				t.Errorf("the anchor has Single = %v and %d CRLs, want %v and %d",
					anchor.Single, len(anchor.CRLs), test.wantSingle, test.wantCRLs)
			}
		})
	}
}

// The coordinator may have removed a root because it was compromised. An operator who then imports the
// old spreadsheet with one more signer must not bring its signers back by accident.
func TestSignersOfARemovedRootAreNotMarked(t *testing.T) {
	root := trusttest.NewWorld(trusttest.Config{Time: now}).Root
	caKey := trusttest.NewKey()
	ca := root.Certify(certs.Template{CommonName: "CA", IsCA: true}, caKey.Public())
	newSigner := func() *certs.Certificate {
		template := certs.Template{CommonName: "某局", OrganizationCode: trusttest.AuthorityCode(shanghai, 7)}
		template.NotBefore, template.NotAfter = ca.NotBefore, ca.NotAfter
		der := trusttest.Must(certs.Issue(rand.Reader, template, trusttest.NewKey().Public(), ca, caKey))
		return trusttest.Must(certs.Parse(der))
	}

	w := newWorld(t, province.Options{})
	w.changeNationalList(true, root.Certificate)
	trustList := w.province.TrustList
	plan := trusttest.Must(trustList.PlanImport([]province.AnchorSpec{trustList.CAAnchorSpec(ca)}, now))
	trusttest.Must(0, plan.Save(now))
	listedSigner := newSigner()
	trusttest.Must(w.importSigner(listedSigner, true))
	w.coordinator.Draft.Roots = w.coordinator.Draft.Roots[:1]
	w.changeNationalList(true)

	listedSpec := newSignerSpec(listedSigner, true)
	newSpec := newSignerSpec(newSigner(), true)
	newSpec.ID = "another"
	for name, spec := range map[string]province.AnchorSpec{"listed": listedSpec, "new": newSpec} {
		spec.Force = true // it makes no difference
		if _, err := trustList.ImportAnchor(spec.Certificate.Raw, spec, now); !errors.Is(err, province.ErrLostRoot) {
			t.Errorf("ImportAnchor(the %s signer) = %v, want ErrLostRoot", name, err)
		}
	}
}

func TestMoveWithSingleSigners(t *testing.T) {
	signer, privateRoot := newPrivateSigner()
	for name, isMarkedInPilot := range map[string]bool{"marked in the pilot": true, "among the pilot's roots": false} {
		t.Run(name, func(t *testing.T) {
			w, pilot := newPilotWith(t, func(w *world) {
				if isMarkedInPilot {
					w.changeNationalList(true)
				} else {
					w.changeNationalList(false, signer)
				}

				trusttest.Must(w.importSigner(signer, isMarkedInPilot))
			})

			move := trusttest.Must(w.province.RequestMove(pilot, protector))
			newFederation := func(hasGrant bool) *national.Document {
				return signAsStranger(pilot.NationalList, func(l *national.List) {
					l.Roots = l.Roots[:1]
					l.Provinces[0].Epoch = 2
					l.Provinces[0].LogState = &move.Head.Log
					l.Provinces[0].SingleSigners = hasGrant
				})
			}

			withoutGrant := newFederation(false)
			gaps := move.Gaps(withoutGrant)
			if len(gaps) != 1 || !strings.HasSuffix(gaps[0].Command, "--single-signers") {
				t.Errorf("Gaps() = %v, want one about the grant", gaps)
			}

			_, err := w.province.CheckMove(withoutGrant.Raw, withoutGrant.Digest, pilot, now)
			assertErrorContains(t, "no grant", err, "list single signers")

			withRoot := signAsStranger(newFederation(true), func(l *national.List) {
				l.Roots = append(l.Roots, privateRoot.Raw)
			})
			_, ids := province.MarkForMove(w.province.TrustList.Draft.Anchors, shanghai, pilot.NationalList, withRoot)
			if len(ids) > 0 {
				t.Errorf("MarkForMove() marks %v, although the new federation has their root", ids)
			}

			doc := newFederation(true)
			if gaps := move.Gaps(doc); len(gaps) > 0 {
				t.Errorf("Gaps() with the grant = %v, want none", gaps)
			}

			trusttest.Must(w.province.CheckMove(doc.Raw, doc.Digest, pilot, now))
			trusttest.Must(0, w.province.Move(doc, pilot, "national", protector, now))
			for _, anchor := range trusttest.Must(province.Load(w.province.Dir())).TrustList.Draft.Anchors {
				if want := anchor.ID == "office"; anchor.Single != want {
					t.Errorf("after the move, anchor %s has Single = %v, want %v", anchor.ID, anchor.Single, want)
				}
			}
		})
	}
}

// A pilot that has been admitted cannot report its version, and would keep the federation from raising
// its own.
func TestPilotIsNotAdmittedUnderALowerFormat(t *testing.T) {
	w, pilot := newPilot(t)
	move := trusttest.Must(w.province.RequestMove(pilot, protector))
	opts := coordinator.Options{OperatorName: "协调方"}
	host := trusttest.Must(coordinator.Create(filepath.Join(t.TempDir(), "national"), protector, opts, now))
	move.PilotList.Policy.FormatVersion++
	_, err := host.AdmitMove(move, coordinator.AdmissionTerms{}, protector, now)
	assertErrorContains(t, "a lower format", err, "before you admit the pilot")
}
