//go:build integration

package members

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
)

func TestRemedyWhenTLSMeetsTLCP(t *testing.T) {
	const localCertificateNotExpired = false
	ours, theirs := net.Pipe()
	defer ours.Close()

	go io.Copy(io.Discard, theirs)
	go theirs.Write([]byte{21, 1, 1, 0, 2, 2, 70}) // TLCP's alert protocol_version
	err := tls.Client(ours, &tls.Config{ServerName: "node"}).Handshake()
	if got := remedyFor(err, localCertificateNotExpired); got != remedyMixedProtocols {
		t.Errorf("remedyFor(%v) = %q, want %q", err, got, remedyMixedProtocols)
	}
}
