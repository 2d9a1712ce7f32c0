package revocation_test

import (
	"crypto/x509/pkix"
	"math/big"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/der"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/revocation"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	crl1URL   = "ldap://ca.example/cn=crl1,c=cn"
	crl2URL   = "ldap://ca.example/cn=crl2,c=cn"
	mirrorURL = "http://mirror.example/1.crl"
)

// newProvinceWithCRLs returns a province with two anchors, for the police and a second authority,
// that list the given CRL addresses. Their certificates name crl1URL and crl2URL respectively.
func (w *world) newProvinceWithCRLs(ofPolice, ofOther []string) *registry.Province {
	var l list.List
	for i, authority := range []string{police, otherAuthority} {
		t := certs.Template{
			CommonName:   authority,
			Serial:       serial(i)[2:],
			CRLAddresses: []string{crl1URL, crl2URL}[i : i+1],
		}
		a := trusttest.BareAnchor(
			authority,
			(&trusttest.CA{Certificate: w.ca, Key: w.key}).Certify(t, trusttest.NewKey().Public()).Raw,
		)
		a.CRLs = [][]string{ofPolice, ofOther}[i]
		l.Anchors = append(l.Anchors, a)
	}

	entry := &national.Province{Code: "310000", Algorithms: []string{"SM2"}}
	p := &registry.Province{List: list.Evaluate(&list.Document{List: l}, entry, []*certs.Certificate{w.ca}).ToIndexed()}
	registry.NewView(registry.View{Provinces: map[trust.Province]*registry.Province{entry.Code: p}})
	return p
}

// policeSerial is the serial number of the police's certificate in newProvinceWithCRLs.
const policeSerial = 0

func (w *world) newProvinceWithPoliceCRL(address string) *registry.Province {
	return w.newProvinceWithCRLs([]string{address}, nil)
}

// signCRLForPoint returns a CRL whose issuingDistributionPoint has a URI and further members.
func (w *world) signCRLForPoint(uri string, more []byte, entries ...certs.RevokedEntry) *certs.CRL {
	t := w.nextTemplate(now-hour+trust.Time(w.lastCRLNumber), entries...)
	point := der.Sequence(der.Tagged(0, der.Tagged(0, der.Element(0x86, []byte(uri)))), more)
	t.ExtraExtensions = []pkix.Extension{{Id: []int{2, 5, 29, 28}, Critical: true, Value: point}}
	return w.signCRL(t)
}

func (w *world) importChecked(checked *revocation.CheckedCRL, err error) *revocation.Plan {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}

	plan := trusttest.Must(checked.Plan(w.log, 100))
	w.log.append(plan.Events...)
	return plan
}

// A fetched CRL is accepted only if its issuing distribution point covers the anchor's certificate.
// The raw bytes are additional members of that extension. The certificate of the first anchor names
// crl1URL.
func TestFetchedCRLMustFit(t *testing.T) {
	w := newWorld(t)
	misconfigured := w.newProvinceWithCRLs([]string{crl2URL}, []string{crl2URL})
	mirrored := w.newProvinceWithCRLs([]string{mirrorURL}, []string{crl2URL})
	for _, c := range []struct {
		name         string
		province     *registry.Province
		crl          *certs.CRL
		wantAccepted bool
	}{
		{"the address, which the certificate does not name", mirrored, w.signCRLForPoint(mirrorURL, nil), false},
		{"the certificate's point", mirrored, w.signCRLForPoint("LDAP://other.example/C=CN, CN=CRL1", nil), true},
		{"only users", mirrored, w.signCRLForPoint(crl1URL, []byte{0x81, 1, 0xff}), true},
		{"only CAs", mirrored, w.signCRLForPoint(crl1URL, []byte{0x82, 1, 0xff}), false},
		{"only some reasons", mirrored, w.signCRLForPoint(crl1URL, []byte{0x83, 2, 6, 0x40}), false},
		{"another CRL partition", mirrored, w.signCRLForPoint(crl2URL, nil), false},
		{"another CRL partition, whose address is listed", misconfigured, w.signCRLForPoint(crl2URL, nil), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			partition := c.province.CRLPartitions()[0]
			_, err := revocation.CheckFetched(c.crl, &national.Document{}, c.province, partition, w.log, now, skew)
			if (err == nil) != c.wantAccepted {
				t.Errorf("CheckFetched = %v, want accepted: %v", err, c.wantAccepted)
			}
		})
	}
}

// The certificates of two anchors name crl1URL and crl2URL. Listing a different address for the
// first anchor changes neither partition, but the address is reported if it names a different
// partition. A partition is the part of a CA's certificates that one CRL covers, and its series is
// the log subject of those CRLs.
func TestCertificatesIdentifyPartitions(t *testing.T) {
	w := newWorld(t)
	want := w.newProvinceWithCRLs([]string{crl1URL}, []string{crl2URL}).CRLPartitions()
	for _, c := range []struct {
		name, address string
		foreign       bool
	}{
		{name: "a mirror", address: mirrorURL},
		{name: "another listed partition", address: crl2URL, foreign: true},
		{name: "an unlisted partition", address: "ldap://ca.example/cn=crl3,c=cn", foreign: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := w.newProvinceWithCRLs([]string{c.address}, []string{crl2URL}).CRLPartitions()
			if len(got) != 2 {
				t.Fatalf("CRLPartitions() = %+v, want 2 partitions", got)
			}

			if got[0].CRLSubjects[0] != want[0].CRLSubjects[0] {
				t.Errorf("series of partition 0 = %v, want %v", got[0].CRLSubjects[0], want[0].CRLSubjects[0])
			}

			if got[1].CRLSubjects[0] != want[1].CRLSubjects[0] {
				t.Errorf("series of partition 1 = %v, want %v", got[1].CRLSubjects[0], want[1].CRLSubjects[0])
			}

			if (got[0].ForeignAddresses != nil) != c.foreign {
				t.Errorf("ForeignAddresses = %v, want some: %t", got[0].ForeignAddresses, c.foreign)
			}
		})
	}
}

// An uploaded CRL that names a distribution point joins that partition's series. One that names
// none is accepted only from an authority without CRL addresses, as the CA's complete CRL. A series
// is the log subject under which CRLs are recorded. Here the police list the address crl1URL, and
// the other authority lists none.
func TestDeliveredCRLJoinsItsPartition(t *testing.T) {
	w := newWorld(t)
	p := w.newProvinceWithPoliceCRL(crl1URL)
	named := w.signCRLForPoint(crl1URL, nil)
	checked, err := revocation.CheckDelivered(named, &national.Document{}, p, otherAuthority, w.log, now, skew)
	plan := w.importChecked(checked, err)
	if got, want := plan.Events[0].Subject, p.CRLPartitions()[0].CRLSubjects[0]; got != want {
		t.Errorf("series = %s, want that of the partition, %s", got, want)
	}

	unnamed := w.signNextCRL(now)
	if _, err := revocation.CheckDelivered(unnamed, &national.Document{}, p, police, w.log, now, skew); err == nil {
		t.Error("CheckDelivered accepts a CRL without a name from an authority whose CRL is fetched")
	}

	checked, err = revocation.CheckDelivered(unnamed, &national.Document{}, p, otherAuthority, w.log, now, skew)
	plan = w.importChecked(checked, err)
	if plan.Events[0].Subject != statuslog.CRLSubject(w.ca, nil) {
		t.Error("the CRL of an authority without addresses is not the complete one")
	}
}

// Only a CRL of the certificate's own partition lifts its hold, even after the partition's address
// has changed.
func TestHoldsOfPartitions(t *testing.T) {
	const policePartition, otherPartition = 0, 1

	w := newWorld(t)
	importAndCountLifted := func(p *registry.Province, part int, entries ...certs.RevokedEntry) (lifted int) {
		t.Helper()
		crl := w.signNextCRL(now-hour+trust.Time(w.lastCRLNumber), entries...)
		return w.importChecked(revocation.CheckFetched(
			crl, &national.Document{}, p, p.CRLPartitions()[part], w.log, now, skew,
		)).LiftedCount
	}

	p := w.newProvinceWithCRLs([]string{crl1URL}, []string{crl2URL})
	importAndCountLifted(p, policePartition, entryForSerial(policeSerial, certs.CertificateHold, now-2*hour))
	if importAndCountLifted(p, otherPartition) != 0 {
		t.Error("another CRL partition has lifted the hold")
	}

	moved := w.newProvinceWithCRLs([]string{mirrorURL}, []string{crl2URL})
	if got := importAndCountLifted(moved, otherPartition); got != 0 {
		t.Errorf("after a change of address: holds lifted by a different partition = %d, want 0", got)
	}

	hold := entryForSerial(policeSerial, certs.CertificateHold, now-2*hour)
	if got := importAndCountLifted(moved, policePartition, hold); got != 0 {
		t.Errorf("after a change of address: holds lifted by a CRL that lists the hold = %d, want 0", got)
	}

	if got := importAndCountLifted(moved, policePartition); got != 1 {
		t.Errorf("after a change of address: holds lifted by a CRL that omits the hold = %d, want 1", got)
	}
}

// The CRLs of the national roots all have the number 0.
func TestCRLsWithNumberZeroAreOrderedByTime(t *testing.T) {
	w := newWorld(t)
	older := w.nextTemplate(now - 2*hour)
	newer := w.nextTemplate(now - hour)
	older.Number = new(big.Int)
	newer.Number = new(big.Int)
	w.importInPages(w.signCRL(older), smallPageSize)
	w.importInPages(w.signCRL(newer), smallPageSize)
	if _, err := w.checkCRL(w.signCRL(older)); err == nil {
		t.Error("Check accepts the older CRL again")
	}
}

// checkFetched checks a CRL from the first partition of p.
func (w *world) checkFetched(p *registry.Province, crl *certs.CRL) (*revocation.CheckedCRL, error) {
	return revocation.CheckFetched(crl, &national.Document{}, p, p.CRLPartitions()[0], w.log, now, skew)
}

// The fetched CRLs name no distribution point. Once one of them has revoked the police's
// certificate, a later one that omits that certificate is refused.
func TestUnnamedCRLMustKeepARevokedAnchor(t *testing.T) {
	w := newWorld(t)
	p := w.newProvinceWithPoliceCRL(crl1URL)
	revoked := entryForSerial(policeSerial, certs.KeyCompromise, now-3*hour)
	w.importChecked(w.checkFetched(p, w.signNextCRL(now-2*hour, revoked)))

	if _, err := w.checkFetched(p, w.signNextCRL(now-hour, revoked)); err != nil {
		t.Errorf("CheckFetched(a CRL that keeps the anchor) = %v", err)
	}

	if _, err := w.checkFetched(p, w.signNextCRL(now-hour)); err == nil {
		t.Error("CheckFetched accepts a CRL that is missing the revoked anchor")
	}
}

// A hold from an uploaded CRL is lifted by a later fetched CRL that omits it.
func TestPartitionInheritsADeliveredHold(t *testing.T) {
	w := newWorld(t)
	hold := entryForSerial(policeSerial, certs.CertificateHold, now-3*hour)
	w.importInPages(w.signNextCRL(now-2*hour, hold), smallPageSize)
	w.importChecked(w.checkFetched(w.newProvinceWithPoliceCRL(crl1URL), w.signNextCRL(now-hour)))
	w.assertStatusOfSerial(policeSerial, statuslog.StatusValid, now-hour)
}

// A certificate's revocation becomes void (it is retracted, as after the theft of the key that
// logged it), which leaves the status in doubt. An empty CRL from the second in which the
// revocation was recorded changes nothing. One from a second later clears the doubt.
func TestOnlyALaterCRLLiftsADoubt(t *testing.T) {
	w := newWorld(t)
	theft := entryForSerial(policeSerial, certs.KeyCompromise, now-4*hour)
	w.importInPages(w.signNextCRL(now-3*hour, theft), smallPageSize)
	void := w.certState(policeSerial).Entry
	void.Void = true
	void.Recorded = now - 2*hour

	for after, want := range []int{0, 1} {
		crl := w.signNextCRL(void.Recorded + trust.Time(after))
		if got := w.importChecked(w.checkCRL(crl)).LiftedCount; got != want {
			t.Errorf("a CRL of %d s after the void event lifts %d doubts, want %d", after, got, want)
		}
	}
}

// Each CRL gives one event. The first complete CRL gives a second one, for the address that served
// it.
func TestAnAddressIsRecordedOnceForCompleteCRLs(t *testing.T) {
	w := newWorld(t)
	p := w.newProvinceWithPoliceCRL(crl1URL)
	for i, c := range []struct {
		name   string
		base   *big.Int
		events int
	}{
		{name: "a delta CRL", base: big.NewInt(1), events: 1},
		{name: "the first complete CRL", events: 2},
		{name: "the second", events: 1},
	} {
		template := w.nextTemplate(now - hour + trust.Time(i))
		template.BaseNumber = c.base
		checked := trusttest.Must(w.checkFetched(p, w.signCRL(template)))

		err := checked.RecordServingAddress(crl1URL, w.log)
		if got := len(w.importChecked(checked, err).Events); got != c.events {
			t.Errorf("%s gives %d events, want %d", c.name, got, c.events)
		}
	}
}
