package enrol_test

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"math/big"
	"path/filepath"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Authorities that a renewalWorld does not list.
var (
	taxCode    = trusttest.AuthorityCode("310000", 2)
	healthCode = trusttest.AuthorityCode("310000", 3)
)

// issue returns a signer with a new key, whose certificate started ten days ago. code may be empty.
func (w *renewalWorld) issue(ca ofdtest.Identity, name, code string) ofdtest.Identity {
	return ca.Issue(w.t, certs.Template{
		CommonName:       name,
		OrganizationCode: code,
		NotBefore:        daysFromNow(-10),
		NotAfter:         daysFromNow(400),
	})
}

// issueCA returns a CA under the national root that the draft does not list.
func (w *renewalWorld) issueCA(name string) ofdtest.Identity {
	template := certs.Template{CommonName: name, IsCA: true, NotBefore: daysFromNow(-900), NotAfter: daysFromNow(900)}
	return w.root.Issue(w.t, template)
}

// recertifyCA returns a second certificate for the key of the listed CA.
func (w *renewalWorld) recertifyCA() ofdtest.Identity {
	template := certs.Template{CommonName: "CA", IsCA: true, NotBefore: daysFromNow(-20), NotAfter: daysFromNow(990)}
	der := must(certs.Issue(rand.Reader, template, w.ca.Key.Public(), w.root.Certificate, w.root.Key))
	return ofdtest.Identity{Certificate: must(certs.Parse(der)), Key: w.ca.Key}
}

// issueWithoutChain returns a signer whose CA is unknown.
func (w *renewalWorld) issueWithoutChain(name, code string) ofdtest.Identity {
	return w.issue(ofdtest.NewRootCA(w.t, "Private CA"), name, code)
}

// A licence describes a sealed OFD file.
type licence struct {
	signer       ofdtest.Identity
	authority    string           // in the identifier; if empty, there is no identifier
	typeCode     string           // default: the type of the listed bureau
	maker        ofdtest.Identity // default: the listed seal maker
	timestamper  *ofdtest.Identity
	daysAgo      int
	extraFields  []string
	isSealForged bool
}

func (w *renewalWorld) sealLicence(l licence) ofdtest.Files {
	if l.maker.Certificate == nil {
		l.maker = w.maker
	}

	sealedAt := daysFromNow(-l.daysAgo)
	seal := ofdtest.Seal{
		Version:   4,
		Maker:     l.maker,
		Signers:   [][]byte{l.signer.Certificate.Raw},
		CreatedAt: sealedAt,
		NotBefore: sealedAt,
		NotAfter:  daysFromNow(400),
		Forge:     l.isSealForged,
	}
	value := ofdtest.Value{Form: ofdtest.FormV4, Signer: l.signer, Seal: seal.Make(w.t), Time: sealedAt}
	if l.timestamper != nil {
		value.Stamp = &ofdtest.Stamp{Signer: *l.timestamper, Time: sealedAt}
	}

	fields := append([]string{"持证主体", pkitest.HolderName}, l.extraFields...)
	if l.authority != "" {
		id := must(identifier.NewLicence(cmp.Or(l.typeCode, pkitest.DefaultType), l.authority, "00000000001", 1))
		fields = append(fields, "证照标识", id.Text())
	}

	return ofdtest.Document(fields...).Sign(w.t, ofdtest.SignOptions{Value: value})
}

func (w *renewalWorld) addLicence(l licence) {
	w.writeSample(fmt.Sprint(rand.Text(), ".ofd"), w.sealLicence(l).Zip(w.t))
}

// rowOf returns the first row that has the certificate of signer.
func (w *renewalWorld) rowOf(rows []*enrol.Row, signer ofdtest.Identity) *enrol.Row {
	w.t.Helper()
	for _, row := range rows {
		if row.Certificate.Digest() == signer.Certificate.Digest() {
			return row
		}
	}

	w.t.Fatalf("no row for %s", signer.Certificate.SubjectText)
	return nil
}

// setGrantForSingleSigners changes the national list that the province has in memory.
func (w *renewalWorld) setGrantForSingleSigners(hasGrant bool) {
	w.province.NationalList.Provinces[0].SingleSigners = hasGrant
}

// namesOf returns the names in the rows' certificates.
func namesOf(rows []*enrol.Row) (names []string) {
	for _, row := range rows {
		name, _, _ := strings.Cut(strings.TrimPrefix(row.Certificate.SubjectText, "CN="), ",")
		names = append(names, name)
	}

	return names
}

func (w *renewalWorld) issueTimestamper() ofdtest.Identity {
	return w.ca.Issue(w.t, certs.Template{
		CommonName:       "时间戳",
		ExtendedKeyUsage: []string{certs.Timestamping},
		NotBefore:        daysFromNow(-10),
		NotAfter:         daysFromNow(400),
	})
}

// revokeNationally puts a certificate that the root has issued into the national list in memory.
func (w *renewalWorld) revokeNationally(owner ofdtest.Identity, reason certs.Reason) {
	entry := certs.RevokedEntry{SerialDER: owner.Certificate.SerialDER, RevokedAt: daysFromNow(-1), Reason: reason}
	crl := must(certs.MakeCRL(certs.CRLTemplate{
		Number:     big.NewInt(1),
		ThisUpdate: daysFromNow(-1),
		NextUpdate: daysFromNow(30),
		Entries:    []certs.RevokedEntry{entry},
	}, w.root.Certificate, w.root.Key))

	c := must(coordinator.Load(filepath.Join(w.province.Dir(), "..", "national")))
	must(0, c.MarkPublished())
	must(c.ImportCRL(must(certs.ParseCRL(crl)), now()))
	w.province.NationalList = must(c.DraftList(now()))
}

func (w *renewalWorld) removeRoot() {
	w.province.NationalList.Roots[0] = ofdtest.NewRootCA(w.t, "New root").Certificate
}
