package capture

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

const (
	syn               = "1.5|0|50000|443|0x0002|0||||||\n"
	clientData        = "1.5|0|50000|443|0x0018|50||||||\n"
	tlcpServerHello   = "1.5|0|443|50000|0x0018|900|160101|2,11|0x0101|0xe053|61,62|1.2,1.1,1.2\n"
	clientCertificate = "1.5|0|50000|443|0x0018|900|160101|11,16,15||||\n"
	serverAlert       = "1.5|0|443|50000|0x0018|7|15010100020246|||||\n"
	serverData        = "1.5|0|443|50000|0x0018|70||||||\n"
)

func summarizePackets(text string) (*Summary, error) {
	return summarize(
		strings.NewReader(strings.NewReplacer("|", "\t", "\n", "\t966\t966\n").Replace(text)),
		[]trust.Digest{sm3.Sum([]byte("a"))},
	)
}

// Each key is tshark's output for the packets of one connection, whose protocol must be recognised.
// tlsHello has the version of TLS 1.2, and omits this node's certificate. A group of connections
// prints as {{port protocol version suite} total, those with a client certificate, those with this
// node's certificate, [algorithms]}.
func TestSummarize(t *testing.T) {
	tlsHello := strings.NewReplacer("0x0101", "0x0303", "61,", "").Replace(tlcpServerHello)
	mutualTLCP := syn + serverData + tlcpServerHello + clientCertificate + serverData
	for text, want := range map[string]string{
		syn:                            "[]",
		mutualTLCP:                     "[{{443 tlcp 0x0101 0xe053} 1 1 1 [1.1 1.2]}]",
		tlsHello:                       "[{{443 tls 0x0303 0xe053} 1 0 0 [1.1 1.2]}]",
		syn + clientData + serverAlert: "[{{443 refused  } 1 0 0 []}]",
		syn + clientData + serverData + serverAlert: "[{{443 other  } 1 0 0 []}]",
		syn + clientData:        "[{{443 unknown  } 1 0 0 []}]",
		clientData + serverData: "[{{0 unknown  } 1 0 0 []}]",
	} {
		if s, err := summarizePackets(text); err != nil || fmt.Sprint(s.Groups) != want {
			t.Errorf("summarize(%q) = %v, %v, want %s", text, s, err, want)
		}
	}
}

// Only 96 of the second packet's 136 bytes were captured.
func TestShortenedPacketIsRefused(t *testing.T) {
	packets := syn + strings.TrimSpace(serverData) + "|136|96"
	if s, err := summarizePackets(packets); !errors.Is(err, errTruncatedPackets) {
		t.Errorf("summarize = %v, %v, want %v", s, err, errTruncatedPackets)
	}
}

func FuzzSummarize(f *testing.F) {
	f.Add(syn + clientData + tlcpServerHello + clientCertificate + serverAlert)
	f.Fuzz(func(t *testing.T, text string) {
		s, err := summarizePackets(text)
		if err != nil {
			return
		}

		for _, g := range s.Groups {
			if max(g.Own, g.Mutual) > g.Connections {
				t.Errorf("summarize(%q): max(Own, Mutual) = %v, want at most %v",
					text, max(g.Own, g.Mutual), g.Connections)
			}

			if g.Connections > s.Packets {
				t.Errorf("summarize(%q): Connections = %v, want at most %v", text, g.Connections, s.Packets)
			}

			if g.Protocol == TLCP && g.Version != "0x0101" {
				t.Errorf("summarize(%q): TLCP version = %s, want 0x0101", text, g.Version)
			}
		}
	})
}
