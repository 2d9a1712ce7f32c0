package fixedbase

import "sync"

// A Check is one signature of a batch, under the key of Table.
type Check struct {
	Table     *Table
	Digest    [32]byte // e = SM3(ZA ‖ M)
	Signature Signature
}

// batchSize is how many signatures share their inversions: with more of them an inversion costs less each, but the points
// leave the processor's cache.
const batchSize = 64

// VerifyBatch answers for each check what Verify would, or Undecided, at about two thirds of the cost. Each outcome
// rests on its own signature alone: no other can change it.
//
// outcomes must be as long as checks. It needs about half a megabyte, however many there are.
func VerifyBatch(checks []Check, outcomes []Outcome) {
	_ = outcomes[:len(checks)]
	b := batches.Get().(*batch)
	defer batches.Put(b)
	for len(checks) > 0 {
		n := min(len(checks), batchSize)
		b.verify(generatorTable(), checks[:n], outcomes[:n])
		checks, outcomes = checks[n:], outcomes[n:]
	}
}

var batches = sync.Pool{New: func() any { return new(batch) }}

// A batch adds up the points of each of its signatures as a tree of affine additions: at each level all pairs of all
// signatures share one inversion.
type batch struct {
	points  []affine // of all terms, one after the other
	terms   []term
	dx      []element // of the level's pairs: the divisor of each
	product []element // of the divisors before it
}

// A term is the points of one signature that are still to be added up.
type term struct {
	equation
	first, count int  // where its points lie
	undecided    bool // an addition did not apply; its points mean nothing any more
}

func (b *batch) verify(g *Table, checks []Check, outcomes []Outcome) {
	b.points, b.terms = b.points[:0], b.terms[:0]
	for i := range checks {
		c := &checks[i]
		t := term{first: len(b.points)}
		var ok bool
		if t.equation, ok = newEquation(&c.Digest, &c.Signature); ok {
			b.points = c.Table.appendPoints(g.appendPoints(b.points, &c.Signature.s), &t.t)
			t.count = len(b.points) - t.first
		}
		b.terms = append(b.terms, t)
	}
	for b.level() {
	}
	for i := range b.terms {
		switch t := &b.terms[i]; {
		case t.undecided:
			outcomes[i] = Undecided
		case t.count == 1 && t.matches(&b.points[t.first].x, &one):
			outcomes[i] = Valid
		default:
			outcomes[i] = Invalid
		}
	}
}

// level adds the points of each term in pairs and reports whether there was a pair.
func (b *batch) level() bool {
	b.dx, b.product = b.dx[:0], b.product[:0]
	all := one
	for i := range b.terms {
		t := &b.terms[i]
		for points := b.points[t.first : t.first+t.count]; len(points) > 1; points = points[2:] {
			var dx element
			sub(&dx, &points[1].x, &points[0].x)
			if dx.isZero() {
				// Equal or opposite points. One in place of the divisor keeps the product invertible, so that the other
				// terms do not notice; this one's answer is given up.
				t.undecided = true
				dx = one
			}
			b.dx = append(b.dx, dx)
			b.product = append(b.product, all)
			mul(&all, &all, &dx)
		}
	}
	if len(b.dx) == 0 {
		return false
	}
	inv(&all, &all)
	// Downwards, all is the inverse of the product of the divisors up to the pair at hand.
	pair := len(b.dx)
	for i := len(b.terms) - 1; i >= 0; i-- {
		t := &b.terms[i]
		points := b.points[t.first : t.first+t.count]
		for j := len(points)/2 - 1; j >= 0; j-- {
			pair--
			var inverse element
			mul(&inverse, &all, &b.product[pair])
			mul(&all, &all, &b.dx[pair])
			addAffine(&points[2*j], &points[2*j], &points[2*j+1], &inverse)
		}
	}
	for i := range b.terms {
		b.terms[i].halve(b.points)
	}
	return true
}

// halve moves the sums, and the point without a partner, next to each other.
func (t *term) halve(points []affine) {
	points = points[t.first : t.first+t.count]
	t.count = (t.count + 1) / 2
	for j := 1; j < t.count; j++ {
		points[j] = points[2*j]
	}
}

// addAffine sets z = p + q, given 1/(x of q − x of p). z may be p.
func addAffine(z, p, q *affine, inverse *element) {
	var slope, x, y element
	sub(&slope, &q.y, &p.y)
	mul(&slope, &slope, inverse)
	sqr(&x, &slope)
	sub(&x, &x, &p.x)
	sub(&x, &x, &q.x)
	sub(&y, &p.x, &x)
	mul(&y, &y, &slope)
	sub(&z.y, &y, &p.y)
	z.x = x
}
