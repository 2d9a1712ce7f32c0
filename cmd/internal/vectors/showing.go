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

// timeOfIssue is that of the usual credential. It has no end.
var timeOfIssue = onDay(5)

// A showing is a world in which a credential is shown. Unless its steps change something, that is a
// valid HT1 code of the usual licence.
type showing struct {
	*world
	code codeDraft

	nationalEdits, listEdits []edit // of the first lists
	heartbeats               []byte // of the first head
	published                bool

	query vector.Query // shown completes it, unless it has a credential
}

// A codeDraft is an HT1 code before it is signed. It is encoded here, so that a mistake in package
// qrcode cannot enter the vectors.
type codeDraft struct {
	province                     trust.Province
	issued, notBefore, expires   trust.Time // 0: absent
	version, kind                int
	anchor, licenceType, claimed string // claimed is the authority
	handle                       trusttest.Handle
	face                         [][2]string

	key     *sm2sig.PrivateKey
	kid     []byte // nil: that of key
	carried []*certs.Certificate

	protected, unprotected, payload cborFields // edits of the maps
	externalAAD                     string

	signed, signature, cose []byte // set by sign
}

// shown expects a result and a first reason for the credential that steps prepares. The vector's
// clock is where steps leaves it.
func shown(result, reason string, steps func(*showing)) func(*world) {
	return func(w *world) {
		s := &showing{
			world: w,
			code: codeDraft{
				province:    shanghai,
				issued:      timeOfIssue,
				version:     1,
				anchor:      anchorID,
				licenceType: credentialType,
				claimed:     usualAuthority,
				handle:      handle,
				face:        [][2]string{},
				key:         w.authority.Key,
				externalAAD: codeMediaType,
			},
		}
		steps(s)
		if !s.published {
			s.publish()
		}

		if s.query.Credential == nil {
			s.query.Credential = codeText(storedBlock(s.code.sign()))
		}

		s.query.Format = cmp.Or(s.query.Format, "HT1")
		w.want(s.query, result, reason)
	}
}

func shownValid(steps func(*showing)) func(*world) { return shown("valid", "", steps) }

func shownNoted(note string, steps func(*showing)) func(*world) { return shown("valid", note, steps) }

func shownInvalid(reason string, steps func(*showing)) func(*world) {
	return shown("invalid", reason, steps)
}

func shownUnknown(reason string, steps func(*showing)) func(*world) {
	return shown("indeterminate", reason, steps)
}

// publish offers the first national list, and Shanghai's first trust list and head with the leaves
// so far.
func (s *showing) publish() {
	s.published = true
	s.national(accepted, s.nationalEdits...)
	s.list(s.listEdits...)
	if s.heartbeats != nil {
		s.head(accepted, set("heartbeats", s.heartbeats))
	} else {
		s.head(accepted)
	}
}

// anchor returns the anchor that the usual credential names, until the trust list is published or
// gains another.
func (s *showing) anchor() *list.Anchor { return &s.NewAnchors[0] }

// addAnchor adds an issuer of the usual type without status keys, and returns it until the next one
// is added.
func (s *showing) addAnchor(id, authority string, c *certs.Certificate) *list.Anchor {
	a := trusttest.Anchor(id, authority, c)
	a.CredentialTypes = []string{credentialType}
	s.NewAnchors = append(s.NewAnchors, a)
	return &s.NewAnchors[len(s.NewAnchors)-1]
}

// certify returns a certificate for the key with a name. It has the usual authority as its
// organization code.
func (s *showing) certify(ca *trusttest.CA, name string) *certs.Certificate {
	return ca.Certify(certs.Template{CommonName: name, OrganizationCode: usualAuthority}, key(name).Public())
}

// recertify gives the usual anchor another certificate for its key.
func (s *showing) recertify(ca *trusttest.CA, t certs.Template) *certs.Certificate {
	t.CommonName = anchorID
	t.OrganizationCode = usualAuthority
	s.authority.Certificate = ca.Certify(t, s.authority.Key.Public())
	s.anchor().Certificate = s.authority.Certificate.Raw
	return s.authority.Certificate
}

// belowListedCA lists a CA below the root with the role ca, and lets it certify the usual anchor's key.
func (s *showing) belowListedCA(t certs.Template) *trusttest.CA {
	t.CommonName = "intermediate"
	t.IsCA = true
	ca := &trusttest.CA{Certificate: s.Root.Certify(t, key(t.CommonName).Public()), Key: key(t.CommonName)}
	s.recertify(ca, certs.Template{NotBefore: s.Root.Certificate.NotBefore, NotAfter: s.Root.Certificate.NotAfter})
	a := trusttest.BareAnchor("z-ca", ca.Certificate.Raw)
	a.Roles = []list.Role{list.RoleCA}
	s.NewAnchors = append(s.NewAnchors, a)
	return ca
}

// anchorIsCA makes the usual anchor a CA below parent that covers the usual authority. The code
// carries a signer's certificate from it.
func (s *showing) anchorIsCA(parent *trusttest.CA) *trusttest.CA {
	ca := parent.NewSubordinate("issuing CA")
	s.anchor().Certificate = ca.Certificate.Raw
	s.anchor().Subjects = []string{usualAuthority}
	s.carry(key("signer"), s.certify(ca, "signer"))
	return ca
}

// carry lets a key sign the code, which carries the certificates.
func (s *showing) carry(k *sm2sig.PrivateKey, chain ...*certs.Certificate) {
	s.code.key = k
	s.code.carried = chain
}

// selfCertified returns a self-signed certificate that is in force from a year before start to a
// year after it.
func selfCertified(t certs.Template, k *sm2sig.PrivateKey) *certs.Certificate {
	t.NotBefore = start - 365*day
	t.NotAfter = start + 365*day
	return must(certs.Parse(must(certs.CreateSelfSigned(rand.Reader, t, k))))
}

// shareSubjectKey lets the trust list name a subject key, which the reader has.
func (s *showing) shareSubjectKey() {
	s.listEdits = append(s.listEdits, namesSubjectKeys(newSubjectKey))
	s.v.SubjectKeys = [][]byte{newSubjectKey}
}

// states adds a face claim.
func (s *showing) states(name, value string) {
	s.code.face = append(s.code.face, [2]string{name, value})
}

// statesIdentifier adds an identifier to the face, and gives the code the handle that belongs to it.
func (s *showing) statesIdentifier(id string) {
	s.states("证照标识", id)
	s.code.handle = handleOfName(newSubjectKey, id)
}

// confirms gives the usual authority a heartbeat interval in seconds, and its times in the first head.
func (s *showing) confirms(interval uint32, first, latest trust.Time) {
	s.anchor().StatusCoverage.Interval = interval
	s.heartbeats = heartbeatEntry(first, latest)
}

// heartbeatEntry returns an entry of heartbeats for a head that is issued at start.
func heartbeatEntry(first, latest trust.Time) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(nil, uint64(start-latest+1)), uint64(start-first))
}

// issuance signs the code, and returns the event that it was issued.
func (s *showing) issuance() statuslog.Event {
	s.code.sign()
	return eventAbout(statuslog.KindIssuance, subjectOfIssuance(s.code.signed, s.code.signature), isValid, timeOfIssue)
}

// sign returns the COSE_Sign1. Only the first call signs, so later changes of the draft have no effect.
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
	for _, certificate := range c.carried {
		chain = append(chain, certificate.Raw)
	}

	if len(chain) == 1 {
		header[33] = chain[0]
	} else if len(chain) > 1 {
		header[33] = chain
	}

	claims := map[any]any{
		uint64(1): c.province,
		-70001:    []any{c.version, c.kind, c.anchor, c.licenceType, c.claimed, c.handle[:], c.face},
	}
	for k, t := range map[uint64]trust.Time{4: c.expires, 5: c.notBefore, 6: c.issued} {
		if t != 0 {
			claims[k] = int64(t)
		}
	}

	protected := encodeCBOR(c.protected.putInto(header.putInto(map[any]any{})))
	payload := encodeCBOR(c.payload.putInto(claims))
	c.signed = encodeCBOR([]any{"Signature1", protected, []byte(c.externalAAD), payload})
	c.signature = must(c.key.SignRaw(c.signed))
	c.cose = encodeCBOR(cbor.Tag{
		Number:  18,
		Content: []any{protected, c.unprotected.putInto(map[any]any{}), payload, c.signature},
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
