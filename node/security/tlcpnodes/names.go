// Package tlcpnodes secures the connections between nodes with TLCP (GB/T 38636), for provinces
// that must use Chinese algorithms in transport. It decides which certificates identify a node;
// docs/formats/federation.md has the rules.
//
// Cluster replaces TLS between the nodes of one Raft cluster. Federation runs beneath libp2p between
// provinces, so libp2p's own handshake still takes place inside the TLCP connection. In both cases the
// common name of a certificate names the province and the node. Between provinces, the national list in
// force says which provinces are admitted, and it is consulted at each handshake.
package tlcpnodes

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// CommonNamePrefix starts the common name of every node's certificates.
const CommonNamePrefix = "hutong-node://"

// PrivateCAPrefix followed by the owning province's code forms the common name of a private CA.
const PrivateCAPrefix = "hutong-tlcp-"

// NodeSubject returns the subject of a node's pair. The node's name goes in the common name,
// because external CAs rarely issue URIs as alternative names.
func NodeSubject(province trust.Province, nodeID string) tlcpcert.Subject {
	return tlcpcert.Subject{Name: CommonNamePrefix + string(province) + "/" + nodeID}
}

var (
	errInvalidPurpose    = errors.New("a node's TLCP certificates must have the purposes serverAuth and clientAuth, and must not have a purpose that allows signing credentials")
	errInvalidCommonName = errors.New("a node's TLCP certificates must have the common name hutong-node://PROVINCE/ID")
)

// nodeOf returns the node that a pair names. An issuing authority chooses its own name and has the
// same CA as the nodes, so only the certificate purposes distinguish an authority from a node: no
// certificate is accepted both here and in a verdict.
func nodeOf(peer *tlcp.Peer) (trust.Province, string, error) {
	for _, c := range peer.Leaves() {
		if !slices.Contains(c.ExtendedKeyUsage, tlcpcert.OIDServerAuth) ||
			!slices.Contains(c.ExtendedKeyUsage, tlcpcert.OIDClientAuth) ||
			c.CheckCanSign(certs.SignDocuments) == nil ||
			c.CheckCanSign(certs.SignTimestamps) == nil {
			return "", "", errInvalidPurpose
		}

		// Nodes are identified by name, so two certificates that only share their hosts do not form
		// a pair.
		if c.Subject() != peer.SignCert.Subject() {
			return "", "", errInvalidCommonName
		}
	}

	rest, ok := strings.CutPrefix(CommonNameOf(peer.SignCert), CommonNamePrefix)
	province, nodeID, _ := strings.Cut(rest, "/")
	if !ok || nodeID == "" || !trust.Province(province).Valid() {
		return "", "", errInvalidCommonName
	}

	return trust.Province(province), nodeID, nil
}

// CommonNameOf returns the common name of a certificate, or "" unless it has exactly one.
func CommonNameOf(c *certs.Certificate) string { return nameAttribute(c.RawSubject, oidCommonName) }

// checkNodeName returns an error unless the pair names the given node.
func checkNodeName(pair *tlcp.Peer, province trust.Province, nodeID string) error {
	gotProvince, gotNodeID, err := nodeOf(pair)
	if err != nil {
		return err
	}

	if gotProvince != province || gotNodeID != nodeID {
		return fmt.Errorf("node mismatch: the certificate pair is for %.100q, expected %s",
			NodeSubject(gotProvince, gotNodeID).Name, NodeSubject(province, nodeID).Name)
	}

	return nil
}

func pairOf(id *tlcp.Identity) *tlcp.Peer {
	return &tlcp.Peer{SignCert: id.SignCert, EncryptCert: id.EncryptCert, Chain: id.Chain}
}

var (
	oidCommonName   = asn1.ObjectIdentifier{2, 5, 4, 3}
	oidOrganization = asn1.ObjectIdentifier{2, 5, 4, 10}
)

// nameAttribute returns the text of an attribute in a DER name, or "" unless the name has it
// exactly once.
func nameAttribute(der []byte, oid asn1.ObjectIdentifier) (text string) {
	var name pkix.RDNSequence
	if rest, err := asn1.Unmarshal(der, &name); err != nil || len(rest) > 0 {
		return ""
	}

	matches := slices.DeleteFunc(slices.Concat(name...), func(a pkix.AttributeTypeAndValue) bool {
		return !a.Type.Equal(oid)
	})
	if len(matches) == 1 {
		text, _ = matches[0].Value.(string)
	}

	return text
}
