package fixedbase

// An Outcome is what a verification came to.
type Outcome uint8

// The outcomes.
const (
	Undecided Outcome = iota // a formula did not apply; another way of verifying must decide
	Valid
	Invalid
)

// Verify says whether sig is a signature of e = SM3(ZA ‖ M) under the key of t: whether t = r + s mod n is not zero and
// r = e + x1 mod n for (x1, y1) = s·G + t·P.
func (t *Table) Verify(e *[32]byte, sig *Signature) Outcome {
	return t.verify(generatorTable(), e, sig)
}

func (t *Table) verify(g *Table, e *[32]byte, sig *Signature) Outcome {
	c, ok := newEquation(e, sig)
	if !ok {
		return Invalid
	}
	// All points are fetched before the first addition: the processor then waits for many of them at once, where they
	// are in no cache, and not for one after the other.
	var room [64]affine
	points := t.appendPoints(g.appendPoints(room[:0], &sig.s), &c.t)
	if len(points) == 0 {
		return Undecided
	}
	var total xyzz
	total.set(&points[0])
	for i := range points[1:] {
		if p := &points[1+i]; !total.add(&p.x, &p.y) {
			return Undecided
		}
	}
	if c.matches(&total.x, &total.zz) {
		return Valid
	}
	return Invalid
}

// A claimed is what is left to check of a signature: that the x coordinate of s·G + t·P is x or, where that is below p,
// x + n.
type equation struct{ t, x scalar }

// claim returns false for a signature that is none, or with r + s = n.
func newEquation(e *[32]byte, sig *Signature) (c equation, ok bool) {
	c.t = addMod(&sig.r, &sig.s)
	digest := reduced(e[:])
	c.x = subMod(&sig.r, &digest)
	return c, !sig.r.isZero() && !sig.s.isZero() && !c.t.isZero()
}

// fits compares with the x coordinate X/ZZ, without dividing.
func (c *equation) matches(x, zz *element) bool {
	if equals(&c.x, x, zz) {
		return true
	}
	if !less((*[4]uint64)(&c.x), (*[4]uint64)(&primeLessOrder)) {
		return false
	}
	var other scalar
	sum(&other, &c.x, &order)
	return equals(&other, x, zz)
}

// equals reports whether c·ZZ = X, for c below p.
func equals(c *scalar, x, zz *element) bool {
	m := fromWords((*[4]uint64)(c))
	mul(&m, &m, zz)
	return m == *x
}
