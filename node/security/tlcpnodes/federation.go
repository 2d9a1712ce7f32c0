package tlcpnodes

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A Federation is the TLCP channel between provinces. It is safe for concurrent use.
type Federation struct {
	*tlcpcert.Files
	national func() *national.Document
	roots    atomic.Pointer[listedRoots]
}

// listedRoots keeps the roots of one national list, because they cache verified signatures.
type listedRoots struct {
	list trust.Digest
	*tlcp.Authorities
}

// OpenFederation loads the files. The pair must name the given node. The optional CAs, except
// private ones, may certify the nodes of every admitted province. Each handshake calls accepted,
// which returns the national list or nil.
func OpenFederation(
	cfg tlcpcert.Config,
	own trust.Province,
	node string,
	accepted func() *national.Document,
) (*Federation, error) {
	cfg.SettingName = "tlcp-federation"
	cfg.CheckPair = func(id *tlcp.Identity, _ *tlcp.Authorities) error { return checkOwn(pairOf(id), own, node) }
	files, err := tlcpcert.Open(cfg)
	if err != nil {
		return nil, err
	}

	return &Federation{Files: files, national: accepted}, nil
}

// Secure implements admission.Channel.
func (f *Federation) Secure(raw net.Conn, server bool, verified func(trust.Province)) admission.SecureConn {
	cfg := f.ClientConfig()
	cfg.Authorities = nil // they depend on the province
	cfg.VerifyPeer = func(p *tlcp.Peer) error {
		province, err := f.verify(p, !server, time.Now())
		if err == nil {
			verified(province)
		}

		return err
	}

	return secure(raw, server, cfg)
}

// CheckIssuer returns an error unless a CA in the pair's file or in Paths.CA issued the own pair.
// It needs no national list.
func (f *Federation) CheckIssuer() error {
	id := f.Identity()
	err := tlcp.NewAuthorities(id.Chain).Verify(pairOf(id), true, whileInForce(id))
	if err == nil || f.Authorities().Verify(pairOf(id), true, whileInForce(id)) == nil {
		return nil
	}

	return fmt.Errorf(
		"the issuer of the pair in tlcp-federation.pem is neither in its file nor in tlcp-federation-ca.pem: %w",
		err,
	)
}

// Warnings reports it if the own pair fails the checks of other provinces under the accepted
// national list. f may be nil.
func (f *Federation) Warnings() []string {
	if f == nil || f.national() == nil {
		return nil
	}

	if _, err := f.verify(pairOf(f.Identity()), true, time.Now()); err != nil {
		return []string{fmt.Sprintf("other provinces reject the pair in tlcp-federation.pem: %v", err)}
	}

	return nil
}

var errNoList = errors.New("this node has no national list yet, so it trusts no other province")

// verify returns the province to which a pair belongs. A client's province must be admitted. A
// server's may be suspended or withdrawn, because it still receives offers of the national list.
// Without a list, verify accepts any node as a client, of the province "".
func (f *Federation) verify(p *tlcp.Peer, server bool, now time.Time) (trust.Province, error) {
	code, _, err := nodeOf(p)
	if err != nil {
		return "", err
	}

	list := f.national()
	if list == nil {
		if server {
			return "", errNoList
		}

		return "", nil
	}

	entry, ok := list.Province(code)
	if !ok || (entry.Status != national.Admitted && !server) {
		return "", fmt.Errorf("the TLCP certificates are for %s, which national list %d does not admit",
			code, list.Sequence)
	}

	// A private CA has no CAs below it, so its name says whose nodes it may certify. Paths match
	// issuers by their canonical name, which is in lower case, so this check must read the same form.
	issuer := attribute([]byte(p.SignCert.Issuer()), commonName)
	if owner, private := strings.CutPrefix(issuer, PrivateCAPrefix); private && owner != string(code) {
		return "", fmt.Errorf("the private CA of %.20q cannot certify a node of %s", owner, code)
	}

	if entry.CAKey != nil {
		pinned := slices.DeleteFunc(slices.Clone(p.Chain), func(ca *certs.Certificate) bool {
			return ca.CanonicalKeyID() != entry.CAKey.ID()
		})
		if tlcp.NewAuthorities(pinned).Verify(&tlcp.Peer{SignCert: p.SignCert, EncryptCert: p.EncryptCert}, server, now) == nil {
			return code, nil
		}
	}

	if err := list.CheckNotRevoked(slices.Concat(p.Leaves(), p.Chain), trust.TimeOf(now)); err != nil {
		return "", err
	}

	// The CAs of all provinces lead to the same roots. The coordinator writes the province's name
	// into each.
	own := *p
	name := certs.TruncateName(entry.NameZH)
	own.Chain = slices.DeleteFunc(slices.Clone(p.Chain), func(ca *certs.Certificate) bool {
		return attribute(ca.RawSubject, organization) != name
	})

	err = f.rootsOf(list).Verify(&own, server, now)
	if outside := f.Authorities(); outside != nil && err != nil && outside.Verify(p, server, now) == nil {
		return code, nil
	}

	if err != nil {
		return "", fmt.Errorf("checking the pair against the CA of %s and tlcp-federation-ca.pem: %w", code, err)
	}

	return code, nil
}

func (f *Federation) rootsOf(list *national.Document) *tlcp.Authorities {
	roots := f.roots.Load()
	if roots == nil || roots.list != list.Digest {
		// a single signer is no node
		cas := slices.DeleteFunc(slices.Clone(list.Roots), func(c *certs.Certificate) bool { return !c.IsCA })
		roots = &listedRoots{list.Digest, tlcp.NewAuthorities(cas)}
		f.roots.Store(roots)
	}

	return roots.Authorities
}
