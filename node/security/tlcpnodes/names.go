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

// Prefix starts the common name of every node's certificates.
const Prefix = "hutong-node://"

// PrivateCAPrefix and the owner's code form the common name of a private CA.
const PrivateCAPrefix = "hutong-tlcp-"

// Subject returns the subject of a node's pair. The name is the common name, because outside CAs
// rarely issue URIs as alternative names.
func Subject(p trust.Province, id string) tlcpcert.Subject {
	return tlcpcert.Subject{Name: Prefix + string(p) + "/" + id}
}

var (
	errPurpose = errors.New(
		"a node's TLCP certificates must have the purposes serverAuth and clientAuth, and none that signs credentials",
	)
	errName = errors.New("a node's TLCP certificates must have the common name hutong-node://PROVINCE/ID")
)

// nodeOf returns the node that a pair names. An authority chooses its own name and has the same CA,
// so only the purposes separate the two: no certificate passes both here and in a verdict.
func nodeOf(p *tlcp.Peer) (trust.Province, string, error) {
	for _, c := range p.Leaves() {
		if !slices.Contains(c.ExtendedKeyUsage, tlcpcert.ServerAuth) ||
			!slices.Contains(c.ExtendedKeyUsage, tlcpcert.ClientAuth) ||
			c.CheckCanSign(certs.SignDocuments) == nil ||
			c.CheckCanSign(certs.SignTimestamps) == nil {
			return "", "", errPurpose
		}

		if c.Subject() != p.SignCert.Subject() { // nodes are known by their names, so shared hosts do not make a pair
			return "", "", errName
		}
	}

	rest, ok := strings.CutPrefix(NameOf(p.SignCert), Prefix)
	code, id, _ := strings.Cut(rest, "/")
	if !ok || id == "" || !trust.Province(code).Valid() {
		return "", "", errName
	}

	return trust.Province(code), id, nil
}

// NameOf returns the common name of a certificate, or "" unless it has exactly one.
func NameOf(c *certs.Certificate) string { return attribute(c.RawSubject, commonName) }

// checkOwn returns an error unless the pair names the given node.
func checkOwn(pair *tlcp.Peer, p trust.Province, id string) error {
	gotProvince, gotID, err := nodeOf(pair)
	if err == nil && (gotProvince != p || gotID != id) {
		return fmt.Errorf("the pair is for %.100q, want %s", Subject(gotProvince, gotID).Name, Subject(p, id).Name)
	}

	return err
}

func pairOf(id *tlcp.Identity) *tlcp.Peer {
	return &tlcp.Peer{SignCert: id.SignCert, EncryptCert: id.EncryptCert, Chain: id.Chain}
}

var (
	commonName   = asn1.ObjectIdentifier{2, 5, 4, 3}
	organization = asn1.ObjectIdentifier{2, 5, 4, 10}
)

// attribute returns the text of an attribute in a DER name, or "" unless the name has it exactly once.
func attribute(der []byte, kind asn1.ObjectIdentifier) (text string) {
	var name pkix.RDNSequence
	if rest, err := asn1.Unmarshal(der, &name); err != nil || len(rest) > 0 {
		return ""
	}

	found := slices.DeleteFunc(slices.Concat(name...), func(a pkix.AttributeTypeAndValue) bool {
		return !a.Type.Equal(kind)
	})
	if len(found) == 1 {
		text, _ = found[0].Value.(string)
	}

	return text
}
