package registry

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A CRLPartition is a CRL whose addresses a trust list names (docs/formats/crl.md). Nobody can tell
// whether such a CRL is complete, so it applies only to the certificates that name it. The
// certificates identify it, and the addresses only say where to look. It is read-only.
type CRLPartition struct {
	CA        certs.Name
	Point     crladdress.Point // all its points, joined
	Anchors   []*list.Anchored // at least one
	Addresses []string         // all that its anchors name, each once
	Foreign   []string         // those of Addresses that look like another CRL partition's
	Series    []trust.Subject  // status subjects of its CRLs, one for each listed key of the CA

	points []crladdress.Point
}

// Covers reports whether the issuingDistributionPoint of a CRL allows it to be the CRL of every
// anchor of p (RFC 5280, 6.3.3). A delta CRL may also name a point of a certificate's freshestCRL.
func (p *CRLPartition) Covers(crl *certs.CRL) bool {
	points := slices.Clip(p.points)
	if crl.IsDelta {
		for _, address := range p.Certificate().CRLAddresses() {
			points = append(points, crladdress.PointOf(address))
		}
	}

	return crl.Issuer() == p.CA &&
		!slices.ContainsFunc(p.Anchors, func(a *list.Anchored) bool { return !crl.Scope.Covers(a.Certificate, points) })
}

// Certificate returns a certificate that stands for all anchors of p. They name the same points,
// but only some may name a delta CRL.
func (p *CRLPartition) Certificate() *certs.Certificate {
	return p.Anchors[max(0, slices.IndexFunc(p.Anchors, func(a *list.Anchored) bool {
		return a.Certificate.HasFreshestCRL()
	}))].Certificate
}

// A partitionID names a CRL partition by its CA and its Point.
type partitionID struct {
	ca    certs.Name
	point crladdress.Point
}

// idOf returns the CRL partition of an anchor with addresses.
func idOf(a *list.Anchored) partitionID {
	return partitionID{a.Certificate.Issuer(), list.JoinPoints(a.CRLPoints())}
}

// partition returns a CRL partition without anchors and addresses.
func (x *index) partition(id partitionID) *CRLPartition {
	if p, known := x.series.Load(id); known {
		return p.(*CRLPartition)
	}

	p := &CRLPartition{CA: id.ca, Point: id.point}
	for _, key := range x.named(id.ca).certificates {
		p.Series = append(p.Series, statuslog.CRLPartitionSubject(key, id.point))
	}

	x.series.Store(id, p)
	return p
}

// partitions are all CRL partitions of one trust list.
type partitions struct {
	all   []*CRLPartition
	whole *list.Evaluated // stays in memory with them, because every fetched CRL is checked against all anchors
}

func (x *index) findPartitions() (found partitions) {
	if !x.of.HasFlagged(list.WithCRLs) {
		return found
	}

	found.whole = x.of.Evaluated()
	byID := map[partitionID]*CRLPartition{}
	named := map[*CRLPartition]map[string]bool{}
	for _, a := range found.whole.Anchors {
		if len(a.CRLs) == 0 {
			continue
		}

		id := idOf(a)
		p := byID[id]
		if p == nil {
			p = &CRLPartition{CA: id.ca, Point: id.point, Series: x.partition(id).Series, points: a.CRLPoints()}
			found.all = append(found.all, p)
			byID[id] = p
			named[p] = map[string]bool{}
		}

		p.Anchors = append(p.Anchors, a)
		for _, address := range a.CRLs {
			if !named[p][address] {
				named[p][address] = true
				p.Addresses = append(p.Addresses, address)
			}
		}
	}

	findForeign(found.all)
	return found
}

// findForeign fills Foreign.
func findForeign(all []*CRLPartition) {
	taken := map[partitionID]bool{} // the Point of each partition, and its points that have an address
	for _, p := range all {
		taken[partitionID{p.CA, p.Point}] = true
		for _, address := range p.Addresses {
			if point := crladdress.PointOf(address); slices.Contains(p.points, point) {
				taken[partitionID{p.CA, point}] = true
			}
		}
	}

	for _, p := range all {
		for _, address := range p.Addresses {
			point := crladdress.PointOf(address)
			otherEntry := point.IsDirectoryEntry() && slices.ContainsFunc(p.points, crladdress.Point.IsDirectoryEntry)
			if !slices.Contains(p.points, point) && (otherEntry || taken[partitionID{p.CA, point}]) {
				p.Foreign = append(p.Foreign, address)
			}
		}
	}
}

// CRLPartitions returns the CRL partitions that p's trust list names, in anchor order. If there are
// any, the whole list stays in memory, so only the province that fetches them should ask. The
// caller must not change them.
func (p *Province) CRLPartitions() []*CRLPartition {
	if p.index == nil {
		return nil
	}

	return p.index.partitions().all
}

// CRLPartitionOf returns the CRL partition that covers c, with only CA, Point and Series, or nil.
// For an anchor's certificate, the anchor decides. Any other certificate is covered if it names the
// same points as a CRL partition, or one of them that has an address.
func (p *Province) CRLPartitionOf(c *certs.Certificate) *CRLPartition {
	if p.index == nil || !p.List.HasFlagged(list.WithCRLs) {
		return nil
	}

	if partition, listed := p.index.listedPartition(c); listed {
		return partition
	}

	points := c.CRLPoints()
	for _, point := range slices.Insert(points, 0, list.JoinPoints(points)) {
		if id, found := p.index.atPoint(partitionID{c.Issuer(), point}); found {
			return p.index.partition(id)
		}
	}

	return nil
}

// An issuerSerial names a certificate as a CRL does.
type issuerSerial struct {
	issuer certs.Name
	serial string
}

// listedPartition reports whether an anchor has c, and returns the CRL partition of the first that
// names CRLs, or nil. A platform's certificate has thousands of anchors, so the result is cached
// for one that has several.
func (x *index) listedPartition(c *certs.Certificate) (partition *CRLPartition, listed bool) {
	key := issuerSerial{c.Issuer(), string(c.SerialDER)}
	if known, ok := x.partitionOf.Load(key); ok {
		return known.(*CRLPartition), true
	}

	term := list.BySerial(c)
	for a := range x.of.Select(term).Anchors() {
		if !a.Certificate.SameSerial(c) {
			continue
		}

		listed = true
		if len(a.CRLs) > 0 {
			partition = x.partition(idOf(a))
			break
		}
	}

	if listed && x.of.Frequency(term) > 1 && x.of.Damage() == nil {
		x.partitionOf.Store(key, partition)
	}

	return partition, listed
}

// atPoint returns the CRL partition with exactly this point or else the first that has it among its
// points, with an address. All anchors may name one address, and a stranger chooses the point. So
// it parses one anchor, and leaves the rest to a table that is made once.
func (x *index) atPoint(at partitionID) (id partitionID, found bool) {
	exact := x.of.Select(list.ByCRLPartition(at.ca, at.point))
	first := list.First(exact.Anchors(), func(*list.Anchored) bool { return true })
	if first != nil && len(first.CRLs) > 0 && idOf(first) == at {
		return at, true
	}

	if first != nil || x.of.Select(list.ByCRLAddress(at.ca, at.point)).Count(0) > 0 {
		id, found = x.points()[at]
	}

	return id, found
}

// findPoints returns the results of atPoint for all points.
func (x *index) findPoints() map[partitionID]partitionID {
	var ids []partitionID
	points := map[partitionID][]crladdress.Point{}
	addressed := map[[2]partitionID]bool{}
	for a := range x.of.Flagged(list.WithCRLs).Anchors() {
		id := idOf(a)
		if points[id] == nil {
			ids = append(ids, id)
			points[id] = a.CRLPoints()
		}

		for _, address := range a.CRLs {
			addressed[[2]partitionID{id, {id.ca, crladdress.PointOf(address)}}] = true
		}
	}

	found := map[partitionID]partitionID{}
	for _, id := range ids {
		found[id] = id
		for _, point := range points[id] {
			at := partitionID{id.ca, point}
			if _, taken := found[at]; !taken && addressed[[2]partitionID{id, at}] {
				found[at] = id
			}
		}
	}

	return found
}

// CRLOf returns the event of the CRL by whose age a certificate of a CA is judged, or nil. That is
// the CRL of its partition p, which may be nil. Until one has arrived, it is the CA's complete CRL.
func (l *Log) CRLOf(p *CRLPartition, ca certs.Name) (own *statuslog.Entry, err error) {
	if p != nil {
		if own, err = l.NewestCRL(p.Series); err != nil || own != nil {
			return own, err
		}
	}

	return l.NewestCRL(l.Province.CRLs(ca))
}

// NewestCRL returns the newest crl event of several series, or nil. A CA has a series for each key,
// and any counts, because many CAs sign all CRLs with the new key after a rotation.
func (l *Log) NewestCRL(series []trust.Subject) (newest *statuslog.Entry, err error) {
	for _, s := range series {
		entries, err := l.Events(statuslog.CRLAuthority, statuslog.KindCRL, s)
		if err != nil {
			return nil, err
		}

		if n := len(entries); n > 0 && (newest == nil || entries[n-1].Effective >= newest.Effective) {
			newest = &entries[n-1]
		}
	}

	return newest, nil
}
