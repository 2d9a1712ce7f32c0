package eseal

import (
	"bytes"

	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/digests"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/der"
)

// The versions of the seal and signature forms.
const (
	V1 = 1 // GM/T 0031-2014
	V4 = 4 // GB/T 38540-2020
	V5 = 5 // GM/T 0031-2025
)

// A Seal is an electronic seal (电子印章). Its fields are read-only, and its slices point into Raw.
type Seal struct {
	Version int    // V1, V4 or V5
	Raw     []byte // the whole DER

	HeaderVersion int
	Vendor        string // Vid of the header
	ID            string // esID
	Type          int    // 1: organization, 2: person; some vendors write 3
	Name          string

	// Signers lists the DER certificates that may use the seal. From V4 on, a seal may list
	// SignerDigests instead.
	Signers       [][]byte
	SignerDigests []SignerDigest

	CreatedAt, NotBefore, NotAfter trust.Time // the validity period includes both NotBefore and NotAfter

	PictureType   string
	Picture       []byte
	Width, Height int // millimetres
	Extensions    []Extension

	Maker     []byte // DER certificate of the seal maker (制章人)
	Timestamp []byte // V5 only; not verified; nil if absent
	Defects   []Defect

	signedData SignedData
}

// A SignerDigest names a signer's certificate.
type SignerDigest struct {
	Algorithm string // as encoded: "SM3", an OID or free text
	Value     []byte
}

// ParseSeal parses a seal. A seal of two elements is V1. With four or five elements, the header
// selects V4 or V5. The error is a *MalformedError or wraps ErrTooLarge.
func ParseSeal(data []byte) (*Seal, error) {
	r := newParseState(data, MaxSealSize, "seal").openDER(data, "seal")
	seal := &Seal{Raw: data}
	elementCount := r.countElements()
	switch elementCount {
	case 2:
		seal.Version = V1
	case 4, 5:
		seal.Version = V4
	default:
		r.failMalformed("seal: found %d elements, expected 2, 4 or 5", elementCount)
	}

	info, rawInfo := r.readElement(asn1.SEQUENCE, "eSealInfo")
	seal.readHeader(info.readSequence("header"))
	seal.ID = info.readText("esID")
	seal.readProperty(info.readSequence("property"))
	seal.readPicture(info.readSequence("picture"))
	seal.Extensions = info.readExtensions()
	info.expectEnd("eSealInfo")
	if seal.Version == V1 {
		r = r.readSequence("signInfo") // the second and last element
	}

	seal.readMaker(&r, rawInfo)
	if elementCount == 5 {
		seal.Timestamp = r.readTimestamp()
		r.addDefect(TimestampUnproved)
	}

	r.expectEnd("seal")
	seal.Defects = r.defects
	return valueOrError(seal, r)
}

func (s *Seal) readHeader(r reader) {
	if r.readText("header ID") != "ES" {
		r.addDefect(HeaderUnusual)
	}

	s.HeaderVersion = r.readInteger("header version")
	s.Vendor = r.readText("header Vid")
	r.expectEnd("header")
	switch {
	case s.Version == V1 && s.HeaderVersion >= V4, s.Version == V4 && s.HeaderVersion < V4:
		r.addDefect(HeaderUnusual)
	case s.HeaderVersion == V5:
		s.Version = V5
	case s.HeaderVersion > V5 || s.HeaderVersion < 0:
		r.failMalformed("header version %d: must be at most %d", s.HeaderVersion, V5)
	}
}

func (s *Seal) readProperty(r reader) {
	s.Type = r.readInteger("property type")
	s.Name = r.readText("property name")
	listType := 1
	timeTag := asn1.UTCTime
	if s.Version != V1 {
		listType = r.readInteger("certListType")
		timeTag = asn1.GeneralizedTime
	}

	s.readSigners(r.readSequence("certList"), listType)
	s.CreatedAt = r.readTime(timeTag, "createDate")
	s.NotBefore = r.readTime(timeTag, "validStart")
	s.NotAfter = r.readTime(timeTag, "validEnd")
	r.expectEnd("property")
}

// readSigners reads the list of signers. It relies on the tag of each entry, because one vendor
// writes a non-standard listType.
func (s *Seal) readSigners(r reader, listType int) {
	for n := 0; r.hasMore(); n++ {
		entryType := 1
		switch {
		case n == MaxSealSigners:
			r.failTooLarge("more than %d entries in certList", MaxSealSigners)
		case r.nextHasTag(asn1.SEQUENCE):
			entryType = 2
			entry := r.readSequence("certDigestList entry")
			s.SignerDigests = append(s.SignerDigests, SignerDigest{
				entry.readText("digest type"),
				entry.readOctets("digest value"),
			})
			entry.expectEnd("certDigestList entry")
		default:
			s.Signers = append(s.Signers, r.readOctets("certList entry"))
		}

		if entryType != listType {
			r.addDefect(ListTypeUnusual)
		}
	}
}

func (s *Seal) readPicture(r reader) {
	s.PictureType = r.readText("picture type")
	s.Picture = r.readOctets("picture data")
	s.Width = r.readInteger("picture width")
	s.Height = r.readInteger("picture height")
	r.expectEnd("picture")
}

// readMaker reads the maker's certificate, algorithm and signature. From V4 on, the maker signs
// eSealInfo alone. In V1 it signs a SEQUENCE of eSealInfo, the certificate and the algorithm. The
// seal does not contain the header of that SEQUENCE.
func (s *Seal) readMaker(r *reader, rawSealInfo []byte) {
	start := r.rest
	s.Maker = r.readOctets("maker's certificate")
	s.signedData.signatureOID = r.readOID("maker's signature algorithm")
	s.signedData.Message = rawSealInfo
	if s.Version == V1 && r.err == nil {
		s.signedData.Message = der.Sequence(rawSealInfo, start[:len(start)-len(r.rest)])
	}

	s.signedData.encodedSignature = r.readSignatureValue("maker's signature")
}

// AllowsSigner reports whether the seal lists the DER certificate as a signer. isCertain is false
// if nothing matches and the list contains a digest with an algorithm other than SM3.
func (s *Seal) AllowsSigner(certificate []byte) (allowed, isCertain bool) {
	isCertain = true
	for _, signer := range s.Signers {
		if bytes.Equal(signer, certificate) {
			return true, true
		}
	}

	digest := sm3.Sum(certificate)
	for _, d := range s.SignerDigests {
		// Vendors choose the label: sandy3lu/stamp writes free text. A value that equals the SM3
		// identifies the certificate, whatever the label says.
		if bytes.Equal(d.Value, digest[:]) {
			return true, true
		}

		if digests.LookupName(d.Algorithm) != digests.SM3 {
			isCertain = false
		}
	}

	return false, isCertain
}
