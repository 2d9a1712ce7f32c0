package tlcp

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// A handshake is the state of one full handshake (GB/T 38636, 6.4.4). Each side is a fixed sequence
// of steps, and each step names the message that it expects, so a peer cannot skip or reorder any.
type handshake struct {
	*Conn
	ctx      context.Context
	identity *Identity
	caPool   *CAPool

	transcript []byte // all messages so far
	unread     []byte // received handshake bytes that are not yet in transcript
	flight     []byte // records that flush sends in one write

	clientRandom, serverRandom  []byte
	certRequested               bool // whether the server asked for certificates
	masterSecret                []byte
	nextInCipher, nextOutCipher recordCipher
}

func (h *handshake) run() error {
	if slices.ContainsFunc(h.config.Suites, func(s Suite) bool { return s != GCM && s != CBC }) {
		return errNoCommonSuite
	}

	if h.config.Identity != nil {
		h.identity = h.config.Identity()
	}

	if h.config.Authorities != nil {
		h.caPool = h.config.Authorities()
	}

	for _, step := range h.steps() {
		if err := step(); err != nil {
			return err
		}
	}

	return nil
}

func (h *handshake) steps() []func() error {
	if h.isClient {
		return []func() error{
			h.sendClientHello, h.readServerHello, h.readCertificates, h.readServerKeyExchange,
			h.readServerHelloDone, h.sendClientKeyExchange, h.sendFinished, h.readFinished,
		}
	}

	return []func() error{
		h.readClientHello,
		h.sendServerHello,
		h.readCertificates,
		h.readClientKeyExchange,
		h.readFinished,
		h.sendFinished,
	}
}

func (h *handshake) transcriptHash() []byte {
	sum := sm3.Sum(h.transcript)
	return sum[:]
}

// newRandom returns the time in seconds and 28 random bytes.
func (h *handshake) newRandom() []byte {
	random := make([]byte, randomSize)
	binary.BigEndian.PutUint32(random, uint32(h.config.now().Unix()))
	_, _ = rand.Read(random[4:]) // never fails
	return random
}

func newPremaster() []byte {
	secret := make([]byte, secretSize)
	binary.BigEndian.PutUint16(secret, protocolVersion)
	_, _ = rand.Read(secret[2:]) // never fails
	return secret
}

func (h *handshake) queueMessage(messageType byte, body []byte) {
	start := len(h.transcript)
	h.transcript = append(append(h.transcript, messageType), vector24(body)...)
	h.flight = h.out.appendRecords(h.flight, recordHandshake, h.transcript[start:])
}

func (h *handshake) flush() error {
	_, err := h.conn.Write(h.flight)
	h.flight = h.flight[:0]
	return err
}

// fillUnread reads records until unread has n bytes.
func (h *handshake) fillUnread(n int) error {
	for len(h.unread) < n {
		fragment, err := h.in.readRecord(recordHandshake)
		if err != nil {
			return err
		}

		h.unread = append(h.unread, fragment...)
	}

	return nil
}

// readMessage returns the body of the next message, which must be of the wanted type. The body
// stays valid after later reads.
func (h *handshake) readMessage(wantType byte) ([]byte, error) {
	if err := h.fillUnread(4); err != nil {
		return nil, err
	}

	bodyLen := int(binary.BigEndian.Uint32(h.unread) & 0xffffff)
	switch {
	case h.unread[0] != wantType:
		return nil, errUnexpectedMessage
	case bodyLen > maxMessageBytes:
		return nil, errTooLarge
	}

	if err := h.fillUnread(4 + bodyLen); err != nil {
		return nil, err
	}

	message := h.unread[:4+bodyLen]
	h.transcript = append(h.transcript, message...)
	h.unread = h.unread[4+bodyLen:]
	return message[4:], nil
}

// readVector reads a message that consists of one vector.
func (h *handshake) readVector(wantType byte) ([]byte, error) {
	body, err := h.readMessage(wantType)
	if err != nil {
		return nil, err
	}

	return parseVector16(body)
}

func (h *handshake) readCertificates() error {
	if !h.isClient && !h.certRequested {
		return nil
	}

	body, err := h.readMessage(typeCertificate)
	if err != nil {
		return err
	}

	rawCerts, err := parseCertificates(body)
	if err != nil {
		return err
	}

	if !h.isClient && len(rawCerts) == 0 {
		if h.config.ClientAuth == OptionalClientCert {
			return nil
		}

		return errNoClientCertificate
	}

	if h.state.Peer, err = h.verifyPeer(rawCerts); err != nil && !errors.Is(err, ErrRevoked) {
		return localError{alertBadCertificate, err}
	}

	return err
}

// signedParameters returns the message that the server signs in ServerKeyExchange.
func (h *handshake) signedParameters(encryptCert *certs.Certificate) []byte {
	return slices.Concat(h.clientRandom, h.serverRandom, vector24(encryptCert.Raw))
}

// withKeySlot calls use, which needs a private key. A server first waits for this peer's turn: see
// Config.AcquireKey.
func (h *handshake) withKeySlot(use func() ([]byte, error)) ([]byte, error) {
	if !h.isClient && h.config.AcquireKey != nil {
		release, err := h.config.AcquireKey(h.ctx, h.RemoteAddr())
		if err != nil {
			return nil, err
		}
		defer release()
	}

	return use()
}

func (h *handshake) queueSignature(messageType byte, message []byte) error {
	signature, err := h.withKeySlot(func() ([]byte, error) { return h.identity.SignKey.Sign(message) })
	if err != nil {
		return localError{alertInternalError, err}
	}

	h.queueMessage(messageType, vector16(signature))
	return nil
}

func (h *handshake) deriveKeys(premaster []byte) {
	h.masterSecret = prf(secretSize, premaster, []byte("master secret"), h.clientRandom, h.serverRandom)
	h.nextInCipher, h.nextOutCipher = deriveRecordCiphers(h.state.Suite, h.masterSecret, h.clientRandom, h.serverRandom)
	if h.isClient {
		h.nextInCipher, h.nextOutCipher = h.nextOutCipher, h.nextInCipher
	}
}

func (h *handshake) finishedVerifyData(forClient bool) []byte {
	if forClient {
		return prf(finishedSize, h.masterSecret, []byte("client finished"), h.transcriptHash())
	}

	return prf(finishedSize, h.masterSecret, []byte("server finished"), h.transcriptHash())
}

func (h *handshake) sendFinished() error {
	h.flight = h.out.appendRecords(h.flight, recordChangeCipherSpec, []byte{1})
	h.out.cipher = h.nextOutCipher
	h.queueMessage(typeFinished, h.finishedVerifyData(h.isClient))
	return h.flush()
}

func (h *handshake) readFinished() error {
	if len(h.unread) > 0 { // unprotected bytes must not become a part of Finished
		return errUnexpectedMessage
	}

	changeCipherSpec, err := h.in.readRecord(recordChangeCipherSpec)
	if err != nil {
		return err
	}

	if len(changeCipherSpec) != 1 || changeCipherSpec[0] != 1 {
		return errMalformed
	}

	h.in.cipher = h.nextInCipher
	want := h.finishedVerifyData(!h.isClient)
	got, err := h.readMessage(typeFinished)
	switch {
	case err != nil:
		return err
	case subtle.ConstantTimeCompare(got, want) != 1:
		return errFinishedMismatch
	case len(h.unread) > 0:
		return errUnexpectedMessage
	}

	return nil
}
