package province

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// The choice not to fetch an anchor's CRL is not stored. It follows from the list: the certificate
// names a usable address, and the anchor has none.

// omittedCRLAddresses returns the usable addresses in the certificate of an anchor that has none.
func (l *TrustList) omittedCRLAddresses(anchor *list.Anchor) []string {
	if len(anchor.CRLs) > 0 {
		return nil
	}

	return l.certifiedCRLAddresses(anchor)
}

// certifiedCRLAddresses returns the usable addresses in an anchor's certificate.
func (l *TrustList) certifiedCRLAddresses(anchor *list.Anchor) []string {
	if anchor.Single {
		return nil // no listed CA can verify its CRL
	}

	cert, err := certs.Parse(anchor.Certificate)
	if err != nil {
		return nil // nodes ignore such an anchor
	}

	return l.UsableCRLAddresses(cert)
}

// omitsAllCRLs reports whether the draft has no CRL address, although its certificates name some.
func (l *TrustList) omitsAllCRLs() bool {
	hasAddress := func(a list.Anchor) bool { return len(a.CRLs) > 0 }
	omitsAddress := func(a list.Anchor) bool { return len(l.omittedCRLAddresses(&a)) > 0 }
	return !slices.ContainsFunc(l.Draft.Anchors, hasAddress) && slices.ContainsFunc(l.Draft.Anchors, omitsAddress)
}

// A CRLAddressChange is the result of DropCRLAddresses or RestoreCRLAddresses.
type CRLAddressChange struct {
	AnchorCount int         `json:"anchors"`          // the number of anchors that have changed
	Servers     []CRLServer `json:"servers,omitzero"` // the servers of the restored addresses
	// Unrestorable has the dropped addresses that are not in the certificates, by anchor id.
	Unrestorable map[string][]string `json:"unrestorable,omitzero"`
}

// DropCRLAddresses removes the CRL addresses of all anchors in the draft. It fails if there are none.
func (l *TrustList) DropCRLAddresses(now trust.Time) (*CRLAddressChange, error) {
	if err := l.checkHasNationalList(); err != nil {
		return nil, err
	}

	change := &CRLAddressChange{Unrestorable: map[string][]string{}}
	draft := l.Draft.clone()
	for i := range draft.Anchors {
		anchor := &draft.Anchors[i]
		if len(anchor.CRLs) == 0 {
			continue
		}

		restorable := l.certifiedCRLAddresses(anchor)
		for _, address := range anchor.CRLs {
			if !slices.Contains(restorable, address) {
				change.Unrestorable[anchor.ID] = append(change.Unrestorable[anchor.ID], address)
			}
		}

		anchor.CRLs = nil
		change.AnchorCount++
	}

	if change.AnchorCount == 0 {
		return nil, errors.New("there is nothing to change: the draft has no CRL addresses")
	}

	return change, l.saveDraft(draft, now)
}

// RestoreCRLAddresses gives each anchor in the draft that has no CRL address the usable addresses in
// its certificate. It fails if that changes nothing.
func (l *TrustList) RestoreCRLAddresses(now trust.Time) (*CRLAddressChange, error) {
	if err := l.checkHasNationalList(); err != nil {
		return nil, err
	}

	change := new(CRLAddressChange)
	var restored []string
	draft := l.Draft.clone()
	for i := range draft.Anchors {
		anchor := &draft.Anchors[i]
		if addresses := l.omittedCRLAddresses(anchor); len(addresses) > 0 {
			anchor.CRLs = addresses
			restored = append(restored, addresses...)
			change.AnchorCount++
		}
	}

	if change.AnchorCount == 0 {
		return nil, errors.New("there is nothing to change: every anchor whose certificate names a usable CRL address already has an address")
	}

	change.Servers = CRLServers(restored)
	return change, l.saveDraft(draft, now)
}

// A CRLServer is a TCP endpoint that nodes must reach to fetch CRLs.
type CRLServer struct {
	Address   string   `json:"address"`   // HOST:PORT
	Protocols []string `json:"protocols"` // HTTP, HTTPS or LDAP
}

// CRLServers returns the distinct servers of CRL addresses, sorted by host and port. It ignores
// unusable addresses, and does not use the network.
func CRLServers(addresses []string) (servers []CRLServer) {
	protocolsByServer := map[string][]string{}
	for _, text := range addresses {
		address, err := crladdress.Parse(text)
		if err != nil {
			continue
		}

		protocols := protocolsByServer[address.HostPort]
		if scheme, _, isHTTP := strings.Cut(address.URL, "://"); isHTTP {
			protocols = append(protocols, strings.ToUpper(scheme))
		}

		if address.IsLDAP {
			protocols = append(protocols, "LDAP")
		}

		protocolsByServer[address.HostPort] = protocols
	}

	for _, server := range slices.Sorted(maps.Keys(protocolsByServer)) {
		servers = append(servers, CRLServer{server, sortedUnion(protocolsByServer[server], nil)})
	}

	return servers
}
