package main

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"hash/adler32"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/qrcode/qrcodetest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

const codeMediaType = "application/vnd.hutong.qr+cwt"

// timeOfIssue is when the default credential was issued. That credential does not expire.
var timeOfIssue = onDay(5)

// A scenario is a world in which a credential is shown to the reader. Unless the steps change
// something, the credential is a valid HT1 code for the default licence.
type scenario struct {
	*world
	code codeDraft

	nationalEdits, listEdits []edit // applied to the first lists
	heartbeats               []byte // for the first head
	isPublished              bool

	query vector.Query // wantVerdict fills in the credential if it is missing
}

// A codeDraft is an HT1 code before it is signed. It is encoded here, so that a mistake in package
// qrcode cannot enter the vectors.
type codeDraft struct {
	province                       trust.Province
	issuedAt, notBefore, expiresAt trust.Time // omitted if 0
	version, kind                  int
	anchor, licenceType, authority string
	handle                         trusttest.Handle
	fields                         [][2]string

	key   *sm2sig.PrivateKey
	kid   []byte // if nil, derived from key
	chain []*certs.Certificate

	protected, unprotected, payload cborFields // edits of the maps
	externalAAD                     string

	signedBytes, signature, cose []byte // set by sign
}

// wantVerdict expects a result and a first reason for the credential that steps prepares. The
// vector's clock stays where steps leaves it.
func wantVerdict(result, reason string, steps func(*scenario)) func(*world) {
	return func(w *world) {
		s := &scenario{
			world: w,
			code: codeDraft{
				province:    shanghai,
				issuedAt:    timeOfIssue,
				version:     1,
				anchor:      anchorID,
				licenceType: credentialType,
				authority:   defaultAuthority,
				handle:      defaultHandle,
				fields:      [][2]string{},
				key:         w.authority.Key,
				externalAAD: codeMediaType,
			},
		}
		steps(s)
		if !s.isPublished {
			s.publish()
		}

		if s.query.Credential == nil {
			s.query.Credential = codeText(storedBlock(s.code.sign()))
		}

		s.query.Format = cmp.Or(s.query.Format, "HT1")
		w.want(s.query, result, reason)
	}
}

func wantValid(steps func(*scenario)) func(*world) { return wantVerdict("valid", "", steps) }

func wantNote(note string, steps func(*scenario)) func(*world) {
	return wantVerdict("valid", note, steps)
}

func wantInvalid(reason string, steps func(*scenario)) func(*world) {
	return wantVerdict("invalid", reason, steps)
}

func wantUnknown(reason string, steps func(*scenario)) func(*world) {
	return wantVerdict("indeterminate", reason, steps)
}

// publish offers the first national list, and Shanghai's first trust list and head with the leaves
// so far.
func (s *scenario) publish() {
	s.isPublished = true
	s.offerNational(accepted, s.nationalEdits...)
	s.signList(s.listEdits...)
	if s.heartbeats != nil {
		s.offerHead(accepted, set("heartbeats", s.heartbeats))
	} else {
		s.offerHead(accepted)
	}
}

// anchor returns the anchor that the default credential names. The pointer is valid until the trust
// list is published or another anchor is added.
func (s *scenario) anchor() *list.Anchor { return &s.NewAnchors[0] }

// addAnchor adds an issuer of the default type without status keys. The returned pointer is valid
// until the next anchor is added.
func (s *scenario) addAnchor(id, authority string, c *certs.Certificate) *list.Anchor {
	a := trusttest.Anchor(id, authority, c)
	a.CredentialTypes = []string{credentialType}
	s.NewAnchors = append(s.NewAnchors, a)
	return &s.NewAnchors[len(s.NewAnchors)-1]
}

// certify returns a certificate for the named key, with the default authority as its organization
// code.
func (s *scenario) certify(ca *trusttest.CA, name string) *certs.Certificate {
	return ca.Certify(certs.Template{CommonName: name, OrganizationCode: defaultAuthority}, key(name).Public())
}

// recertify gives the default anchor a new certificate for its key.
func (s *scenario) recertify(ca *trusttest.CA, t certs.Template) *certs.Certificate {
	t.CommonName = anchorID
	t.OrganizationCode = defaultAuthority
	s.authority.Certificate = ca.Certify(t, s.authority.Key.Public())
	s.anchor().Certificate = s.authority.Certificate.Raw
	return s.authority.Certificate
}

// addIntermediate lists a CA below the root with the role ca, and has it certify the default
// anchor's key.
func (s *scenario) addIntermediate(t certs.Template) *trusttest.CA {
	t.CommonName = "intermediate"
	t.IsCA = true
	ca := &trusttest.CA{Certificate: s.Root.Certify(t, key(t.CommonName).Public()), Key: key(t.CommonName)}
	s.recertify(ca, certs.Template{NotBefore: s.Root.Certificate.NotBefore, NotAfter: s.Root.Certificate.NotAfter})
	a := trusttest.BareAnchor("z-ca", ca.Certificate.Raw)
	a.Roles = []list.Role{list.RoleCA}
	s.NewAnchors = append(s.NewAnchors, a)
	return ca
}

// useCAAnchor turns the default anchor into a CA below parent that covers the default authority.
// The code carries a signer's certificate issued by that CA.
func (s *scenario) useCAAnchor(parent *trusttest.CA) *trusttest.CA {
	ca := parent.NewSubordinate("issuing CA")
	s.anchor().Certificate = ca.Certificate.Raw
	s.anchor().Subjects = []string{defaultAuthority}
	s.setSigner(key("signer"), s.certify(ca, "signer"))
	return ca
}

// setSigner sets the key that signs the code, and the certificates that the code carries.
func (s *scenario) setSigner(k *sm2sig.PrivateKey, chain ...*certs.Certificate) {
	s.code.key = k
	s.code.chain = chain
}

// selfSignedCert returns a self-signed certificate that is in force from a year before start to a
// year after it.
func selfSignedCert(t certs.Template, k *sm2sig.PrivateKey) *certs.Certificate {
	t.NotBefore = start - 365*day
	t.NotAfter = start + 365*day
	return must(certs.Parse(must(certs.CreateSelfSigned(rand.Reader, t, k))))
}

// shareSubjectKey makes the trust list name a subject key, which the reader has.
func (s *scenario) shareSubjectKey() {
	s.listEdits = append(s.listEdits, withSubjectKeys(newSubjectKey))
	s.vector.SubjectKeys = [][]byte{newSubjectKey}
}

// addField adds a printed field to the code's claims.
func (s *scenario) addField(name, value string) {
	s.code.fields = append(s.code.fields, [2]string{name, value})
}

// addIdentifier adds an identifier to the code's fields, and gives the code the matching handle.
func (s *scenario) addIdentifier(id string) {
	s.addField("证照标识", id)
	s.code.handle = handleOfIdentifier(newSubjectKey, id)
}

// setHeartbeats sets the default authority's heartbeat interval in seconds, and the heartbeat times
// that the first head reports for it.
func (s *scenario) setHeartbeats(interval uint32, firstAt, latestAt trust.Time) {
	s.anchor().StatusCoverage.Interval = interval
	s.heartbeats = onTimeRun(1, firstAt)
	if start-latestAt > trust.Time(interval) {
		s.heartbeats = overdueRun(1, latestAt)
	}
}

// onTimeRun returns a run of punctual authorities. firstAt may be zero.
func onTimeRun(count uint64, firstAt trust.Time) []byte { return heartbeatRun(2*count+1, firstAt) }

// overdueRun returns a run of overdue authorities. latestAt may be zero.
func overdueRun(count uint64, latestAt trust.Time) []byte { return heartbeatRun(2*count, latestAt) }

// heartbeatRun encodes a run for a head that is issued at start.
func heartbeatRun(countAndFlag uint64, t trust.Time) []byte {
	var age uint64
	if !t.IsZero() {
		age = uint64(start - t + 1)
	}

	return binary.AppendUvarint(binary.AppendUvarint(nil, countAndFlag), age)
}

// issuanceEvent signs the code, and returns the event that records its issuance.
func (s *scenario) issuanceEvent() statuslog.Event {
	s.code.sign()
	return eventAbout(
		statuslog.KindIssuance,
		subjectOfIssuance(s.code.signedBytes, s.code.signature),
		statusValid,
		timeOfIssue,
	)
}

// sign returns the COSE_Sign1. Only the first call signs, so later changes to the draft have no
// effect.
func (c *codeDraft) sign() []byte {
	if c.cose != nil {
		return c.cose
	}

	id := c.key.Public().ID()
	if c.kid == nil {
		c.kid = id[:8]
	}

	header := cborFields{1: -70001, 4: c.kid, 16: codeMediaType}
	var chain [][]byte
	for _, certificate := range c.chain {
		chain = append(chain, certificate.Raw)
	}

	if len(chain) == 1 {
		header[33] = chain[0]
	} else if len(chain) > 1 {
		header[33] = chain
	}

	claims := map[any]any{
		uint64(1): c.province,
		-70001:    []any{c.version, c.kind, c.anchor, c.licenceType, c.authority, c.handle[:], c.fields},
	}
	for k, t := range map[uint64]trust.Time{4: c.expiresAt, 5: c.notBefore, 6: c.issuedAt} {
		if t != 0 {
			claims[k] = int64(t)
		}
	}

	protected := encodeCBOR(c.protected.applyTo(header.applyTo(map[any]any{})))
	payload := encodeCBOR(c.payload.applyTo(claims))
	c.signedBytes = encodeCBOR([]any{"Signature1", protected, []byte(c.externalAAD), payload})
	c.signature = must(c.key.SignRaw(c.signedBytes))
	c.cose = encodeCBOR(cbor.Tag{
		Number:  18,
		Content: []any{protected, c.unprotected.applyTo(map[any]any{}), payload, c.signature},
	})
	return c.cose
}

// storedBlock returns a zlib stream with data in one stored block.
func storedBlock(data []byte) []byte {
	stream := binary.LittleEndian.AppendUint16([]byte{0x78, 1, 1}, uint16(len(data)))
	stream = binary.LittleEndian.AppendUint16(stream, ^uint16(len(data)))
	return binary.BigEndian.AppendUint32(append(stream, data...), adler32.Checksum(data))
}

func codeText(stream []byte) []byte { return []byte("HT1:" + qrcodetest.Base45(stream)) }
