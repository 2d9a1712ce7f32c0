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

// A ConnectionKind is a kind of connection that can use TLCP.
type ConnectionKind = config.ConnectionKind

// The kinds of connection.
const (
	ClusterConnection    = config.ClusterConnection
	FederationConnection = config.FederationConnection
	APIConnection        = config.APIConnection // includes the console
)

// ConnectionKinds returns all kinds of connection.
func ConnectionKinds() []ConnectionKind {
	return []ConnectionKind{ClusterConnection, FederationConnection, APIConnection}
}

func (s *State) usesTLCP(connection ConnectionKind) bool {
	return slices.Contains(s.TLCPConnections, connection)
}

// TLCPManager manages the certificate pairs of the province's clients and servers.
type TLCPManager struct{ province *Province }

// TLCP returns the manager of the province's certificate pairs.
func (p *Province) TLCP() TLCPManager { return TLCPManager{p} }

// SetTLCP makes exactly the given connections use TLCP; the others use TLS, and the federation uses
// only Noise. hosts are additional names for the HTTP interface, such as a load balancer's, and are
// added to the earlier ones. Call WriteBundles afterwards, which issues the pairs.
func (p *Province) SetTLCP(
	connections []ConnectionKind,
	hosts []string,
	protector keyfile.Protector,
	now time.Time,
) error {
	if err := validateConnections(connections); err != nil {
		return err
	}

	if err := validateHostNames(hosts); err != nil {
		return err
	}

	if err := p.checkProtector(protector); err != nil {
		return err
	}

	if p.usesTLCP(APIConnection) && !slices.Contains(connections, APIConnection) && p.PlainHTTP {
		return errors.New("without TLCP the HTTP interface would be unencrypted; first switch plain HTTP off with `hutong province set`")
	}

	if len(connections) > 0 {
		if _, err := p.TLCP().openPrivateCA(protector, now); err != nil {
			return err
		}
	}

	return p.updateState(func(s *State) error {
		s.TLCPConnections = sortedUnion(connections, nil)
		s.Hosts = sortedUnion(s.Hosts, hosts)
		return nil
	})
}

// SetPlainHTTP chooses whether the nodes serve unencrypted HTTP instead of HTTPS, for example
// behind a front end. Call WriteBundles afterwards.
func (p *Province) SetPlainHTTP(enabled bool) error {
	return p.updateState(func(s *State) error {
		s.PlainHTTP = enabled
		return nil
	})
}

// SetSignedConfiguration chooses whether each node.yaml is signed; see docs/reference/assessment.md.
// Call WriteBundles afterwards.
func (p *Province) SetSignedConfiguration(enabled bool) error {
	return p.updateState(func(s *State) error {
		s.SignedConfiguration = enabled
		return nil
	})
}

// sortedUnion returns the distinct values in ascending order, or nil.
func sortedUnion[T cmp.Ordered](a, b []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

func validateConnections(connections []ConnectionKind) error {
	if slices.ContainsFunc(connections, func(c ConnectionKind) bool { return !slices.Contains(ConnectionKinds(), c) }) {
		return fmt.Errorf("invalid connections %.20q, expected one or more of %q", connections, ConnectionKinds())
	}

	return nil
}

func validateHostNames(hosts []string) (err error) {
	for _, host := range hosts {
		err = errors.Join(err, validateHostAndListen(host, ""))
	}

	return err
}
