package tlcp

import (
	"slices"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

func (h *handshake) sendClientHello() error {
	h.clientRandom = h.newRandom()
	h.queueMessage(typeClientHello, marshalClientHello(h.clientRandom, h.config.suites()))
	return h.flush()
}

func (h *handshake) readServerHello() error {
	body, err := h.readMessage(typeServerHello)
	if err != nil {
		return err
	}

	if h.serverRandom, h.state.Suite, err = parseServerHello(body); err != nil {
		return err
	}

	if !slices.Contains(h.config.suites(), h.state.Suite) {
		return errNoCommonSuite
	}

	return nil
}

func (h *handshake) readServerKeyExchange() error {
	signature, err := h.readVector(typeServerKeyExchange)
	if err != nil {
		return err
	}

	if peer := h.state.Peer; !peer.SignCert.SM2Key().Verify(h.signedParameters(peer.EncryptCert), signature) {
		return errInvalidSignature
	}

	return nil
}

// readServerHelloDone also reads the CertificateRequest that may precede it.
func (h *handshake) readServerHelloDone() error {
	if err := h.fillUnread(1); err != nil {
		return err
	}

	if h.certRequested = h.unread[0] == typeCertificateRequest; h.certRequested {
		body, err := h.readMessage(typeCertificateRequest)
		if err != nil {
			return err
		}

		if err := checkCertificateRequest(body); err != nil {
			return err
		}
	}

	body, err := h.readMessage(typeServerHelloDone)
	if len(body) > 0 {
		return errMalformed
	}

	return err
}

// sendClientKeyExchange also queues Certificate and CertificateVerify, if the server asked for them.
func (h *handshake) sendClientKeyExchange() error {
	if h.certRequested {
		h.queueMessage(typeCertificate, marshalCertificates(h.clientIdentity()))
	}

	premaster := newPremaster()
	ciphertext, err := h.state.Peer.EncryptCert.SM2Key().Encrypt(premaster, sm2sig.C1C3C2)
	if err != nil {
		return localError{alertInternalError, err}
	}

	h.queueMessage(typeClientKeyExchange, vector16(marshalCiphertext(ciphertext)))
	h.deriveKeys(premaster)
	switch {
	case !h.certRequested || h.identity == nil:
		return nil
	case h.config.SignMessages:
		return h.queueSignature(typeCertificateVerify, h.transcript)
	}

	return h.queueSignature(typeCertificateVerify, h.transcriptHash())
}

// clientIdentity returns the certificates to send, or nil.
func (h *handshake) clientIdentity() *Identity {
	if h.identity != nil && h.config.OneClientCertificate {
		return &Identity{SignCert: h.identity.SignCert, Chain: h.identity.Chain}
	}

	return h.identity
}
