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

// A FederationChannel is the TLCP channel between provinces. It is safe for concurrent use.
type FederationChannel struct {
	*tlcpcert.Reloader
	nationalList func() *national.Document
	cachedRoots  atomic.Pointer[nationalRoots]
}

// nationalRoots holds the roots of one national list. They are reused because they cache verified
// signatures.
type nationalRoots struct {
	listDigest trust.Digest
	*tlcp.CAPool
}

// OpenFederation loads the files. The pair must name the given node. The optional CAs, except
// private ones, may certify the nodes of every admitted province. Each handshake calls
// nationalList, which returns the accepted national list or nil.
func OpenFederation(
	cfg tlcpcert.Config,
	localProvince trust.Province,
	nodeID string,
	nationalList func() *national.Document,
) (*FederationChannel, error) {
	cfg.SettingName = "tlcp-federation"
	cfg.CheckPair = func(id *tlcp.Identity, _ *tlcp.CAPool) error {
		return checkNodeName(pairOf(id), localProvince, nodeID)
	}
	reloader, err := tlcpcert.Open(cfg)
	if err != nil {
		return nil, err
	}

	return &FederationChannel{Reloader: reloader, nationalList: nationalList}, nil
}

// Secure implements admission.SecureChannel.
func (f *FederationChannel) Secure(
	rawConn net.Conn,
	isServer bool,
	onVerified func(trust.Province),
) admission.SecureConn {
	cfg := f.ClientConfig()
	cfg.Authorities = nil // the trusted CAs depend on the peer's province
	cfg.VerifyPeer = func(p *tlcp.Peer) error {
		province, err := f.verifyPeer(p, !isServer, time.Now())
		if err == nil {
			onVerified(province)
		}

		return err
	}

	return newTLCPConn(rawConn, isServer, cfg)
}

// CheckIssuer returns an error unless a CA in the pair's file or in Paths.CA issued this node's
// pair. It needs no national list.
func (f *FederationChannel) CheckIssuer() error {
	id := f.Identity()
	err := tlcp.NewCAPool(id.Chain).Verify(pairOf(id), true, nearestValidTime(id))
	if err == nil || f.CAPool().Verify(pairOf(id), true, nearestValidTime(id)) == nil {
		return nil
	}

	return fmt.Errorf("the issuer of the certificate pair in tlcp-federation.pem is neither in that file nor in tlcp-federation-ca.pem: %w",
		err)
}

// Warnings returns a warning if this node's pair would fail the checks of other provinces under the
// accepted national list. f may be nil.
func (f *FederationChannel) Warnings() []string {
	if f == nil || f.nationalList() == nil {
		return nil
	}

	if _, err := f.verifyPeer(pairOf(f.Identity()), true, time.Now()); err != nil {
		return []string{fmt.Sprintf("other provinces reject the certificate pair in tlcp-federation.pem: %v", err)}
	}

	return nil
}

var errNoNationalList = errors.New("this node has no national list yet, so it trusts no other province")

// verifyPeer returns the province to which a pair belongs. A client's province must be admitted. A
// server's may be suspended or withdrawn, because it still receives offers of the national list.
// Without a national list, verifyPeer accepts any node as a client and returns an empty province.
func (f *FederationChannel) verifyPeer(peer *tlcp.Peer, peerIsServer bool, now time.Time) (trust.Province, error) {
	province, _, err := nodeOf(peer)
	if err != nil {
		return "", err
	}

	list := f.nationalList()
	if list == nil {
		if peerIsServer {
			return "", errNoNationalList
		}

		return "", nil
	}

	entry, ok := list.Province(province)
	if !ok || (entry.Status != national.Admitted && !peerIsServer) {
		return "", fmt.Errorf("the TLCP certificates are for %s, which national list %d does not admit",
			province, list.Sequence)
	}

	// A private CA has no CAs below it, so its name says whose nodes it may certify. Paths match
	// issuers by their canonical name, which is in lower case, so this check must read the same form.
	issuerName := nameAttribute([]byte(peer.SignCert.Issuer()), oidCommonName)
	caProvince, isPrivateCA := strings.CutPrefix(issuerName, PrivateCAPrefix)
	if isPrivateCA && caProvince != string(province) {
		return "", fmt.Errorf("the private CA of %.20q cannot certify a node of %s", caProvince, province)
	}

	if entry.CAKey != nil {
		pinnedCAs := slices.DeleteFunc(slices.Clone(peer.Chain), func(ca *certs.Certificate) bool {
			return ca.CanonicalKeyID() != entry.CAKey.ID()
		})
		peerWithoutChain := &tlcp.Peer{SignCert: peer.SignCert, EncryptCert: peer.EncryptCert}
		if tlcp.NewCAPool(pinnedCAs).Verify(peerWithoutChain, peerIsServer, now) == nil {
			return province, nil
		}
	}

	if err := list.CheckNotRevoked(slices.Concat(peer.Leaves(), peer.Chain), trust.TimeOf(now)); err != nil {
		return "", err
	}

	// The CAs of all provinces chain to the same roots. The coordinator writes the province's name
	// into each CA certificate.
	filteredPeer := *peer
	provinceName := certs.TruncateName(entry.NameZH)
	filteredPeer.Chain = slices.DeleteFunc(slices.Clone(peer.Chain), func(ca *certs.Certificate) bool {
		return nameAttribute(ca.RawSubject, oidOrganization) != provinceName
	})

	err = f.rootsOf(list).Verify(&filteredPeer, peerIsServer, now)
	externalCAs := f.CAPool()
	if externalCAs != nil && err != nil && externalCAs.Verify(peer, peerIsServer, now) == nil {
		return province, nil
	}

	if err != nil {
		return "", fmt.Errorf("checking the certificate pair against the CA of %s and tlcp-federation-ca.pem: %w",
			province, err)
	}

	return province, nil
}

func (f *FederationChannel) rootsOf(list *national.Document) *tlcp.CAPool {
	roots := f.cachedRoots.Load()
	if roots == nil || roots.listDigest != list.Digest {
		// A root that is a single signer rather than a CA is not a node.
		cas := slices.DeleteFunc(slices.Clone(list.Roots), func(c *certs.Certificate) bool { return !c.IsCA })
		roots = &nationalRoots{list.Digest, tlcp.NewCAPool(cas)}
		f.cachedRoots.Store(roots)
	}

	return roots.CAPool
}
