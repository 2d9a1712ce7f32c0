package model_test

import (
	"bytes"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	credentialformats "github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	rulesProvince = "310000"
	// permitKey is the primary key that the files of the permit have in the table.
	permitKey = "the key of permit"
)

// A document is a sealed file that somebody may show at a counter. All exist from the start of a
// history, and none states an expiry date itself.
type document struct {
	name    string
	family  string // documents of different families have nothing to do with each other
	truth   model.Credential
	parsed  *credential.Credential
	content []byte

	identifier string         // of the licence that it is or shows; empty for a PDF of the permit
	ranges     []trust.Digest // of a PDF, the earliest first
}

// relatedNames returns the names under which an event can change the verdict on d.
func (d *document) relatedNames() []string {
	return append([]string{d.name, d.truth.ShownLicence, d.truth.EarlierRevision}, d.truth.LowerVersions...)
}

// A cast is everything that is signed before a history begins. It is immutable.
type cast struct {
	nationalList *national.Document
	province     *trusttest.Province
	authority    *trusttest.Authority
	subjectKeys  keyring // in the order in which the province starts to use them

	documents      []*document
	namesBySubject map[trust.Subject]string // the model's name for each subject, under every key
	unlistedFile   []byte                   // a PDF without an identifier, under a certificate that no list has
}

var (
	castOnce   sync.Once
	sharedCast *cast
)

func loadCast(t *testing.T) *cast {
	castOnce.Do(func() {
		sharedCast = newCast()
		sharedCast.addDocuments(t)
	})

	return sharedCast
}

func newCast() *cast {
	w := trusttest.NewWorld(trusttest.Config{Time: consensustest.StartTime})
	p := w.Admit(rulesProvince)
	c := &cast{province: p, namesBySubject: map[trust.Subject]string{}}
	c.authority = p.AddAuthority(trusttest.AuthorityConfig{ID: "bureau", Types: []string{licenceType}, Operated: true})
	c.nationalList = w.NextNational(func(l *national.List) { l.NextUpdate = l.Issued + year })

	// The keys are fixed, because subjects decide the order in which a connector sends events.
	for i := range byte(5) {
		secret := bytes.Repeat([]byte{i + 1}, statuslog.SubjectKeySize)
		c.subjectKeys = append(c.subjectKeys, must(statuslog.ReadSubjectKey(secret)))
	}

	p.ListLifetime = year
	p.NewAnchors[0].Formats = []string{ofd.Format, pdf.Format}
	p.NewAnchors[0].Roles = []list.Role{list.RoleIssuer, list.RoleSealMaker}
	p.NextList(func(l *list.List) { l.SubjectKeyDigest = c.subjectKeys[0].Digest() })
	return c
}

// newAuthoritySeal returns a seal that the authority has made for itself.
func newAuthoritySeal(a *trusttest.Authority, issuedAt trust.Time) []byte {
	info := ofdbuild.SealInfo{
		Version:   4,
		ID:        sealID,
		Name:      a.ID,
		Signers:   [][]byte{a.Certificate.Raw},
		CreatedAt: issuedAt,
		NotBefore: issuedAt,
		NotAfter:  issuedAt + year,
	}
	return must(ofdbuild.Sign(info.DER(), a.Key, a.Certificate.Raw))
}

func (c *cast) addDocuments(t *testing.T) {
	a := c.authority
	issuedAt := consensustest.StartTime - 60
	seal := newAuthoritySeal(a, issuedAt)

	add := func(name, family string, data []byte) *document {
		d := &document{name: name, family: family, parsed: must(credentialformats.ReadAs(string(data), "", nil))}
		d.content = data
		d.truth = model.Credential{
			Licence:   name,
			Anchor:    a.ID,
			Key:       a.ID,
			Authority: a.Code,
			Province:  rulesProvince,
			IssuedAt:  int64(issuedAt),
			IsUndated: true,
		}
		c.documents = append(c.documents, d)
		return d
	}

	addOFD := func(name, family, serial string, version int) *document {
		id := must(identifier.NewLicence(licenceType, a.Code, serial, version)).Text()
		files := must(ofdbuild.Document("证照标识", id).Seal(seal, a.Key, a.Certificate.Raw, issuedAt))
		d := add(name, family, must(files.Zip()))
		d.identifier = id
		for _, key := range c.subjectKeys {
			c.namesBySubject[key.Subject(id)] = name
		}

		return d
	}

	addPDF := func(name, family, shownLicence string, content pdfbuild.File) (*document, pdfbuild.File) {
		signer := ofdtest.Identity{Certificate: a.Certificate, Key: a.Key}
		value := ofdtest.Value{Form: ofdtest.FormV4, Signer: signer, Seal: seal, Time: issuedAt}
		file := pdftest.Seal(t, content, pdftest.SignatureSpec{Value: value})
		from, to := pdftest.ContentsRange(file.Data)

		d := add(name, family, file.Data)
		d.truth.IsFile = true
		d.truth.ShownLicence = shownLicence
		d.truth.HasLicenceKey = shownLicence == permitKey
		d.ranges = []trust.Digest{sm3.Sum(file.Data[:from], file.Data[to:])}
		for _, key := range c.subjectKeys {
			c.namesBySubject[key.FileSubject(d.ranges[0])] = name
		}

		return d, file
	}

	page := func(text string) pdfbuild.File { return pdfbuild.New(pdfbuild.Page{Lines: []string{text}}) }

	// A licence with an identifier, its second version, and a PDF of its first version.
	licence := addOFD("licence", "licence", "RULES1", 1)
	addOFD("licence-v2", "licence", "RULES1", 2).truth.LowerVersions = []string{"licence"}
	licencePDF, _ := addPDF("licence-pdf", "licence", "licence", page("licence"))
	licencePDF.identifier = licence.identifier

	// A permit without an identifier, a regenerated file of it, and the first file sealed again.
	permit, permitFile := addPDF("permit", "permit", permitKey, page("permit"))
	addPDF("permit-copy", "permit", permitKey, page("permit, regenerated"))
	resealed, _ := addPDF("permit-resealed", "permit", permitKey, permitFile)
	resealed.truth.EarlierRevision = "permit"
	resealed.ranges = []trust.Digest{permit.ranges[0], resealed.ranges[0]}
	keySubject := statement.LicenceKeySubject(c.subjectKeys[0], a.Code, statuslog.DefaultSource, permitKey)
	c.namesBySubject[keySubject] = permitKey

	// The permit as an OFD file, which has an identifier. Its row has only its path and the permit's key.
	addOFD("permit-ofd", "permit", "RULES3", 1)

	// A licence whose row is always valid, and which no operation touches.
	addOFD("bystander", "bystander", "RULES2", 1)

	renewal := ofdtest.Value{Signer: ofdtest.NewAuthority(t, a.Code).Signer}
	c.unlistedFile = pdftest.Seal(t, page("renewal"), pdftest.SignatureSpec{Value: renewal}).Data
}

// document returns the document with this name, or nil.
func (c *cast) document(name string) *document {
	for _, d := range c.documents {
		if d.name == name {
			return d
		}
	}

	return nil
}

// familyOf returns the family of a name in the model.
func (c *cast) familyOf(name string) string {
	if name == permitKey {
		return "permit"
	}

	return c.document(name).family
}
