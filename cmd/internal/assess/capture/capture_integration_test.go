//go:build integration

package capture

import (
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// The capture has one HTTP request, one TLS 1.3 connection and one request that gets a TLCP alert.
// Read must classify each, and refuse a file that is not a capture. A group of connections prints
// as {{port protocol version suite} total, those with a client certificate, those with this node's
// certificate, [algorithms]}.
func TestRead(t *testing.T) {
	tier.RequireTool(t, "tshark")
	const want = "[{{9741 other  } 1 0 0 []} {{9742 tls 0x0303 0x1302} 1 0 0 []} {{9743 refused  } 1 0 0 []}]"
	if s, err := Read(t.Context(), "testdata/others.pcap", nil); err != nil || fmt.Sprint(s.Groups) != want {
		t.Errorf("Read = %v, %v, want %s", s, err, want)
	}

	if s, err := Read(t.Context(), "capture.go", nil); err == nil {
		t.Errorf("Read(capture.go) = %v, want an error", s)
	}
}
