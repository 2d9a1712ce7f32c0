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

// A Partition is a CRL whose addresses a trust list names (docs/formats/crl.md). Nobody can tell whether such a CRL is complete, so it
// speaks only for the certificates that name it. The certificates identify it, and the addresses only say where to look. It is read-only.
type Partition struct {
	CA        certs.Name
	Point     crladdress.Point // all its points, joined
	Anchors   []*list.Anchored // at least one
	Addresses []string         // all that its anchors name, each once
	Foreign   []string         // those of Addresses that look like another partition's
	Series    []trust.Subject  // status subjects of its CRLs, one for each listed key of the CA

	points []crladdress.Point
}

// Covers reports whether the issuingDistributionPoint of a CRL allows it to be the CRL of every anchor of p (RFC 5280, 6.3.3).
func (p *Partition) Covers(crl *certs.CRL) bool {
	return crl.Issuer() == p.CA && !slices.ContainsFunc(p.Anchors, func(a *list.Anchored) bool { return !crl.Scope.Covers(a.Certificate, p.points) })
}

// pointsOf returns the distribution points of an anchor with addresses: those that its certificate names. An address decides only what
// the certificate leaves open, by naming no point or only a base above the address.
func pointsOf(a *list.Anchored) []crladdress.Point {
	points := a.Certificate.CRLPoints()
	if len(points) == 0 {
		return []crladdress.Point{pointOf(a.CRLs[0])}
	}
	for _, named := range a.Certificate.CRLAddresses() {
		base, err := crladdress.Parse(named)
		for _, address := range a.CRLs {
			entry, _ := crladdress.Parse(address)
			if _, below := base.Below(entry.DN); err == nil && below {
				return []crladdress.Point{entry.Point()}
			}
		}
	}
	return points
}

// joined returns one name for a set of points.
func joined(points []crladdress.Point) crladdress.Point {
	var names []string
	for _, p := range slices.Compact(slices.Sorted(slices.Values(points))) {
		names = append(names, string(p))
	}
	return crladdress.Point(strings.Join(names, "\x00\x00"))
}

// pointOf returns the point of an address that a trust list names. Reading the list has validated it.
func pointOf(address string) crladdress.Point {
	a, _ := crladdress.Parse(address)
	return a.Point()
}

// A partitionIndex finds the partitions of one trust list.
type partitionIndex struct {
	all           []*Partition
	byCertificate map[trust.Subject]*Partition                   // of each anchor's certificate; nil if the anchor names no address
	byPoint       map[certs.Name]map[crladdress.Point]*Partition // by the CA, and Point or one point that has an address
}

// addPartitions needs the paths and the keys of all CAs.
func (x *index) addPartitions() {
	if !slices.ContainsFunc(x.anchors, func(a *list.Anchored) bool { return len(a.CRLs) > 0 }) {
		return
	}
	in := &x.partitions
	in.byCertificate, in.byPoint = map[trust.Subject]*Partition{}, map[certs.Name]map[crladdress.Point]*Partition{}
	named := map[*Partition]map[string]bool{}
	for _, a := range x.anchors {
		var p *Partition
		if len(a.CRLs) > 0 {
			p = x.partition(a.Certificate.Issuer(), pointsOf(a))
			if p.Anchors = append(p.Anchors, a); named[p] == nil {
				named[p] = map[string]bool{}
			}
		}
		for _, address := range a.CRLs {
			if !named[p][address] {
				named[p][address], p.Addresses = true, append(p.Addresses, address)
			}
		}
		if own := x.paths[a][0]; in.byCertificate[own] == nil {
			in.byCertificate[own] = p
		}
	}
	for _, p := range in.all {
		for _, address := range p.Addresses {
			if point := pointOf(address); in.byPoint[p.CA][point] == nil && slices.Contains(p.points, point) {
				in.byPoint[p.CA][point] = p
			}
		}
	}
	for _, p := range in.all {
		for _, address := range p.Addresses {
			point := pointOf(address)
			otherEntry := point.IsEntry() && slices.ContainsFunc(p.points, crladdress.Point.IsEntry)
			if !slices.Contains(p.points, point) && (otherEntry || in.byPoint[p.CA][point] != nil) {
				p.Foreign = append(p.Foreign, address)
			}
		}
	}
}

// partition returns the partition of a CA with these points, which it adds if necessary.
func (x *index) partition(ca certs.Name, points []crladdress.Point) *Partition {
	in, point := &x.partitions, joined(points)
	if p := in.byPoint[ca][point]; p != nil {
		return p
	}
	p := &Partition{CA: ca, Point: point, points: points}
	for _, key := range x.crlSigners[ca] {
		p.Series = append(p.Series, statuslog.PartitionSubject(key, point))
	}
	if in.byPoint[ca] == nil {
		in.byPoint[ca] = map[crladdress.Point]*Partition{}
	}
	in.all, in.byPoint[ca][point] = append(in.all, p), p
	return p
}

// Partitions returns the partitions that p's trust list names, in anchor order. The caller must not change them.
func (p *Province) Partitions() []*Partition { return p.search().partitions.all }

// PartitionOf returns the partition that covers c, whose status subject is s, or nil. For an anchor's certificate, the anchor decides.
// Any other certificate is covered if it names the same points as a partition, or one of them that has an address.
func (p *Province) PartitionOf(c *certs.Certificate, s trust.Subject) *Partition {
	in := &p.search().partitions
	byPoint := in.byPoint[c.Issuer()]
	if found, listed := in.byCertificate[s]; listed || byPoint == nil {
		return found
	}
	points := c.CRLPoints()
	for _, point := range slices.Insert(points, 0, joined(points)) {
		if found := byPoint[point]; found != nil {
			return found
		}
	}
	return nil
}

// CRLOf returns the event of the CRL by whose age a certificate of a CA is judged, or nil. That is the CRL of its partition p, which
// may be nil. Until one has arrived, it is the CA's complete CRL.
func (l *Log) CRLOf(p *Partition, ca certs.Name) (own *statuslog.Entry, err error) {
	if p != nil {
		if own, err = l.NewestCRL(p.Series); err != nil || own != nil {
			return own, err
		}
	}
	return l.NewestCRL(l.Province.CRLs(ca))
}

// NewestCRL returns the newest crl event of several series, or nil. A CA has a series for each key, and any counts, because many CAs
// sign all CRLs with the new key after a rotation.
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
