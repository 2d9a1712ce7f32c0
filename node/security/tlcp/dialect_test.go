package tlcp

import (
	"bytes"
	"errors"
	"testing"

	"github.com/emmansun/gmsm/smx509"
	"github.com/tjfoc/gmsm/gmtls"

	"github.com/hutong-project/hutong/trust/crypto/certs"
)

func TestOneClientCertificate(t *testing.T) {
	sub := root.issue("sub", smx509.KeyUsageCertSign)
	below := sub.identity("client")
	below.Chain = []*certs.Certificate{sub.cert}
	for name, tt := range map[string]struct {
		id      *Identity
		allowed bool
		want    error
	}{
		"allowed":              {clientID, true, nil},
		"with an intermediate": {below, true, nil},
		"by default":           {below, false, errIncompletePair},
		"for encryption": {
			&Identity{SignCert: clientID.EncryptCert, SignKey: clientID.EncryptKey},
			true,
			errIncompletePair,
		},
		"a CA": {&Identity{SignCert: root.cert, SignKey: root.key}, true, errIncompletePair},
		"without its key": {
			&Identity{SignCert: clientID.SignCert, SignKey: serverID.SignKey},
			true,
			errInvalidSignature,
		},
		"of another CA": {keyPair{}.identity("client"), true, certs.ErrNoPath},
	} {
		a, b := sockets(t)
		cc, sc := configs()
		cc.Identity = always(tt.id)
		cc.OneClientCertificate = true
		sc.OneClientCertificate = tt.allowed
		if _, err := shake(Client(a, cc), Server(b, sc)); !errors.Is(err, tt.want) {
			t.Errorf("%s: Handshake() = %v, want %v", name, err, tt.want)
		}
	}

	a, b := sockets(t)
	cc, sc := configs()
	cc.OneClientCertificate = true
	sc.OneClientCertificate = true
	mustShake(t, gmtls.Client(a, gmtlsConfig("client")), Server(b, sc))
	_, err := (&handshake{Conn: Client(a, cc)}).verifyPeer([][]byte{serverID.SignCert.Raw})
	if !errors.Is(err, errIncompletePair) {
		t.Errorf("verifyPeer(a server with one certificate) = %v, want %v", err, errIncompletePair)
	}
}

func TestSignMessages(t *testing.T) {
	cc, _ := configs()
	cc.SignMessages = true
	h := &handshake{Conn: Client(nil, cc), identity: clientID, certRequested: true}
	h.state.Peer = &Peer{EncryptCert: serverID.EncryptCert}
	if err := h.sendClientKeyExchange(); err != nil {
		t.Fatal(err)
	}

	peer := &handshake{Conn: Server(script{input: bytes.NewReader(h.flight)}, cc)}
	must(peer.readMessage(typeCertificate))
	must(peer.readMessage(typeClientKeyExchange))
	messages := peer.transcript
	if !clientID.SignCert.SM2Key().Verify(messages, must(peer.readVector(typeCertificateVerify))) {
		t.Error("CertificateVerify does not sign the messages")
	}
}
