package coordinator

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// minFingerprint is the number of hexadecimal digits that select a root.
const minFingerprint = 16

// ReadRoots parses a file of certificates in PEM, DER or base64. Each must be a CA that has signed
// its own certificate.
func ReadRoots(file []byte) ([]*certs.Certificate, error) {
	roots, err := certs.ParseFile(file)
	if err != nil {
		return nil, err
	}

	for _, c := range roots {
		if !c.IsCA {
			return nil, trust.Refuse(
				trust.Malformed,
				"%q is not a CA certificate; `hutong national root add --single` admits one signer",
				c.SubjectText,
			)
		}

		if c.Issuer() != c.Subject() {
			return nil, trust.Refuse(
				trust.Malformed,
				"%q is not a root: its issuer is %q; provinces list the CAs below a root with the role ca",
				c.SubjectText, c.IssuerText,
			)
		}

		if err := c.CheckSignatureFrom(c); err != nil {
			return nil, trust.Refuse(trust.Malformed, "%q is not a self-signed CA certificate: %v", c.SubjectText, err)
		}
	}

	return roots, nil
}

// ReadSingle parses a file with one end certificate. As a root it certifies nobody, so it admits
// one signer without that signer's CA.
func ReadSingle(file []byte) ([]*certs.Certificate, error) {
	all, err := certs.ParseFile(file)
	switch {
	case err != nil:
		return nil, err
	case len(all) != 1 || all[0].IsCA:
		return nil, trust.Refuse(trust.Malformed, "--single wants a file with one certificate, which is not a CA's")
	case !all[0].CanVerify(certs.SM2) && !all[0].CanVerify(certs.RS256):
		return nil, trust.Refuse(trust.Malformed, "%q has the key %s, want SM2, or RSA of 2048 bits or more",
			all[0].SubjectText, all[0].KeyType())
	}

	return all, nil
}

// withRoots returns a copy of d that also has the roots, each once.
func (d Draft) withRoots(roots []*certs.Certificate) Draft {
	d.Roots = slices.Clone(d.Roots)
	for _, root := range roots {
		if !d.hasRoot(root) {
			d.Roots = append(d.Roots, root.Raw)
		}
	}

	return d
}

func (d Draft) hasRoot(root *certs.Certificate) bool {
	return slices.ContainsFunc(d.Roots, func(der []byte) bool { return bytes.Equal(der, root.Raw) })
}

// HasOwnRoot reports whether the draft has a root whose key is the coordinator's. Only then do
// provinces get CA certificates.
func (c *Coordinator) HasOwnRoot() bool { return c.root != nil && c.Draft.hasRoot(c.root) }

// PublishedRoot reports whether the last published list has the root.
func (c *Coordinator) PublishedRoot(root *certs.Certificate) bool {
	return c.Last() != nil && Draft{Roots: c.Last().List.Roots}.hasRoot(root)
}

// Drafted returns the unsigned list that the draft yields.
func (c *Coordinator) Drafted(now trust.Time) (*national.Document, error) {
	return c.next(c.Draft, now, 1)
}

// AddRoots adds the results of ReadRoots or ReadSingle to the draft, unless it has them.
func (c *Coordinator) AddRoots(roots []*certs.Certificate, now trust.Time) error {
	if err := c.CheckEditable(); err != nil {
		return err
	}

	return c.saveDraft(c.Draft.withRoots(roots), now)
}

// FindRoot returns the root of n whose SM3 starts with fingerprint. Letter case and colons do not
// matter.
func FindRoot(n *national.Document, fingerprint string) (*certs.Certificate, error) {
	prefix := strings.ToLower(strings.ReplaceAll(fingerprint, ":", ""))
	for _, root := range n.Roots {
		if len(prefix) >= minFingerprint && strings.HasPrefix(root.Digest().String(), prefix) {
			return root, nil
		}
	}

	return nil, fmt.Errorf(
		"the draft has no root %.100q; give its file, or at least %d digits of a fingerprint from `hutong national root`",
		fingerprint,
		minFingerprint,
	)
}

// RemoveRoot removes a root from the draft. Its revocations stay, so they apply again if the root
// comes back. Ask Orphans first.
func (c *Coordinator) RemoveRoot(root *certs.Certificate, now trust.Time) error {
	if err := c.CheckEditable(); err != nil {
		return err
	}

	draft := c.Draft
	draft.Roots = slices.DeleteFunc(slices.Clone(draft.Roots), func(der []byte) bool {
		return bytes.Equal(der, root.Raw)
	})
	if len(draft.Roots) == 0 {
		return trust.Refuse(trust.Contradiction, "%q is the only root; add another one first", root.SubjectText)
	}

	return c.saveDraft(draft, now)
}

// Orphans returns the anchors of a province's trust list that count under n, and would not without
// root. They include withdrawn anchors, whose earlier credentials need the path too. n must have
// the province.
func Orphans(d *list.Document, n *national.Document, root *certs.Certificate) []*list.AcceptedAnchor {
	entry, _ := n.Province(d.Province)
	others := slices.DeleteFunc(slices.Clone(n.Roots), func(c *certs.Certificate) bool {
		return c.Digest() == root.Digest()
	})

	stays := map[string]bool{}
	for _, a := range list.Evaluate(d, entry, others).Anchors {
		stays[a.ID] = true
	}

	return slices.DeleteFunc(list.Evaluate(d, entry, n.Roots).Anchors, func(a *list.AcceptedAnchor) bool {
		return stays[a.ID]
	})
}
