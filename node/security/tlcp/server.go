package tlcp

import (
	"crypto/subtle"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

func (h *handshake) readClientHello() error {
	body, err := h.read(typeClientHello)
	if err != nil {
		return err
	}

	var offered []Suite
	if h.clientRandom, offered, err = parseClientHello(body); err != nil {
		return err
	}

	for _, suite := range h.config.suites() {
		if slices.Contains(offered, suite) {
			h.state.Suite = suite
			return nil
		}
	}

	return errNoSuite
}

// sendServerHello sends all messages up to ServerHelloDone.
func (h *handshake) sendServerHello() error {
	if h.identity == nil {
		return failure{internalError, errOneCertificate}
	}

	h.serverRandom = h.newRandom()
	h.queue(typeServerHello, marshalServerHello(h.serverRandom, h.state.Suite))
	h.queue(typeCertificate, marshalCertificates(h.identity))
	if err := h.queueSignature(typeServerKeyExchange, h.signedParameters(h.identity.Encrypt)); err != nil {
		return err
	}

	if h.requested = h.config.ClientAuth != NoClientCert; h.requested {
		h.queue(typeCertificateRequest, marshalCertificateRequest(h.authorities))
	}

	h.queue(typeServerHelloDone, nil)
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
	decrypted, err := h.withKey(func() ([]byte, error) {
		return h.identity.EncryptKey.Decrypt(ciphertext, sm2sig.C1C3C2)
	})
	if err != nil && !errors.Is(err, sm2sig.ErrDecryption) {
		return failure{internalError, err}
	}

	if err == nil && len(decrypted) == secretSize {
		subtle.ConstantTimeCopy(subtle.ConstantTimeCompare(decrypted[:2], premaster[:2]), premaster, decrypted)
	}

	h.deriveKeys(premaster)
	return nil
}

// readCertificateVerify accepts both readings of the standard: a signature of the messages' digest,
// and GmSSL's of the messages.
func (h *handshake) readCertificateVerify() error {
	digest := h.digest()
	messages := h.transcript
	signature, err := h.readVector(typeCertificateVerify)
	if err != nil {
		return err
	}

	if key := h.state.Peer.Sign.SM2Key(); !key.Verify(digest, signature) && !key.Verify(messages, signature) {
		return errSignature
	}

	return nil
}
