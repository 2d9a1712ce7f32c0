package tlcp

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/emmansun/gmsm/smx509"
	"github.com/tjfoc/gmsm/gmtls"
	theirsm2 "github.com/tjfoc/gmsm/sm2"
	theirx509 "github.com/tjfoc/gmsm/x509"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// gmtlsConfig configures an implementation that shares no code with this one, not even SM2, SM3 or SM4. It has only the CBC suite.
func gmtlsConfig(name string) *gmtls.Config {
	pool := theirx509.NewCertPool()
	pool.AddCert(must(theirx509.ParseCertificate(root.cert.Raw)))
	config := &gmtls.Config{GMSupport: &gmtls.GMSupport{}, RootCAs: pool, ClientCAs: pool, ServerName: "server", CipherSuites: []uint16{uint16(CBC)}}
	for _, usage := range []smx509.KeyUsage{smx509.KeyUsageDigitalSignature, smx509.KeyUsageKeyEncipherment} {
		key := must(theirsm2.GenerateKey(rand.Reader))
		cert := root.certify(name, usage, must(smx509.ParsePKIXPublicKey(must(theirx509.MarshalSm2PublicKey(&key.PublicKey)))).(*ecdsa.PublicKey))
		config.Certificates = append(config.Certificates, gmtls.Certificate{Certificate: [][]byte{cert.Raw}, PrivateKey: key})
	}
	return config
}

func TestGmtlsServer(t *testing.T) {
	for _, policy := range []gmtls.ClientAuthType{gmtls.NoClientCert, gmtls.RequireAndVerifyClientCert} {
		a, b := sockets(t)
		cc, _ := configs()
		sc := gmtlsConfig("server")
		sc.ClientAuth = policy
		client, server := Client(a, cc), gmtls.Server(b, sc)
		mustShake(t, client, server)
		echo(t, client, server)
	}
}

func TestGmtlsClient(t *testing.T) {
	cc := gmtlsConfig("client")
	_, sc := configs()
	a, b := sockets(t)
	// Given the pair, gmtls sends only the first certificate.
	if _, err := shake(gmtls.Client(a, cc), Server(b, sc)); !errors.Is(err, errOneCertificate) {
		t.Errorf("Handshake() = %v, want %v", err, errOneCertificate)
	}
	cc.Certificates[0].Certificate = append(cc.Certificates[0].Certificate, cc.Certificates[1].Certificate...)
	for _, sc.ClientAuth = range []ClientAuth{NoClientCert, RequireClientCert} {
		a, b := sockets(t)
		client, server := gmtls.Client(a, cc), Server(b, sc)
		mustShake(t, client, server)
		echo(t, client, server)
	}
}

// Wireshark gets only the premaster secret. It derives the keys and verifies the records with its own code.
func TestWiresharkDecrypts(t *testing.T) {
	tier.Integration.Require(t)
	if _, err := exec.LookPath("tshark"); err != nil {
		t.Skip("needs tshark")
	}
	for _, suite := range bothSuites {
		var mu sync.Mutex
		var dump bytes.Buffer
		var flights [][]byte
		watch := func(direction string) func([]byte) []byte {
			return func(b []byte) []byte {
				mu.Lock()
				defer mu.Unlock()
				fmt.Fprintf(&dump, "%s 000000 % x\n", direction, b)
				flights = append(flights, b)
				return b
			}
		}
		a, b := sockets(t)
		a.change, b.change = watch("I"), watch("O")
		cc, sc := configs(suite)
		client, server := Client(a, cc), Server(b, sc)
		mustShake(t, client, server)
		client.Write([]byte("GET /secret HTTP/1.1\r\n\r\n"))
		server.Write([]byte("HTTP/1.1 204 No Content\r\n\r\n"))

		h := &handshake{Conn: Server(script{input: bytes.NewReader(flights[2])}, sc)}
		must(h.read(typeCertificate))
		premaster := must(serverID.EncryptKey.Decrypt(must(parseCiphertext(must(h.readVector(typeClientKeyExchange)))), sm2sig.C1C3C2))
		dir := t.TempDir()
		os.WriteFile(filepath.Join(dir, "keys"), fmt.Appendf(nil, "PMS_CLIENT_RANDOM %x %x\n", flights[0][11:43], premaster), 0o600)
		cmd := exec.Command("sh", "-c", "text2pcap -q -D -T 50000,443 - capture && tshark -r capture -o tls.keylog_file:keys -O tls,http")
		cmd.Dir, cmd.Stdin = dir, &dump
		out, err := cmd.CombinedOutput()
		for _, want := range []string{suite.String(), "GET /secret", "204 No Content"} {
			if !strings.Contains(string(out), want) {
				t.Errorf("%v: tshark does not show %q (%v)", suite, want, err)
			}
		}
	}
}
