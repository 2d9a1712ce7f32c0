//go:build integration

package tlcp

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// Wireshark gets only the premaster secret. It derives the keys and verifies the records with its
// own code.
func TestWiresharkDecrypts(t *testing.T) {
	tier.RequireTool(t, "tshark")
	for _, suite := range bothSuites {
		var mu sync.Mutex
		var dump bytes.Buffer
		var flights [][]byte
		captureAs := func(direction string) func([]byte) []byte {
			return func(b []byte) []byte {
				mu.Lock()
				defer mu.Unlock()

				fmt.Fprintf(&dump, "%s 000000 % x\n", direction, b)
				flights = append(flights, b)
				return b
			}
		}

		a, b := newSocketPair(t)
		a.onWrite = captureAs("I")
		b.onWrite = captureAs("O")
		clientCfg, serverCfg := newMutualAuthConfigs(suite)
		client := Client(a, clientCfg)
		server := Server(b, serverCfg)
		mustHandshake(t, client, server)
		client.Write([]byte("GET /secret HTTP/1.1\r\n\r\n"))
		server.Write([]byte("HTTP/1.1 204 No Content\r\n\r\n"))

		// The client's second flight has the encrypted premaster secret.
		h := &handshake{Conn: Server(scriptedPeer{input: bytes.NewReader(flights[2])}, serverCfg)}
		must(h.readMessage(typeCertificate))
		premaster := must(serverIdentity.EncryptKey.Decrypt(
			must(parseCiphertext(must(h.readVector(typeClientKeyExchange)))),
			sm2sig.C1C3C2,
		))
		clientRandom := flights[0][11:43]
		dir := t.TempDir()
		os.WriteFile(
			filepath.Join(dir, "keys"),
			fmt.Appendf(nil, "PMS_CLIENT_RANDOM %x %x\n", clientRandom, premaster),
			0o600,
		)
		cmd := exec.Command("sh", "-c",
			"text2pcap -q -D -T 50000,443 - capture && tshark -r capture -o tls.keylog_file:keys -O tls,http")
		cmd.Dir = dir
		cmd.Stdin = &dump
		out, err := cmd.CombinedOutput()
		for _, want := range []string{suite.String(), "GET /secret", "204 No Content"} {
			if !strings.Contains(string(out), want) {
				t.Errorf("%v: tshark does not show %q (%v)", suite, want, err)
			}
		}
	}
}

func TestConformanceTongsuosPairs(t *testing.T) {
	readCertificate := func(name string) *certs.Certificate {
		return must(
			certs.ParsePEM(must(os.ReadFile(filepath.Join(conformance.Dir(t), "certs", "tongsuo", name+".crt")))),
		)[0]
	}

	for _, sign := range []string{"server", "client"} {
		for _, encrypt := range []string{"server", "client"} {
			err := checkCertificatePair(readCertificate(sign+"_sign"), readCertificate(encrypt+"_enc"))
			if (err == nil) != (sign == encrypt) {
				t.Errorf("checkCertificatePair(%s_sign, %s_enc) = %v, want success only for one owner",
					sign, encrypt, err)
			}
		}
	}
}
