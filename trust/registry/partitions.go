package registry

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Partition is a CRL whose addresses a trust list names (docs/formats/crl.md). Nobody can tell whether such a CRL is complete, so it
// speaks only for the certificates that name it. It is read-only.
type Partition struct {
	CA        certs.Name
	Point     crladdress.Point // of the first address of each of its anchors
	Anchors   []*list.Anchored // at least one
	Addresses []string         // all that its anchors name, each once
	Series    []trust.Subject  // status subjects of its CRLs, one for each listed key of the CA
}

// Covers reports whether the issuingDistributionPoint of a CRL allows it to be the CRL of every anchor of p.
func (p *Partition) Covers(crl *certs.CRL) bool {
	return crl.Issuer() == p.CA && !slices.ContainsFunc(p.Anchors, func(a *list.Anchored) bool {
		points := a.Certificate.CRLPoints()
		for _, address := range a.CRLs {
			points = append(points, pointOf(address))
		}
		return !crl.Scope.Covers(a.Certificate, points)
	})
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
	byPoint       map[certs.Name]map[crladdress.Point]*Partition // by the CA and the point of any address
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
			p = x.partition(a.Certificate.Issuer(), pointOf(a.CRLs[0]))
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
			if point := pointOf(address); in.byPoint[p.CA][point] == nil {
				in.byPoint[p.CA][point] = p
			}
		}
	}
}

// partition returns the partition of a CA with this point, which it adds if necessary.
func (x *index) partition(ca certs.Name, point crladdress.Point) *Partition {
	in := &x.partitions
	if p := in.byPoint[ca][point]; p != nil {
		return p
	}
	p := &Partition{CA: ca, Point: point}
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
// Any other certificate is covered if it names the point of a listed address.
func (p *Province) PartitionOf(c *certs.Certificate, s trust.Subject) *Partition {
	in := &p.search().partitions
	byPoint := in.byPoint[c.Issuer()]
	if found, listed := in.byCertificate[s]; listed || byPoint == nil {
		return found
	}
	for _, point := range c.CRLPoints() {
		if found := byPoint[point]; found != nil {
			return found
		}
	}
	return nil
}

// CRLOf returns the event of the CRL by whose age a certificate of a CA is judged, or nil. That is the CRL of its partition p, which
// may be nil. Until one has arrived, it is the CA's complete CRL. With neither, it is the event that says since when p is awaited.
func (l *Log) CRLOf(p *Partition, ca certs.Name) (own *statuslog.Entry, err error) {
	if p != nil {
		if own, err = l.NewestCRL(p.Series); err != nil || own != nil && !own.Awaited() {
			return own, err
		}
	}
	complete, err := l.NewestCRL(l.Province.CRLs(ca))
	return cmp.Or(complete, own), err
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
