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

	Created, From, Until trust.Time // the validity includes both From and Until

	PictureType   string
	Picture       []byte
	Width, Height int // millimetres
	Extensions    []Extension

	Maker     []byte // DER certificate of the seal maker (制章人)
	TimeStamp []byte // V5 only; not verified; nil if absent
	Defects   []Defect

	signed Signed
}

// A SignerDigest names a signer's certificate.
type SignerDigest struct {
	Algorithm string // as encoded: "SM3" or an OID
	Value     []byte
}

// ParseSeal parses a seal. A seal of two elements is V1. With four or five elements, the header
// selects V4 or V5. The error is a *MalformedError or wraps ErrTooLarge.
func ParseSeal(data []byte) (*Seal, error) {
	r := within(data, MaxSealSize, "seal").open(data, "seal")
	s := &Seal{Raw: data}
	elements := r.count()
	switch elements {
	case 2:
		s.Version = V1
	case 4, 5:
		s.Version = V4
	default:
		r.malformed("seal of %d elements, want 2, 4 or 5", elements)
	}

	info, rawInfo := r.element(asn1.SEQUENCE, "eSealInfo")
	s.readHeader(info.sequence("header"))
	s.ID = info.text("esID")
	s.readProperty(info.sequence("property"))
	s.readPicture(info.sequence("picture"))
	s.Extensions = info.extensions()
	info.end("eSealInfo")
	if s.Version == V1 {
		r = r.sequence("signInfo") // the second and last element
	}

	s.readMaker(&r, rawInfo)
	if elements == 5 {
		s.TimeStamp = r.timeStamp()
		r.note(TimeStampUnproved)
	}

	r.end("seal")
	s.Defects = r.defects
	return result(s, r)
}

func (s *Seal) readHeader(r reader) {
	if r.text("header ID") != "ES" {
		r.note(HeaderUnusual)
	}

	s.HeaderVersion = r.integer("header version")
	s.Vendor = r.text("header Vid")
	r.end("header")
	switch {
	case s.Version == V1 && s.HeaderVersion >= V4, s.Version == V4 && s.HeaderVersion < V4:
		r.note(HeaderUnusual)
	case s.HeaderVersion == V5:
		s.Version = V5
	case s.HeaderVersion > V5 || s.HeaderVersion < 0:
		r.malformed("header version %d, want at most %d", s.HeaderVersion, V5)
	}
}

func (s *Seal) readProperty(r reader) {
	s.Type = r.integer("property type")
	s.Name = r.text("property name")
	listType := 1
	timeTag := asn1.UTCTime
	if s.Version != V1 {
		listType = r.integer("certListType")
		timeTag = asn1.GeneralizedTime
	}

	s.readSigners(r.sequence("certList"), listType)
	s.Created = r.time(timeTag, "createDate")
	s.From = r.time(timeTag, "validStart")
	s.Until = r.time(timeTag, "validEnd")
	r.end("property")
}

// readSigners goes by the tag of each entry, because one vendor writes a listType of its own.
func (s *Seal) readSigners(r reader, listType int) {
	for n := 0; r.more(); n++ {
		kind := 1
		switch {
		case n == MaxCertificates:
			r.tooLarge("more than %d entries in certList", MaxCertificates)
		case r.peek(asn1.SEQUENCE):
			kind = 2
			entry := r.sequence("certDigestList entry")
			s.SignerDigests = append(s.SignerDigests, SignerDigest{
				entry.text("digest type"),
				entry.octets("digest value"),
			})
			entry.end("certDigestList entry")
		default:
			s.Signers = append(s.Signers, r.octets("certList entry"))
		}

		if kind != listType {
			r.note(ListTypeUnusual)
		}
	}
}

func (s *Seal) readPicture(r reader) {
	s.PictureType = r.text("picture type")
	s.Picture = r.octets("picture data")
	s.Width = r.integer("picture width")
	s.Height = r.integer("picture height")
	r.end("picture")
}

// readMaker reads the maker's certificate, algorithm and signature. From V4 on, the maker signs
// eSealInfo alone. In V1 it signs a SEQUENCE of eSealInfo, the certificate and the algorithm. The
// seal does not contain the header of that SEQUENCE.
func (s *Seal) readMaker(r *reader, info []byte) {
	before := r.rest
	s.Maker = r.octets("maker's certificate")
	s.signed.algorithm = r.oid("maker's signature algorithm")
	s.signed.Message = info
	if s.Version == V1 && r.err == nil {
		s.signed.Message = der.Sequence(info, before[:len(before)-len(r.rest)])
	}

	s.signed.value = r.signatureValue("maker's signature")
}

// Allows reports whether the seal lists the DER certificate as a signer. known is false if nothing
// matches and the list contains a digest with an algorithm other than SM3.
func (s *Seal) Allows(certificate []byte) (allowed, known bool) {
	known = true
	for _, signer := range s.Signers {
		if bytes.Equal(signer, certificate) {
			return true, true
		}
	}

	digest := sm3.Sum(certificate)
	for _, d := range s.SignerDigests {
		if digests.Named(d.Algorithm) != digests.SM3 {
			known = false
		} else if bytes.Equal(d.Value, digest[:]) {
			return true, true
		}
	}

	return false, known
}
