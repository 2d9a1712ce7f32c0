package list_test

import (
	"bytes"
	"compress/gzip"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"maps"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// TestRecordFindings writes a list of unusual certificates and its findings to $RECORD_DIR. Each
// anchor's name describes its certificate.
func TestRecordFindings(t *testing.T) {
	l := newFirstList()
	add := func(name string, certificate []byte) *list.Anchor {
		a := newAnchor(fmt.Sprintf("odd-%04d", len(l.Anchors)), certificate)
		a.Name = name
		a.CRLs = []string{"http://crl.example/1.crl"}
		l.Anchors = append(l.Anchors, a)
		return &l.Anchors[len(l.Anchors)-1]
	}

	leaf := leafWithManyExtensions()
	for name, tbs := range map[string][]byte{"leaf": leaf, "CA": childrenOf(testPKI().sub)[0]} {
		variants := mutateDER(name, tbs)
		delete(variants, name+" missing")
		for _, description := range slices.Sorted(maps.Keys(variants)) {
			add(description, signWithCA(variants[description]))
		}
	}

	for name, publicKey := range map[string]any{
		"RSA 1024": must(rsa.GenerateKey(rand.Reader, 1024)).Public(),
		"RSA 2048": must(rsa.GenerateKey(rand.Reader, 2048)).Public(),
		"P-256":    must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)).Public(),
		"P-384":    must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader)).Public(),
		"Ed25519":  ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public(),
	} {
		fields := childrenOf(leaf)
		fields[6] = must(x509.MarshalPKIXPublicKey(publicKey))
		add(name, signWithCA(encodeDER(sequenceTag, fields...)))
	}

	plain := signWithCA(leaf)
	parts := childrenOf(plain)
	for description, signature := range mutateDER("signature", contentOf(parts[2])[1:]) {
		add(description, encodeDER(sequenceTag, leaf, parts[1], encodeDER(asn1.TagBitString, []byte{0}, signature)))
	}

	rawSignature := encodeDER(asn1.TagBitString, []byte{0}, must(testKey(11).SignRaw(leaf)))
	add("raw signature", encodeDER(sequenceTag, leaf, parts[1], rawSignature))
	add("trailing byte", append(slices.Clip(plain), 0))
	add("national root", testPKI().root)
	add("unknown root", testPKI().stranger)
	add("type not granted", plain).CredentialTypes = []string{"999"}
	add("foreign authority", plain).Authority = "11330000MB0000000A"
	add("end entity with subjects", plain).Subjects = []string{"91310000XX"}
	add("seal maker and timestamps", plain).Roles = []list.Role{list.RoleSealMaker, list.RoleTimestamp}
	add("withdrawn", plain).Status = list.Withdrawn
	add("no coverage", plain).StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	add("positive coverage", plain).StatusCoverage.PositiveSince = start
	stolen := add("stolen", plain)
	stolen.CompromisedSince = start
	stolen.LastTrustedIndex = new(uint64(1))

	doc := signWithQuorum(t, l)
	nationalEntry := newNationalEntry()
	nationalEntry.Algorithms = []string{"SM2", "RS256"}
	findings := list.ComputeFindings(doc, nationalEntry, []*certs.Certificate{rootCert()})
	t.Logf("%d anchors are accepted and %d rejected", findings.AcceptedCount, findings.RefusedCount)

	var data bytes.Buffer
	writer := must(gzip.NewWriterLevel(&data, gzip.BestCompression))
	must(0, cbor.NewEncoder(writer).Encode(map[string]any{
		"List":          doc.Raw,
		"NationalEntry": must(strictjson.Marshal(nationalEntry)),
		"Root":          testPKI().root,
		"Findings":      findings,
		"Summary":       must(cbor.Marshal(doc.Summary())),
		"Signers":       must(cbor.Marshal(doc.Signers())),
	}))
	must(0, writer.Close())
	must(0, os.WriteFile(filepath.Join(os.Getenv("RECORD_DIR"), "findings.gz"), data.Bytes(), 0o644))
}

// leafWithManyExtensions returns the tbsCertificate of an end entity below the provincial CA.
func leafWithManyExtensions() []byte {
	// crypto/x509 encodes the name and the extensions. The other fields come from SM2 certificates.
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject: pkix.Name{
			CommonName:   "电子印章",
			Organization: []string{"Test  Bureau"},
			SerialNumber: "11310000002420084Y",
		},
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
		DNSNames:              []string{"seal.example"},
		CRLDistributionPoints: []string{"http://crl.example/1.crl", "ldap://ldap.example/cn=crl1,o=CA"},
		ExtraExtensions: []pkix.Extension{{
			Id:    asn1.ObjectIdentifier{1, 2, 156, 10260, 4, 1, 4}, // organizationCode of GM/T 0015
			Value: must(asn1.Marshal("11310000002420084Y")),
		}},
	}
	signer := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	donor := must(x509.CreateCertificate(rand.Reader, template, template, signer.Public(), signer))
	donorFields := childrenOf(childrenOf(donor)[0])

	fields := childrenOf(childrenOf(testPKI().sub)[0])
	fields[5] = donorFields[5]
	fields[6] = must(certs.Parse(testPKI().leaf)).RawSPKI
	fields[7] = donorFields[7]
	return encodeDER(sequenceTag, fields...)
}

func signWithCA(tbs []byte) []byte {
	algorithm := childrenOf(testPKI().sub)[1]
	return encodeDER(sequenceTag, tbs, algorithm, encodeDER(asn1.TagBitString, []byte{0}, must(testKey(11).Sign(tbs))))
}

// mutateDER returns variants of an element by their descriptions. In each variant, one element of
// the tree has one of the mistakes that encoders make.
func mutateDER(path string, element []byte) map[string][]byte {
	tag := element[0]
	content := contentOf(element)
	variants := map[string][]byte{
		path + " missing":  nil,
		path + " repeated": slices.Concat(element, element),
		path + " empty":    encodeDER(tag),
	}

	if children := childrenOf(element); children != nil {
		variants[path+" with NULL"] = encodeDER(tag, content, asn1.NullBytes)
		for i, child := range children {
			for description, variant := range mutateDER(fmt.Sprint(path, ".", i), child) {
				variants[description] = encodeDER(tag, slices.Replace(slices.Clone(children), i, i+1, variant)...)
			}
		}

		return variants
	}

	variants[path+" with a leading zero"] = encodeDER(tag, []byte{0}, content)
	variants[path+" with a long length"] = slices.Concat([]byte{tag, 0x81, byte(len(content))}, content)
	if last := len(content) - 1; last >= 0 {
		variants[path+" decremented"] = encodeDER(tag, content[:last], []byte{content[last] - 1})
		variants[path+" incremented"] = encodeDER(tag, content[:last], []byte{content[last] + 1})
		variants[path+" with the top bit flipped"] = encodeDER(tag, []byte{content[0] ^ 0x80}, content[1:])
	}

	switch tag {
	case asn1.TagUTF8String, asn1.TagPrintableString:
		variants[path+" in upper case"] = encodeDER(tag, bytes.ToUpper(content))
		variants[path+" with a trailing space"] = encodeDER(tag, content, []byte(" "))
		for _, other := range []byte{asn1.TagPrintableString, asn1.TagT61String, asn1.TagIA5String, asn1.TagBMPString} {
			variants[fmt.Sprint(path, " with tag ", other)] = encodeDER(other, content)
		}
	case asn1.TagUTCTime:
		variants[path+" without seconds"] = encodeDER(tag, content[:10], []byte("Z"))
		variants[path+" in Beijing time"] = encodeDER(tag, content[:12], []byte("+0800"))
		variants[path+" generalized"] = encodeDER(asn1.TagGeneralizedTime, []byte("20"), content)
		variants[path+" fractional"] = encodeDER(asn1.TagGeneralizedTime, []byte("20"), content[:12], []byte(".5Z"))
	}

	return variants
}

const (
	constructedBit = 0x20
	sequenceTag    = asn1.TagSequence | constructedBit
)

func encodeDER(tag byte, content ...[]byte) []byte {
	element := must(asn1.Marshal(slices.Concat(content...)))
	element[0] = tag
	return element
}

func contentOf(element []byte) []byte {
	var value asn1.RawValue
	must(asn1.Unmarshal(element, &value))
	return value.Bytes
}

// childrenOf returns the elements within a constructed element or an OCTET STRING, or nil.
func childrenOf(element []byte) (children [][]byte) {
	if element[0]&constructedBit == 0 && element[0] != asn1.TagOctetString {
		return nil
	}

	for rest := contentOf(element); len(rest) > 0; {
		var child asn1.RawValue
		var err error
		if rest, err = asn1.Unmarshal(rest, &child); err != nil {
			return nil
		}

		children = append(children, child.FullBytes)
	}

	return children
}
