package registry

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A CRLPartition is a CRL whose addresses a trust list names (docs/formats/crl.md). Nobody can tell
// whether such a CRL is complete, so it applies only to the certificates that name it. The
// certificates identify the partition, and the addresses only say where to look. It is read-only.
type CRLPartition struct {
	CA               certs.Name
	Point            crladdress.Point       // all its points, joined
	Anchors          []*list.AcceptedAnchor // at least one
	Addresses        []string               // the addresses that its anchors name, without duplicates
	ForeignAddresses []string               // those of Addresses that appear to belong to a different CRL partition
	CRLSubjects      []trust.Subject        // status subjects of its CRLs, one for each listed key of the CA

	points []crladdress.Point
}

// Covers reports whether the issuingDistributionPoint of a CRL allows it to be the CRL of every
// anchor of c (RFC 5280, 6.3.3). A delta CRL may also name a point of a certificate's freshestCRL.
func (c *CRLPartition) Covers(crl *certs.CRL) bool {
	points := slices.Clip(c.points)
	if crl.IsDelta {
		for _, address := range c.RepresentativeCertificate().CRLAddresses() {
			points = append(points, crladdress.PointOf(address))
		}
	}

	return crl.Issuer() == c.CA &&
		!slices.ContainsFunc(
			c.Anchors,
			func(a *list.AcceptedAnchor) bool { return !crl.Scope.Covers(a.Certificate, points) },
		)
}

// RepresentativeCertificate returns a certificate that represents all anchors of c. They name the
// same points, but only some may name a delta CRL.
func (c *CRLPartition) RepresentativeCertificate() *certs.Certificate {
	return c.Anchors[max(0, slices.IndexFunc(c.Anchors, func(a *list.AcceptedAnchor) bool {
		return a.Certificate.HasFreshestCRL()
	}))].Certificate
}

// A partitionID names a CRL partition by its CA and its Point.
type partitionID struct {
	ca    certs.Name
	point crladdress.Point
}

// partitionIDOf returns the ID of the CRL partition of an anchor that has CRL addresses.
func partitionIDOf(a *list.AcceptedAnchor) partitionID {
	return partitionID{a.Certificate.Issuer(), list.JoinPoints(a.CRLPoints())}
}

// partitionByID returns the CRL partition with the given ID, without its anchors and addresses.
func (l *listCache) partitionByID(id partitionID) *CRLPartition {
	if p, ok := l.partitionsByID.Load(id); ok {
		return p.(*CRLPartition)
	}

	p := &CRLPartition{CA: id.ca, Point: id.point}
	for _, caCert := range l.lookupCAs(id.ca).certificates {
		p.CRLSubjects = append(p.CRLSubjects, statuslog.CRLPartitionSubject(caCert, id.point))
	}

	l.partitionsByID.Store(id, p)
	return p
}

// A partitionSet holds all CRL partitions of one trust list.
type partitionSet struct {
	partitions    []*CRLPartition
	evaluatedList *list.Evaluated // kept in memory because every fetched CRL is checked against all anchors
}

func (l *listCache) buildPartitions() (set partitionSet) {
	if !l.trustList.HasAnyFlag(list.FlagHasCRLs) {
		return set
	}

	set.evaluatedList = l.trustList.LoadAll()
	byID := map[partitionID]*CRLPartition{}
	seenAddresses := map[*CRLPartition]map[string]bool{}
	for _, anchor := range set.evaluatedList.Anchors {
		if len(anchor.CRLs) == 0 {
			continue
		}

		id := partitionIDOf(anchor)
		partition := byID[id]
		if partition == nil {
			partition = &CRLPartition{
				CA:          id.ca,
				Point:       id.point,
				CRLSubjects: l.partitionByID(id).CRLSubjects,
				points:      anchor.CRLPoints(),
			}
			set.partitions = append(set.partitions, partition)
			byID[id] = partition
			seenAddresses[partition] = map[string]bool{}
		}

		partition.Anchors = append(partition.Anchors, anchor)
		for _, address := range anchor.CRLs {
			if !seenAddresses[partition][address] {
				seenAddresses[partition][address] = true
				partition.Addresses = append(partition.Addresses, address)
			}
		}
	}

	markForeignAddresses(set.partitions)
	return set
}

// markForeignAddresses fills in the ForeignAddresses of each partition.
func markForeignAddresses(partitions []*CRLPartition) {
	claimedPoints := map[partitionID]bool{} // the Point of each partition, and its points that have an address
	for _, p := range partitions {
		claimedPoints[partitionID{p.CA, p.Point}] = true
		for _, address := range p.Addresses {
			if point := crladdress.PointOf(address); slices.Contains(p.points, point) {
				claimedPoints[partitionID{p.CA, point}] = true
			}
		}
	}

	for _, p := range partitions {
		for _, address := range p.Addresses {
			point := crladdress.PointOf(address)
			bothAreDirectoryEntries := point.IsDirectoryEntry() &&
				slices.ContainsFunc(p.points, crladdress.Point.IsDirectoryEntry)
			if !slices.Contains(p.points, point) &&
				(bothAreDirectoryEntries || claimedPoints[partitionID{p.CA, point}]) {
				p.ForeignAddresses = append(p.ForeignAddresses, address)
			}
		}
	}
}

// CRLPartitions returns the CRL partitions that p's trust list names, in anchor order. If there are
// any, the whole list stays in memory, so only the province that fetches them should call this
// method. The caller must not change them.
func (p *Province) CRLPartitions() []*CRLPartition {
	if p.cache == nil {
		return nil
	}

	return p.cache.allPartitions().partitions
}

// UnfetchedCRLs returns, by CA, the IDs of the anchors whose certificate names a CRL for which p's
// list has no address. It leaves out single signers and the CAs directly below a root, whose CRLs no
// province fetches (rule V14). The first call for a list reads all its anchors. The caller must not
// change the result.
func (p *Province) UnfetchedCRLs() map[certs.Name][]string {
	if p.cache == nil {
		return nil
	}

	return p.cache.unfetchedCRLs()
}

func (l *listCache) findUnfetchedCRLs() map[certs.Name][]string {
	anchors := l.trustList.LoadAll().Anchors
	hasAddress := map[trust.Digest]bool{} // by certificate, which several anchors may share
	for _, anchor := range anchors {
		if len(anchor.CRLs) > 0 {
			hasAddress[anchor.Certificate.Digest()] = true
		}
	}

	idsByCA := map[certs.Name][]string{}
	for _, anchor := range anchors {
		cert := anchor.Certificate
		isExempt := len(anchor.Path) == 1 || (len(anchor.Path) == 2 && cert.IsCA)
		if cert.HasCRLPoints() && !isExempt && !hasAddress[cert.Digest()] {
			idsByCA[cert.Issuer()] = append(idsByCA[cert.Issuer()], strings.Clone(anchor.ID))
		}
	}

	return idsByCA
}

// CRLPartitionOf returns the CRL partition that covers cert, with only CA, Point and CRLSubjects,
// or nil. For an anchor's certificate, the anchor decides. Any other certificate is covered if it
// names the same points as a CRL partition, or one of them that has an address.
func (p *Province) CRLPartitionOf(cert *certs.Certificate) *CRLPartition {
	if p.cache == nil || !p.List.HasAnyFlag(list.FlagHasCRLs) {
		return nil
	}

	if partition, isListed := p.cache.partitionOfListedCert(cert); isListed {
		return partition
	}

	points := cert.CRLPoints()
	for _, point := range slices.Insert(points, 0, list.JoinPoints(points)) {
		if id, found := p.cache.findPartitionAtPoint(partitionID{cert.Issuer(), point}); found {
			return p.cache.partitionByID(id)
		}
	}

	return nil
}

// An issuerSerial names a certificate as a CRL does.
type issuerSerial struct {
	issuer certs.Name
	serial string
}

// partitionOfListedCert reports whether any anchor has the certificate c, and returns the CRL
// partition of the first such anchor that names CRLs, or nil. A platform's certificate can have
// thousands of anchors, so the result is cached for a certificate that has several.
func (l *listCache) partitionOfListedCert(c *certs.Certificate) (partition *CRLPartition, isListed bool) {
	key := issuerSerial{c.Issuer(), string(c.SerialDER)}
	if cachedPartition, ok := l.partitionsBySerial.Load(key); ok {
		return cachedPartition.(*CRLPartition), true
	}

	term := list.BySerial(c)
	for a := range l.trustList.Select(term).Anchors() {
		// The certificate of a marked anchor may have any issuer and serial number.
		if a.Single || !a.Certificate.SameIssuerAndSerial(c) {
			continue
		}

		isListed = true
		if len(a.CRLs) > 0 {
			partition = l.partitionByID(partitionIDOf(a))
			break
		}
	}

	if isListed && l.trustList.CountWithTerm(term) > 1 && l.trustList.CorruptionErr() == nil {
		l.partitionsBySerial.Store(key, partition)
	}

	return partition, isListed
}

// findPartitionAtPoint returns the CRL partition whose Point is exactly target, or else the first
// partition that has target among its points and has an address for it. All anchors may name the
// same address, and an untrusted party chooses the point. The method therefore parses only one
// anchor and otherwise uses a table that is built once.
func (l *listCache) findPartitionAtPoint(target partitionID) (id partitionID, found bool) {
	exactMatches := l.trustList.Select(list.ByCRLPartition(target.ca, target.point))
	firstAnchor := list.FindFirst(exactMatches.Anchors(), func(*list.AcceptedAnchor) bool { return true })
	if firstAnchor != nil && len(firstAnchor.CRLs) > 0 && partitionIDOf(firstAnchor) == target {
		return target, true
	}

	if firstAnchor != nil || l.trustList.Select(list.ByCRLAddress(target.ca, target.point)).CountAccepted() > 0 {
		id, found = l.partitionsByPoint()[target]
	}

	return id, found
}

// buildPartitionsByPoint returns the results of findPartitionAtPoint for all points.
func (l *listCache) buildPartitionsByPoint() map[partitionID]partitionID {
	var ids []partitionID
	pointsByPartition := map[partitionID][]crladdress.Point{}
	hasAddress := map[[2]partitionID]bool{}
	for a := range l.trustList.SelectByFlags(list.FlagHasCRLs).Anchors() {
		id := partitionIDOf(a)
		if pointsByPartition[id] == nil {
			ids = append(ids, id)
			pointsByPartition[id] = a.CRLPoints()
		}

		for _, address := range a.CRLs {
			hasAddress[[2]partitionID{id, {id.ca, crladdress.PointOf(address)}}] = true
		}
	}

	table := map[partitionID]partitionID{}
	for _, id := range ids {
		table[id] = id
		for _, point := range pointsByPartition[id] {
			pointID := partitionID{id.ca, point}
			if _, exists := table[pointID]; !exists && hasAddress[[2]partitionID{id, pointID}] {
				table[pointID] = id
			}
		}
	}

	return table
}

// CRLOf returns the event of the CRL whose age is used to judge a certificate issued by ca, or nil.
// That is the CRL of the certificate's partition p. If p is nil or its CRL has not arrived yet, it
// is the CA's complete CRL.
func (l *Log) CRLOf(p *CRLPartition, ca certs.Name) (event *statuslog.Entry, err error) {
	if p != nil {
		if event, err = l.NewestCRL(p.CRLSubjects); err != nil {
			return event, err
		}

		if event != nil {
			return event, nil
		}
	}

	return l.NewestCRL(l.Province.CRLSubjects(ca))
}

// NewestCRL returns the newest crl event of several series, or nil. A CA has a series for each key,
// and any of them counts, because many CAs sign all CRLs with the new key after a rotation.
func (l *Log) NewestCRL(series []trust.Subject) (newestEvent *statuslog.Entry, err error) {
	for _, s := range series {
		entries, err := l.Events(statuslog.CRLAuthority, statuslog.KindCRL, s)
		if err != nil {
			return nil, err
		}

		if n := len(entries); n > 0 && (newestEvent == nil || entries[n-1].Effective >= newestEvent.Effective) {
			newestEvent = &entries[n-1]
		}
	}

	return newestEvent, nil
}
