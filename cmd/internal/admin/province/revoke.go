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

// register keeps a copy of a pair, so that it can be revoked when its owner's files are gone.
func register(dir string, pair []byte) error {
	all, err := certs.ParsePEM(pair)
	if err != nil {
		return err
	}

	if err := os.MkdirAll(filepath.Join(dir, issuedDir), 0o700); err != nil {
		return err
	}

	return keydir.Write(filepath.Join(dir, issuedDir, all[0].Digest().String()+".pem"), pair)
}

// registered returns all pairs that register has kept.
func (t TLCP) registered() (pairs []*tlcp.Peer, _ error) {
	dir := filepath.Join(t.p.dir, issuedDir)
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
// and of the log-ins.
func (t TLCP) knownCertificates() (all []*certs.Certificate, _ error) {
	pairs, err := t.registered()
	if err != nil {
		return nil, err
	}

	for _, pair := range t.nodePairs() {
		pairs = append(pairs, pair)
	}

	for _, pair := range pairs {
		all = append(all, pair.Leaves()...)
	}

	entries, err := access.List(filepath.Join(t.p.dir, TokensFile))
	for _, e := range entries {
		if c := e.EnrolledCertificate(); c != nil {
			all = append(all, c)
		}
	}

	return all, err
}

// nodePairs yields the id of each current node with each of its readable pairs.
func (t TLCP) nodePairs() iter.Seq2[string, *tlcp.Peer] {
	return func(yield func(string, *tlcp.Peer) bool) {
		for _, m := range t.p.nodeMachines() {
			for _, w := range t.p.TLCPConnections {
				if pair, err := tlcpcert.ReadPair(t.p.path(m.file(w.CertificateFile()))); err == nil && !yield(m.id, pair) {
					return
				}
			}
		}
	}
}

// Issued returns all pairs that were issued under a common name or for a node id, including
// replaced ones. It fails if there is none.
func (t TLCP) Issued(name string) ([]*tlcp.Peer, error) {
	pairs, err := t.registered()
	names := []string{name, tlcpnodes.Subject(t.p.Code, name).Name}
	pairs = slices.DeleteFunc(pairs, func(p *tlcp.Peer) bool {
		return !slices.Contains(names, tlcpnodes.CommonNameOf(p.SignCert))
	})
	if err == nil && len(pairs) == 0 {
		err = fmt.Errorf("%s has no pair with the name %.100q", filepath.Join(t.p.dir, issuedDir), name)
	}

	return pairs, err
}

// A Revocation is the result of TLCP.Revoke.
type Revocation struct {
	Keys    []trust.KeyID `json:"keys"`
	Removed []string      `json:"removed,omitzero"` // names of the deleted entries of TokensFile
}

// Revoke lists the keys of pairs in TLCPCAFile. It also deletes their entries from TokensFile,
// because a signed request needs no handshake. It refuses a key that a current node uses, needs no
// private key, and can be repeated.
func (t TLCP) Revoke(pairs []*tlcp.Peer) (r Revocation, err error) {
	for _, p := range pairs {
		for _, c := range p.Leaves() {
			if c.IsCA {
				return r, errors.New("a CA cannot be revoked; docs/operate/assessment.md describes how to replace it")
			}

			if !slices.Contains(r.Keys, c.CanonicalKeyID()) {
				r.Keys = append(r.Keys, c.CanonicalKeyID())
			}
		}
	}

	if err := t.checkUnused(tlcp.NewAuthorities(nil, r.Keys...)); err != nil {
		return r, err
	}

	caFile := filepath.Join(t.p.dir, TLCPCAFile)
	tokens := filepath.Join(t.p.dir, TokensFile)
	text, err := keydir.ParseFile(caFile, func(text []byte) ([]byte, error) { return tlcpcert.Revoke(text, r.Keys) })
	if err != nil {
		return r, err
	}

	entries, err := access.List(tokens)
	if err != nil {
		return r, err
	}

	for _, e := range entries {
		if c := e.EnrolledCertificate(); c != nil && slices.Contains(r.Keys, c.CanonicalKeyID()) {
			if _, err := access.Remove(tokens, e.Digest); err != nil {
				return r, err
			}

			r.Removed = append(r.Removed, e.Name)
		}
	}

	return r, keydir.Write(caFile, text)
}

// Enrol is access.Enrol for TokensFile. It refuses a key that TLCP.Revoke has listed, in any
// certificate.
func (p *Province) Enrol(who access.Principal, c *certs.Certificate) error {
	if err := checkNotRevoked(p.dir, who.Name, c.CanonicalKeyID()); err != nil {
		return err
	}

	return access.Enrol(p.TokensFile(), who, c)
}

// checkUnused returns an error if a would lock out a current node.
func (t TLCP) checkUnused(a *tlcp.Authorities) error {
	for id, pair := range t.nodePairs() {
		if a.IsRevoked(pair) {
			return fmt.Errorf("the node %s still uses these keys; first remove the node or replace its keys", id)
		}
	}

	return nil
}

// checkNotRevoked returns an error if the TLCPCAFile in dir lists one of the keys. owner names a
// pair's file or a person.
func checkNotRevoked(dir, owner string, keys ...trust.KeyID) error {
	trusted, err := tlcpcert.ReadTrustStore(filepath.Join(dir, TLCPCAFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // the federation's pairs need no private CA
		return err
	}

	if slices.ContainsFunc(keys, func(k trust.KeyID) bool { return slices.Contains(trusted.RevokedKeys, k) }) {
		return fmt.Errorf("a key for %s is revoked; its owner must delete both key files, so that new keys are made",
			owner)
	}

	return nil
}
