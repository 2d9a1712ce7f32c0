package tlcp

import (
	"crypto/subtle"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

func (h *handshake) readClientHello() error {
	body, err := h.readMessage(typeClientHello)
	if err != nil {
		return err
	}

	var offeredSuites []Suite
	if h.clientRandom, offeredSuites, err = parseClientHello(body); err != nil {
		return err
	}

	for _, suite := range h.config.suites() {
		if slices.Contains(offeredSuites, suite) {
			h.state.Suite = suite
			return nil
		}
	}

	return errNoCommonSuite
}

// sendServerHello sends all messages up to ServerHelloDone.
func (h *handshake) sendServerHello() error {
	if h.identity == nil {
		return localError{alertInternalError, errIncompletePair}
	}

	h.serverRandom = h.newRandom()
	h.queueMessage(typeServerHello, marshalServerHello(h.serverRandom, h.state.Suite))
	h.queueMessage(typeCertificate, marshalCertificates(h.identity))
	if err := h.queueSignature(typeServerKeyExchange, h.signedParameters(h.identity.EncryptCert)); err != nil {
		return err
	}

	if h.certRequested = h.config.ClientAuth != NoClientCert; h.certRequested {
		h.queueMessage(typeCertificateRequest, marshalCertificateRequest(h.caPool))
	}

	h.queueMessage(typeServerHelloDone, nil)
	return h.flush()
}

// readClientKeyExchange also reads CertificateVerify, and checks it before it uses the encryption key.
func (h *handshake) readClientKeyExchange() error {
	der, err := h.readVector(typeClientKeyExchange)
	if err != nil {
		return err
	}

	ciphertext, err := parseCiphertext(der)
	if err != nil {
		return err
	}

	if h.state.Peer != nil {
		if err := h.readCertificateVerify(); err != nil {
			return err
		}
	}

	// A random secret replaces a bad one. The handshake then fails at Finished, as it does for any
	// client that does not know the plaintext (RFC 5246, 7.4.7.1).
	premaster := newPremaster()
	plaintext, err := h.withKeySlot(func() ([]byte, error) {
		return h.identity.EncryptKey.Decrypt(ciphertext, sm2sig.C1C3C2)
	})
	if err != nil && !errors.Is(err, sm2sig.ErrDecryption) {
		return localError{alertInternalError, err}
	}

	if err == nil && len(plaintext) == secretSize {
		subtle.ConstantTimeCopy(subtle.ConstantTimeCompare(plaintext[:2], premaster[:2]), premaster, plaintext)
	}

	h.deriveKeys(premaster)
	return nil
}

// readCertificateVerify accepts both interpretations of the standard: a signature over the digest
// of the messages, and a signature over the messages themselves, as GmSSL sends.
func (h *handshake) readCertificateVerify() error {
	digest := h.transcriptHash()
	messages := h.transcript
	signature, err := h.readVector(typeCertificateVerify)
	if err != nil {
		return err
	}

	if key := h.state.Peer.SignCert.SM2Key(); !key.Verify(digest, signature) && !key.Verify(messages, signature) {
		return errInvalidSignature
	}

	return nil
}
