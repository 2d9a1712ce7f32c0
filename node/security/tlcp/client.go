package tlcp

import (
	"slices"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

func (h *handshake) sendClientHello() error {
	h.clientRandom = h.newRandom()
	h.queue(typeClientHello, marshalClientHello(h.clientRandom, h.config.suites()))
	return h.flush()
}

func (h *handshake) readServerHello() error {
	body, err := h.read(typeServerHello)
	if err != nil {
		return err
	}

	if h.serverRandom, h.state.Suite, err = parseServerHello(body); err != nil {
		return err
	}

	if !slices.Contains(h.config.suites(), h.state.Suite) {
		return errNoSuite
	}

	return nil
}

func (h *handshake) readServerKeyExchange() error {
	signature, err := h.readVector(typeServerKeyExchange)
	if err != nil {
		return err
	}

	if peer := h.state.Peer; !peer.Sign.SM2Key().Verify(h.signedParameters(peer.Encrypt), signature) {
		return errSignature
	}

	return nil
}

// readServerHelloDone also reads the CertificateRequest that may precede it.
func (h *handshake) readServerHelloDone() error {
	if err := h.await(1); err != nil {
		return err
	}

	if h.requested = h.unread[0] == typeCertificateRequest; h.requested {
		body, err := h.read(typeCertificateRequest)
		if err != nil {
			return err
		}

		if err := checkCertificateRequest(body); err != nil {
			return err
		}
	}

	body, err := h.read(typeServerHelloDone)
	if len(body) > 0 {
		return errMalformed
	}

	return err
}

// sendClientKeyExchange also queues Certificate and CertificateVerify, if the server asked for them.
func (h *handshake) sendClientKeyExchange() error {
	if h.requested {
		h.queue(typeCertificate, marshalCertificates(h.clientIdentity()))
	}

	premaster := newPremaster()
	ciphertext, err := h.state.Peer.Encrypt.SM2Key().Encrypt(premaster, sm2sig.C1C3C2)
	if err != nil {
		return failure{internalError, err}
	}

	h.queue(typeClientKeyExchange, vector16(marshalCiphertext(ciphertext)))
	h.deriveKeys(premaster)
	switch {
	case !h.requested || h.identity == nil:
		return nil
	case h.config.SignMessages:
		return h.queueSignature(typeCertificateVerify, h.transcript)
	}

	return h.queueSignature(typeCertificateVerify, h.digest())
}

// clientIdentity returns the certificates to send, or nil.
func (h *handshake) clientIdentity() *Identity {
	if h.identity != nil && h.config.OneClientCertificate {
		return &Identity{Sign: h.identity.Sign, Chain: h.identity.Chain}
	}

	return h.identity
}
