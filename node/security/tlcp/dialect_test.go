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
		id              *Identity
		serverAllowsOne bool
		want            error
	}{
		"allowed":              {id: clientIdentity, serverAllowsOne: true, want: nil},
		"with an intermediate": {id: underIntermediate, serverAllowsOne: true, want: nil},
		"by default":           {id: underIntermediate, serverAllowsOne: false, want: errIncompletePair},
		"for encryption": {
			id:              &Identity{SignCert: clientIdentity.EncryptCert, SignKey: clientIdentity.EncryptKey},
			serverAllowsOne: true,
			want:            errIncompletePair,
		},
		"a CA": {
			id:              &Identity{SignCert: rootCA.cert, SignKey: rootCA.key},
			serverAllowsOne: true,
			want:            errIncompletePair,
		},
		"without its key": {
			id:              &Identity{SignCert: clientIdentity.SignCert, SignKey: serverIdentity.SignKey},
			serverAllowsOne: true,
			want:            errInvalidSignature,
		},
		"of another CA": {
			id:              keyPair{}.issueIdentity("client"),
			serverAllowsOne: true,
			want:            certs.ErrNoPath,
		},
	} {
		a, b := newSocketPair(t)
		clientCfg, serverCfg := newMutualAuthConfigs()
		clientCfg.Identity = always(tt.id)
		clientCfg.OneClientCertificate = true
		serverCfg.OneClientCertificate = tt.serverAllowsOne
		if _, err := runHandshake(Client(a, clientCfg), Server(b, serverCfg)); !errors.Is(err, tt.want) {
			t.Errorf("%s: Handshake() = %v, want %v", name, err, tt.want)
		}
	}

	a, b := newSocketPair(t)
	clientCfg, serverCfg := newMutualAuthConfigs()
	clientCfg.OneClientCertificate = true
	serverCfg.OneClientCertificate = true

	// gmtls, an independent implementation, sends only its signing certificate.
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
