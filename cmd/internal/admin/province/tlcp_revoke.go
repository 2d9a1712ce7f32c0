package province

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/security/tlcpnodes"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// archivePair keeps a copy of a pair, so that it can be revoked when its owner's files are gone.
func archivePair(keyDir string, pairPEM []byte) error {
	certificates, err := certs.ParsePEM(pairPEM)
	if err != nil {
		return err
	}

	if err := os.MkdirAll(filepath.Join(keyDir, issuedPairsDir), 0o700); err != nil {
		return err
	}

	return keydir.WriteFile(filepath.Join(keyDir, issuedPairsDir, certificates[0].Digest().String()+".pem"), pairPEM)
}

// archivedPairs returns all pairs that archivePair has stored.
func (t TLCPManager) archivedPairs() (pairs []*tlcp.Peer, _ error) {
	dir := filepath.Join(t.province.dir, issuedPairsDir)
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	for _, file := range files {
		if !strings.HasSuffix(file.Name(), ".pem") {
			continue
		}

		pair, err := tlcpcert.ReadPair(filepath.Join(dir, file.Name()))
		if err != nil {
			return nil, err
		}

		pairs = append(pairs, pair)
	}

	return pairs, nil
}

// knownCertificates returns the certificates of all issued pairs, of the nodes' pairs from any CA,
// and of the logins.
func (t TLCPManager) knownCertificates() (certificates []*certs.Certificate, _ error) {
	pairs, err := t.archivedPairs()
	if err != nil {
		return nil, err
	}

	for _, pair := range t.nodePairs() {
		pairs = append(pairs, pair)
	}

	for _, pair := range pairs {
		certificates = append(certificates, pair.Leaves()...)
	}

	principals, err := access.ListPrincipals(filepath.Join(t.province.dir, AccessFile))
	for _, e := range principals {
		if c := e.EnrolledCertificate(); c != nil {
			certificates = append(certificates, c)
		}
	}

	return certificates, err
}

// nodePairs yields the id of each current node with each of its readable pairs.
func (t TLCPManager) nodePairs() iter.Seq2[string, *tlcp.Peer] {
	return func(yield func(string, *tlcp.Peer) bool) {
		for _, m := range t.province.nodeMachines() {
			for _, connection := range t.province.TLCPConnections {
				pair, err := tlcpcert.ReadPair(t.province.path(m.filePath(connection.CertificateFile())))
				if err == nil && !yield(m.id, pair) {
					return
				}
			}
		}
	}
}

// IssuedPairs returns all pairs that were issued under a common name or for a node id, including
// replaced ones. It fails if there is none.
func (t TLCPManager) IssuedPairs(name string) ([]*tlcp.Peer, error) {
	pairs, err := t.archivedPairs()
	names := []string{name, tlcpnodes.NodeSubject(t.province.Code, name).Name}
	pairs = slices.DeleteFunc(pairs, func(p *tlcp.Peer) bool {
		return !slices.Contains(names, tlcpnodes.CommonNameOf(p.SignCert))
	})
	if err != nil {
		return pairs, err
	}

	if len(pairs) == 0 {
		return pairs, fmt.Errorf("%s has no certificate pair named %.100q",
			filepath.Join(t.province.dir, issuedPairsDir), name)
	}

	return pairs, nil
}

// A RevocationResult is the result of TLCPManager.Revoke.
type RevocationResult struct {
	Keys    []trust.KeyID `json:"keys"`
	Removed []string      `json:"removed,omitzero"` // names of the deleted entries of AccessFile
}

// Revoke lists the keys of pairs as revoked in TLCPCAFile. It also deletes their entries from
// AccessFile, because a signed request needs no handshake. It refuses a key that a current node
// uses. It needs no private key, and is safe to retry.
func (t TLCPManager) Revoke(pairs []*tlcp.Peer) (result RevocationResult, err error) {
	for _, pair := range pairs {
		for _, c := range pair.Leaves() {
			if c.IsCA {
				return result, errors.New("a CA cannot be revoked; docs/reference/assessment.md describes how to replace it")
			}

			if !slices.Contains(result.Keys, c.CanonicalKeyID()) {
				result.Keys = append(result.Keys, c.CanonicalKeyID())
			}
		}
	}

	if err := t.checkKeysUnused(tlcp.NewCAPool(nil, result.Keys...)); err != nil {
		return result, err
	}

	caFile := filepath.Join(t.province.dir, TLCPCAFile)
	accessFile := filepath.Join(t.province.dir, AccessFile)
	updatedCAPEM, err := keydir.ParseFile(
		caFile,
		func(text []byte) ([]byte, error) { return tlcpcert.AppendRevokedKeys(text, result.Keys) },
	)
	if err != nil {
		return result, err
	}

	principals, err := access.ListPrincipals(accessFile)
	if err != nil {
		return result, err
	}

	for _, e := range principals {
		if c := e.EnrolledCertificate(); c != nil && slices.Contains(result.Keys, c.CanonicalKeyID()) {
			if _, err := access.RemovePrincipals(accessFile, e.Digest); err != nil {
				return result, err
			}

			result.Removed = append(result.Removed, e.Name)
		}
	}

	return result, keydir.WriteFile(caFile, updatedCAPEM)
}

// EnrolCertificate calls access.EnrolCertificate on AccessFile. It refuses a key that
// TLCPManager.Revoke has listed, in any certificate.
func (p *Province) EnrolCertificate(principal access.Principal, cert *certs.Certificate) error {
	if err := checkNotRevoked(p.dir, principal.Name, cert.CanonicalKeyID()); err != nil {
		return err
	}

	return access.EnrolCertificate(p.AccessFilePath(), principal, cert)
}

// checkKeysUnused returns an error if the revocations in trustStore would lock out a current node.
func (t TLCPManager) checkKeysUnused(trustStore *tlcp.CAPool) error {
	for id, pair := range t.nodePairs() {
		if trustStore.IsRevoked(pair) {
			return fmt.Errorf("the node %s still uses these keys; first remove the node or replace its keys", id)
		}
	}

	return nil
}

// checkNotRevoked returns an error if the TLCPCAFile in dir lists one of the keys. owner names a
// pair's file or a person.
func checkNotRevoked(dir, owner string, keys ...trust.KeyID) error {
	trustStore, err := tlcpcert.ReadTrustStore(filepath.Join(dir, TLCPCAFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // the federation's pairs need no private CA
		return err
	}

	if slices.ContainsFunc(keys, func(k trust.KeyID) bool { return slices.Contains(trustStore.RevokedKeys, k) }) {
		return fmt.Errorf("a key for %s is revoked; its owner must delete both key files so that new keys are generated",
			owner)
	}

	return nil
}
