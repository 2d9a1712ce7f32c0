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
	ctx         context.Context
	identity    *Identity
	authorities *Authorities

	transcript []byte // all messages so far
	unread     []byte // received handshake bytes that are not yet in transcript
	flight     []byte // records that flush sends in one write

	clientRandom, serverRandom []byte
	requested                  bool // whether the server asked for certificates
	master                     []byte
	nextIn, nextOut            protection
}

func (h *handshake) run() error {
	if slices.ContainsFunc(h.config.Suites, func(s Suite) bool { return s != GCM && s != CBC }) {
		return errNoSuite
	}

	if h.config.Identity != nil {
		h.identity = h.config.Identity()
	}

	if h.config.Authorities != nil {
		h.authorities = h.config.Authorities()
	}

	for _, step := range h.steps() {
		if err := step(); err != nil {
			return err
		}
	}

	return nil
}

func (h *handshake) steps() []func() error {
	if h.client {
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

func (h *handshake) digest() []byte {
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
	binary.BigEndian.PutUint16(secret, version)
	_, _ = rand.Read(secret[2:]) // never fails
	return secret
}

func (h *handshake) queue(kind byte, body []byte) {
	start := len(h.transcript)
	h.transcript = append(append(h.transcript, kind), vector24(body)...)
	h.flight = h.out.appendRecords(h.flight, recordHandshake, h.transcript[start:])
}

func (h *handshake) flush() error {
	_, err := h.conn.Write(h.flight)
	h.flight = h.flight[:0]
	return err
}

// await reads records until unread has n bytes.
func (h *handshake) await(n int) error {
	for len(h.unread) < n {
		fragment, err := h.in.record(recordHandshake)
		if err != nil {
			return err
		}

		h.unread = append(h.unread, fragment...)
	}

	return nil
}

// read returns the body of the next message, which must be of the wanted type. The body stays valid.
func (h *handshake) read(want byte) ([]byte, error) {
	if err := h.await(4); err != nil {
		return nil, err
	}

	n := int(binary.BigEndian.Uint32(h.unread) & 0xffffff)
	switch {
	case h.unread[0] != want:
		return nil, errUnexpected
	case n > maxMessage:
		return nil, errTooLarge
	}

	if err := h.await(4 + n); err != nil {
		return nil, err
	}

	message := h.unread[:4+n]
	h.transcript = append(h.transcript, message...)
	h.unread = h.unread[4+n:]
	return message[4:], nil
}

// readVector reads a message that consists of one vector.
func (h *handshake) readVector(want byte) ([]byte, error) {
	body, err := h.read(want)
	if err != nil {
		return nil, err
	}

	return parseVector16(body)
}

func (h *handshake) readCertificates() error {
	if !h.client && !h.requested {
		return nil
	}

	body, err := h.read(typeCertificate)
	if err != nil {
		return err
	}

	list, err := parseCertificates(body)
	if err != nil {
		return err
	}

	if !h.client && len(list) == 0 {
		if h.config.ClientAuth == OptionalClientCert {
			return nil
		}

		return errAnonymous
	}

	if h.state.Peer, err = h.verifyPeer(list); err != nil && !errors.Is(err, ErrRevoked) {
		return failure{badCertificate, err}
	}

	return err
}

// signedParameters returns the message that the server signs in ServerKeyExchange.
func (h *handshake) signedParameters(encrypt *certs.Certificate) []byte {
	return slices.Concat(h.clientRandom, h.serverRandom, vector24(encrypt.Raw))
}

// withKey calls use, which needs a private key, in the peer's turn.
func (h *handshake) withKey(use func() ([]byte, error)) ([]byte, error) {
	if !h.client && h.config.AcquireKey != nil {
		done, err := h.config.AcquireKey(h.ctx, h.RemoteAddr())
		if err != nil {
			return nil, err
		}
		defer done()
	}

	return use()
}

func (h *handshake) queueSignature(kind byte, message []byte) error {
	signature, err := h.withKey(func() ([]byte, error) { return h.identity.SignKey.Sign(message) })
	if err != nil {
		return failure{internalError, err}
	}

	h.queue(kind, vector16(signature))
	return nil
}

func (h *handshake) deriveKeys(premaster []byte) {
	h.master = prf(secretSize, premaster, []byte("master secret"), h.clientRandom, h.serverRandom)
	h.nextIn, h.nextOut = workingKeys(h.state.Suite, h.master, h.clientRandom, h.serverRandom)
	if h.client {
		h.nextIn, h.nextOut = h.nextOut, h.nextIn
	}
}

func (h *handshake) verifyData(ofClient bool) []byte {
	if ofClient {
		return prf(finishedSize, h.master, []byte("client finished"), h.digest())
	}

	return prf(finishedSize, h.master, []byte("server finished"), h.digest())
}

func (h *handshake) sendFinished() error {
	h.flight = h.out.appendRecords(h.flight, recordChangeCipherSpec, []byte{1})
	h.out.protection = h.nextOut
	h.queue(typeFinished, h.verifyData(h.client))
	return h.flush()
}

func (h *handshake) readFinished() error {
	if len(h.unread) > 0 { // unprotected bytes must not become a part of Finished
		return errUnexpected
	}

	change, err := h.in.record(recordChangeCipherSpec)
	if err != nil {
		return err
	}

	if len(change) != 1 || change[0] != 1 {
		return errMalformed
	}

	h.in.protection = h.nextIn
	want := h.verifyData(!h.client)
	got, err := h.read(typeFinished)
	switch {
	case err != nil:
		return err
	case subtle.ConstantTimeCompare(got, want) != 1:
		return errFinished
	case len(h.unread) > 0:
		return errUnexpected
	}

	return nil
}
