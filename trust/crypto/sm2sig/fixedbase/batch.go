package fixedbase

import "sync"

// A BatchItem is one signature of a batch, under the key of Table.
type BatchItem struct {
	Table     *Table
	Digest    [32]byte // e = SM3(ZA ‖ M)
	Signature Signature
}

// batchSize is the number of signatures that share inversions. A larger batch would amortize them
// better but overflow the CPU cache.
const batchSize = 64

// VerifyBatch sets each outcome to the result of Verify or to Undecided, at about two thirds of the
// cost. No signature can affect the outcome of another. outcomes must be as long as checks.
// VerifyBatch needs about half a megabyte for any number of checks.
func VerifyBatch(checks []BatchItem, outcomes []Outcome) {
	_ = outcomes[:len(checks)]
	b := batchPool.Get().(*batch)
	defer batchPool.Put(b)

	for len(checks) > 0 {
		n := min(len(checks), batchSize)
		b.verify(generatorTable(), checks[:n], outcomes[:n])
		checks = checks[n:]
		outcomes = outcomes[n:]
	}
}

var batchPool = sync.Pool{New: func() any { return new(batch) }}

// A batch adds up the points of each of its signatures as a tree of affine additions: at each level
// all pairs of all signatures share one inversion.
type batch struct {
	points         []affinePoint // the points of all sums, concatenated
	sums           []pointSum
	dx             []element // the divisor of each pair at the current level
	prefixProducts []element // of dx
}

// A pointSum tracks the points of one signature that remain to be added.
type pointSum struct {
	equation
	start, count int  // its range in batch.points
	isUndecided  bool // the addition formula did not apply, so its points are meaningless
}

func (b *batch) verify(gTable *Table, checks []BatchItem, outcomes []Outcome) {
	b.points = b.points[:0]
	b.sums = b.sums[:0]
	for i := range checks {
		c := &checks[i]
		sum := pointSum{start: len(b.points)}
		var ok bool
		if sum.equation, ok = newEquation(&c.Digest, &c.Signature); ok {
			b.points = c.Table.appendPoints(gTable.appendPoints(b.points, &c.Signature.s), &sum.t)
			sum.count = len(b.points) - sum.start
		}

		b.sums = append(b.sums, sum)
	}

	for b.addPairs() {
	}

	for i := range b.sums {
		switch sum := &b.sums[i]; {
		case sum.isUndecided:
			outcomes[i] = Undecided
		case sum.count == 1 && sum.matches(&b.points[sum.start].x, &one):
			outcomes[i] = Valid
		default:
			outcomes[i] = Invalid
		}
	}
}

// addPairs adds the points of each sum in pairs and reports whether there was a pair.
func (b *batch) addPairs() bool {
	b.dx = b.dx[:0]
	b.prefixProducts = b.prefixProducts[:0]
	product := one
	for i := range b.sums {
		sum := &b.sums[i]
		for points := b.points[sum.start : sum.start+sum.count]; len(points) > 1; points = points[2:] {
			var dx element
			sub(&dx, &points[1].x, &points[0].x)
			if dx.isZero() {
				// The points are equal or opposite. Mark this sum undecided and use 1 as the
				// divisor, so the product stays invertible and the other sums are unaffected.
				sum.isUndecided = true
				dx = one
			}

			b.dx = append(b.dx, dx)
			b.prefixProducts = append(b.prefixProducts, product)
			mul(&product, &product, &dx)
		}
	}

	if len(b.dx) == 0 {
		return false
	}

	inv(&product, &product)

	// In this backward loop, product is the inverse of the product of the divisors up to the
	// current pair.
	pairIndex := len(b.dx)
	for i := len(b.sums) - 1; i >= 0; i-- {
		sum := &b.sums[i]
		points := b.points[sum.start : sum.start+sum.count]
		for j := len(points)/2 - 1; j >= 0; j-- {
			pairIndex--
			var inverse element
			mul(&inverse, &product, &b.prefixProducts[pairIndex])
			mul(&product, &product, &b.dx[pairIndex])
			addAffine(&points[2*j], &points[2*j], &points[2*j+1], &inverse)
		}
	}

	for i := range b.sums {
		b.sums[i].compact(b.points)
	}

	return true
}

// compact moves the sums of the pairs and any unpaired point to the front.
func (t *pointSum) compact(points []affinePoint) {
	points = points[t.start : t.start+t.count]
	t.count = (t.count + 1) / 2
	for j := 1; j < t.count; j++ {
		points[j] = points[2*j]
	}
}

// addAffine sets z = p + q, given 1/(x of q − x of p). z may be p.
func addAffine(z, p, q *affinePoint, inverse *element) {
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
