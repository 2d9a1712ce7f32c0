package ofdbuild

import (
	"cmp"

	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/der"
)

// SM2WithSM3 is the OID of the signature algorithm.
var SM2WithSM3 = []int{1, 2, 156, 10197, 1, 501}

// SealInfo describes eSealInfo, the part of a seal that its maker signs.
type SealInfo struct {
	Version                        int    // 1, 4 or 5
	ID                             string // the esID; default: seal-1
	Name                           string
	Signers                        [][]byte // certificates that may use the seal, in DER
	ListDigests                    bool     // list SM3 digests instead of the certificates (v4, v5)
	CreatedAt, NotBefore, NotAfter trust.Time
	Extensions                     [][]byte // in DER
	Picture                        Picture  // default: a few bytes that no viewer can draw
}

// A Picture is the impression of a seal, 40 mm square.
type Picture struct {
	Type string // such as PNG or OFD
	Data []byte
}

// DER returns the encoding of s. Pass it to Sign to make a v4 or v5 seal.
func (s SealInfo) DER() []byte {
	const (
		typeOrganization = 1
		pictureSizeMM    = 40
	)
	listType := 1
	encodeTime := der.GeneralizedTime
	if s.ListDigests {
		listType = 2
	}

	if s.Version == 1 {
		encodeTime = der.UTCTime
	}

	signers := make([][]byte, len(s.Signers))
	for i, certificate := range s.Signers {
		signers[i] = der.OctetString(certificate)
		if s.ListDigests {
			sum := sm3.Sum(certificate)
			signers[i] = der.Sequence(der.Element(asn1.PrintableString, []byte("SM3")), der.OctetString(sum[:]))
		}
	}

	header := der.Sequence(der.IA5String("ES"), der.Int(s.Version), der.IA5String("HUTONG"))
	property := der.Sequence(
		der.Int(typeOrganization),
		der.Element(asn1.UTF8String, []byte(s.Name)),
		der.If(s.Version != 1, der.Int(listType)),
		der.Sequence(signers...),
		encodeTime(s.CreatedAt),
		encodeTime(s.NotBefore),
		encodeTime(s.NotAfter),
	)
	image := s.Picture
	if image.Data == nil {
		image = Picture{"PNG", []byte("picture")}
	}

	picture := der.Sequence(
		der.IA5String(image.Type),
		der.OctetString(image.Data),
		der.Int(pictureSizeMM),
		der.Int(pictureSizeMM),
	)
	return der.Sequence(
		header,
		der.IA5String(cmp.Or(s.ID, "seal-1")),
		property,
		picture,
		der.If(len(s.Extensions) > 0, der.Sequence(s.Extensions...)),
	)
}

// Sign returns content followed by the signer's certificate and signature. GB/T 38540 uses this
// form for seals and for signed values.
func Sign(content []byte, key *sm2sig.PrivateKey, certificate []byte) ([]byte, error) {
	signature, err := key.Sign(content)
	if err != nil {
		return nil, err
	}

	return der.Sequence(content, der.OctetString(certificate), der.OID(SM2WithSM3...), der.BitString(signature)), nil
}

// EncodeToSign returns the signed part of a v4 signature over data, which propertyInfo names. Pass
// it to Sign.
func EncodeToSign(seal []byte, signedAt trust.Time, data []byte, propertyInfo string) []byte {
	sum := sm3.Sum(data)
	return der.Sequence(
		der.Int(4),
		seal,
		der.GeneralizedTime(signedAt),
		der.BitString(sum[:]),
		der.IA5String(propertyInfo),
	)
}

// Seal returns the package with a v4 signature that uses seal and covers every file but the
// signature list.
func (f Files) Seal(
	seal []byte,
	key *sm2sig.PrivateKey,
	certificate []byte,
	signedAt trust.Time,
	stampAnnots ...string,
) (Files, error) {
	f, dir := f.AddSignatureEntry("Seal", "")
	xml := SignedInfo{DateTime: signedAt.Std().Format(TimeLayout), StampAnnots: stampAnnots}.XML(f)
	value, err := Sign(EncodeToSign(seal, signedAt, xml, "/"+dir+"Signature.xml"), key, certificate)
	return append(f, File{dir + "Signature.xml", xml}, File{dir + "SignedValue.dat", value}), err
}
