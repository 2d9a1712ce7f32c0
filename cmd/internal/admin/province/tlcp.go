package province

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

// A Connection is a kind of connection that can use TLCP.
type Connection = config.Connection

// The kinds of connection.
const (
	ClusterConnection    = config.ClusterConnection
	FederationConnection = config.FederationConnection
	APIConnection        = config.APIConnection // includes the console
)

// Connections returns all kinds of connection.
func Connections() []Connection {
	return []Connection{ClusterConnection, FederationConnection, APIConnection}
}

func (s *State) uses(w Connection) bool { return slices.Contains(s.TLCPConnections, w) }

// TLCP manages the certificate pairs of the province's clients and servers.
type TLCP struct{ p *Province }

// TLCP returns the part that manages pairs.
func (p *Province) TLCP() TLCP { return TLCP{p} }

// SetTLCP makes exactly the given connections use TLCP; the others use TLS, and the federation
// Noise alone. hosts are further names of the HTTP interface, such as a load balancer's, and add to
// the earlier ones. Call Pack afterwards, which issues the pairs.
func (p *Province) SetTLCP(connections []Connection, hosts []string, protector keyfile.Protector, now time.Time) error {
	if err := checkConnections(connections); err != nil {
		return err
	}

	if err := checkNames(hosts); err != nil {
		return err
	}

	if err := p.checkProtector(protector); err != nil {
		return err
	}

	if p.uses(APIConnection) && !slices.Contains(connections, APIConnection) && p.PlainHTTP {
		return errors.New(
			"without TLCP the HTTP interface would be unencrypted; first switch plain HTTP off with `hutong province set`",
		)
	}

	if len(connections) > 0 {
		if _, err := p.TLCP().privateCA(protector, now); err != nil {
			return err
		}
	}

	return p.change(func(s *State) error {
		s.TLCPConnections = union(connections, nil)
		s.Hosts = union(s.Hosts, hosts)
		return nil
	})
}

// SetPlainHTTP chooses whether the nodes serve HTTP in clear, as behind a front end, instead of
// HTTPS. Call Pack afterwards.
func (p *Province) SetPlainHTTP(on bool) error {
	return p.change(func(s *State) error {
		s.PlainHTTP = on
		return nil
	})
}

// SetSignedConfiguration chooses whether each node.yaml is signed; see docs/operate/assessment.md.
// Call Pack afterwards.
func (p *Province) SetSignedConfiguration(on bool) error {
	return p.change(func(s *State) error {
		s.SignedConfiguration = on
		return nil
	})
}

// union returns the distinct values in ascending order, or nil.
func union[T cmp.Ordered](a, b []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

func checkConnections(connections []Connection) error {
	if slices.ContainsFunc(connections, func(w Connection) bool { return !slices.Contains(Connections(), w) }) {
		return fmt.Errorf("connections %.20q, want one or more of %q", connections, Connections())
	}

	return nil
}

func checkNames(hosts []string) (err error) {
	for _, host := range hosts {
		err = errors.Join(err, checkHosts(host, ""))
	}

	return err
}
