package tlcp

import (
	"bytes"
	"errors"
	"testing"

	"github.com/emmansun/gmsm/smx509"
	"github.com/tjfoc/gmsm/gmtls"

	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// A client may omit its encryption certificate only if the server allows that. A server never may.
func TestOneClientCertificate(t *testing.T) {
	sub := rootCA.issueKeyPair("sub", smx509.KeyUsageCertSign)
	underIntermediate := sub.issueIdentity("client")
	underIntermediate.Chain = []*certs.Certificate{sub.cert}
	for name, tt := range map[string]struct {
		id      *Identity
		allowed bool
		want    error
	}{
		"allowed":              {clientIdentity, true, nil},
		"with an intermediate": {underIntermediate, true, nil},
		"by default":           {underIntermediate, false, errIncompletePair},
		"for encryption": {
			&Identity{SignCert: clientIdentity.EncryptCert, SignKey: clientIdentity.EncryptKey},
			true,
			errIncompletePair,
		},
		"a CA": {&Identity{SignCert: rootCA.cert, SignKey: rootCA.key}, true, errIncompletePair},
		"without its key": {
			&Identity{SignCert: clientIdentity.SignCert, SignKey: serverIdentity.SignKey},
			true,
			errInvalidSignature,
		},
		"of another CA": {keyPair{}.issueIdentity("client"), true, certs.ErrNoPath},
	} {
		a, b := newSocketPair(t)
		clientCfg, serverCfg := newMutualAuthConfigs()
		clientCfg.Identity = always(tt.id)
		clientCfg.OneClientCertificate = true
		serverCfg.OneClientCertificate = tt.allowed
		if _, err := runHandshake(Client(a, clientCfg), Server(b, serverCfg)); !errors.Is(err, tt.want) {
			t.Errorf("%s: Handshake() = %v, want %v", name, err, tt.want)
		}
	}

	a, b := newSocketPair(t)
	clientCfg, serverCfg := newMutualAuthConfigs()
	clientCfg.OneClientCertificate = true
	serverCfg.OneClientCertificate = true
	mustHandshake(t, gmtls.Client(a, newGmtlsConfig("client")), Server(b, serverCfg))
	_, err := (&handshake{Conn: Client(a, clientCfg)}).verifyPeer([][]byte{serverIdentity.SignCert.Raw})
	if !errors.Is(err, errIncompletePair) {
		t.Errorf("verifyPeer(a server with one certificate) = %v, want %v", err, errIncompletePair)
	}
}

// With SignMessages, the client's CertificateVerify signs the handshake messages themselves instead
// of their digest.
func TestSignMessages(t *testing.T) {
	clientCfg, _ := newMutualAuthConfigs()
	clientCfg.SignMessages = true
	h := &handshake{Conn: Client(nil, clientCfg), identity: clientIdentity, certRequested: true}
	h.state.Peer = &Peer{EncryptCert: serverIdentity.EncryptCert}
	if err := h.sendClientKeyExchange(); err != nil {
		t.Fatal(err)
	}

	peer := &handshake{Conn: Server(scriptedPeer{input: bytes.NewReader(h.flight)}, clientCfg)}
	must(peer.readMessage(typeCertificate))
	must(peer.readMessage(typeClientKeyExchange))
	messages := peer.transcript
	if !clientIdentity.SignCert.SM2Key().Verify(messages, must(peer.readVector(typeCertificateVerify))) {
		t.Error("CertificateVerify does not sign the messages")
	}
}
