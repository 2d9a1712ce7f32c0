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
	first  = "ldap://ca.example/cn=crl1,c=cn"
	second = "ldap://ca.example/cn=crl2,c=cn"
	mirror = "http://mirror.example/1.crl"
)

// listing returns a province with an anchor of the police and one of another authority. Their
// certificates name first and second.
func (w *world) listing(ofPolice, ofOther []string) *registry.Province {
	var l list.List
	for i, authority := range []string{police, other} {
		t := certs.Template{
			CommonName:   authority,
			Serial:       serial(i)[2:],
			CRLAddresses: []string{first, second}[i : i+1],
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

// named returns a CRL whose issuingDistributionPoint has a URI and further members.
func (w *world) named(uri string, more []byte, entries ...certs.RevokedEntry) *certs.CRL {
	t := w.template(now-hour+trust.Time(w.number), entries...)
	point := der.Sequence(der.Tagged(0, der.Tagged(0, der.Element(0x86, []byte(uri)))), more)
	t.ExtraExtensions = []pkix.Extension{{Id: []int{2, 5, 29, 28}, Critical: true, Value: point}}
	return w.make(t)
}

func (w *world) apply(in *revocation.CheckedCRL, err error) *revocation.Plan {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}

	plan := trusttest.Must(in.Plan(w.log, 100))
	w.log.append(plan.Events...)
	return plan
}

func TestFetchedCRLMustFit(t *testing.T) {
	w := newWorld(t)
	wrong := w.listing([]string{second}, []string{second})
	apart := w.listing([]string{mirror}, []string{second})
	for _, c := range []struct {
		name string
		of   *registry.Province
		crl  *certs.CRL
		good bool
	}{
		{"the address, which the certificate does not name", apart, w.named(mirror, nil), false},
		{"the certificate's point", apart, w.named("LDAP://other.example/C=CN, CN=CRL1", nil), true},
		{"only users", apart, w.named(first, []byte{0x81, 1, 0xff}), true},
		{"only CAs", apart, w.named(first, []byte{0x82, 1, 0xff}), false},
		{"only some reasons", apart, w.named(first, []byte{0x83, 2, 6, 0x40}), false},
		{"another CRL partition", apart, w.named(second, nil), false},
		{"another CRL partition, whose address is listed", wrong, w.named(second, nil), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			partition := c.of.CRLPartitions()[0]
			_, err := revocation.CheckFetched(c.crl, &national.Document{}, c.of, partition, w.log, now, skew)
			if (err == nil) != c.good {
				t.Errorf("CheckFetched = %v, want accepted: %v", err, c.good)
			}
		})
	}
}

func TestCertificatesIdentifyPartitions(t *testing.T) {
	w := newWorld(t)
	want := w.listing([]string{first}, []string{second}).CRLPartitions()
	for _, c := range []struct {
		name, address string
		foreign       bool
	}{
		{"a mirror", mirror, false},
		{"another listed partition", second, true},
		{"an unlisted partition", "ldap://ca.example/cn=crl3,c=cn", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := w.listing([]string{c.address}, []string{second}).CRLPartitions()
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

func TestDeliveredCRLJoinsItsPartition(t *testing.T) {
	w := newWorld(t)
	p := w.listing([]string{first}, nil)
	plan := w.apply(revocation.CheckDelivered(w.named(first, nil), &national.Document{}, p, other, w.log, now, skew))
	if got, want := plan.Events[0].Subject, p.CRLPartitions()[0].CRLSubjects[0]; got != want {
		t.Errorf("series = %s, want that of the partition, %s", got, want)
	}

	unnamed := w.make(w.template(now))
	if _, err := revocation.CheckDelivered(unnamed, &national.Document{}, p, police, w.log, now, skew); err == nil {
		t.Error("CheckDelivered accepts a CRL without a name from an authority whose CRL is fetched")
	}

	plan = w.apply(revocation.CheckDelivered(unnamed, &national.Document{}, p, other, w.log, now, skew))
	if plan.Events[0].Subject != statuslog.CRLSubject(w.ca, nil) {
		t.Error("the CRL of an authority without addresses is not the complete one")
	}
}

func TestHoldsOfPartitions(t *testing.T) {
	w := newWorld(t)
	fetch := func(p *registry.Province, part int, entries ...certs.RevokedEntry) (lifted int) {
		t.Helper()
		crl := w.make(w.template(now-hour+trust.Time(w.number), entries...))
		return w.apply(revocation.CheckFetched(
			crl, &national.Document{}, p, p.CRLPartitions()[part], w.log, now, skew,
		)).LiftedCount
	}

	p := w.listing([]string{first}, []string{second})
	fetch(p, 0, entry(0, certs.CertificateHold, now-2*hour))
	if fetch(p, 1) != 0 {
		t.Error("another CRL partition has lifted the hold")
	}

	moved := w.listing([]string{mirror}, []string{second})
	if got := fetch(moved, 1); got != 0 {
		t.Errorf("after a change of address: holds lifted by a different partition = %d, want 0", got)
	}

	if got := fetch(moved, 0, entry(0, certs.CertificateHold, now-2*hour)); got != 0 {
		t.Errorf("after a change of address: holds lifted by a CRL that lists the hold = %d, want 0", got)
	}

	if got := fetch(moved, 0); got != 1 {
		t.Errorf("after a change of address: holds lifted by a CRL that omits the hold = %d, want 1", got)
	}
}

// The CRLs of the national roots all have the number 0.
func TestNumberStaysZero(t *testing.T) {
	w := newWorld(t)
	older := w.template(now - 2*hour)
	newer := w.template(now - hour)
	older.Number = new(big.Int)
	newer.Number = new(big.Int)
	w.take(w.make(older), 10)
	w.take(w.make(newer), 10)
	if _, err := w.check(w.make(older)); err == nil {
		t.Error("Check accepts the older CRL again")
	}
}

// fetch checks a CRL from the first partition of p.
func (w *world) fetch(p *registry.Province, crl *certs.CRL) (*revocation.CheckedCRL, error) {
	return revocation.CheckFetched(crl, &national.Document{}, p, p.CRLPartitions()[0], w.log, now, skew)
}

func TestUnnamedCRLMustKeepARevokedAnchor(t *testing.T) {
	w := newWorld(t)
	p := w.listing([]string{first}, nil)
	revoked := entry(0, certs.KeyCompromise, now-3*hour)
	w.apply(w.fetch(p, w.make(w.template(now-2*hour, revoked))))

	if _, err := w.fetch(p, w.make(w.template(now-hour, revoked))); err != nil {
		t.Errorf("CheckFetched(a CRL that keeps the anchor) = %v", err)
	}

	if _, err := w.fetch(p, w.make(w.template(now-hour))); err == nil {
		t.Error("CheckFetched accepts a CRL that is missing the revoked anchor")
	}
}

func TestPartitionInheritsADeliveredHold(t *testing.T) {
	w := newWorld(t)
	w.take(w.make(w.template(now-2*hour, entry(0, certs.CertificateHold, now-3*hour))), 10)
	w.apply(w.fetch(w.listing([]string{first}, nil), w.make(w.template(now-hour))))
	w.want(0, statuslog.StatusValid, now-hour)
}

func TestOnlyALaterCRLLiftsADoubt(t *testing.T) {
	w := newWorld(t)
	w.take(w.make(w.template(now-3*hour, entry(0, certs.KeyCompromise, now-4*hour))), 10)
	void := w.status(0).Entry
	void.Void = true
	void.Recorded = now - 2*hour

	for after, want := range []int{0, 1} {
		crl := w.make(w.template(void.Recorded + trust.Time(after)))
		if got := w.apply(w.check(crl)).LiftedCount; got != want {
			t.Errorf("a CRL of %d s after the void event lifts %d doubts, want %d", after, got, want)
		}
	}
}

func TestAnAddressIsRecordedOnceForCompleteCRLs(t *testing.T) {
	w := newWorld(t)
	p := w.listing([]string{first}, nil)
	for i, c := range []struct {
		name   string
		base   *big.Int
		events int
	}{
		{"a delta CRL", big.NewInt(1), 1},
		{"the first complete CRL", nil, 2},
		{"the second", nil, 1},
	} {
		template := w.template(now - hour + trust.Time(i))
		template.BaseNumber = c.base
		in := trusttest.Must(w.fetch(p, w.make(template)))

		err := in.RecordServingAddress(first, w.log)
		if got := len(w.apply(in, err).Events); got != c.events {
			t.Errorf("%s gives %d events, want %d", c.name, got, c.events)
		}
	}
}
