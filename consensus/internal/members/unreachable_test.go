//go:build integration

package members

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
)

// The logged remedy matches the handshake error, over real TLS.
func TestRemedyFitsTheReason(t *testing.T) {
	ca := consensustest.NewCA()
	n1 := transport.NodeURI(consensustest.LocalProvince, "n1")
	n2 := transport.NodeURI(consensustest.LocalProvince, "n2")
	expired := func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }
	for _, test := range []struct {
		name          string
		local, remote *consensustest.Credentials
		want          string
	}{
		{"the other's certificate expired", ca.Issue(n1, nil), ca.Issue(n2, expired), remedyExpiredCertificate},
		{"the local certificate expired", ca.Issue(n1, expired), ca.Issue(n2, nil), remedyExpiredCertificate},
		{"valid certificates, but not a member", ca.Issue(n1, nil), ca.Issue(n2, nil), remedyRefused},
	} {
		members := []raft.Server{
			{ID: "n1", Address: raft.ServerAddress(freeports.Address())},
			{ID: "n2", Address: raft.ServerAddress(freeports.Address())},
		}
		err := dialAsNonMember(t, members, test.local, test.remote)
		n := &Network{cfg: NetworkConfig{Config: replica.Config{TLS: test.local}}}
		if got := remedyFor(err, n.isCertificateExpired()); got != test.want {
			t.Errorf("%s: remedyFor(%v) = %q, want %q", test.name, err, got, test.want)
		}
	}
}

// dialAsNonMember connects the first member to the second, which does not know it, and returns the
// dialer's error.
func dialAsNonMember(t *testing.T, members []raft.Server, local, remote transport.Credentials) error {
	t.Helper()
	listen := func(self int, c transport.Credentials, known []raft.Server) *transport.Port {
		at := string(members[self].Address)
		port := consensustest.Must(transport.Listen(transport.Config{
			BindAddr:      at,
			AdvertiseAddr: at,
			LocalProvince: consensustest.LocalProvince,
			Credentials:   c,
			Members:       func() []raft.Server { return known },
		}))
		t.Cleanup(func() { port.Close() })
		return port
	}

	near := listen(0, local, members)
	far := listen(1, remote, members[1:])
	go func() {
		if conn, err := far.Accept(); err == nil {
			_, _ = conn.Read(make([]byte, 1))
			conn.Close()
		}
	}()

	conn, err := near.Dial(members[1].Address, 5*time.Second)
	if err == nil {
		_, err = conn.Read(make([]byte, 1))
		conn.Close()
	}

	return err
}
