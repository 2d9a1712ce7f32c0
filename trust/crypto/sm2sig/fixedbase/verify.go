package fixedbase

// An Outcome is the result of a verification.
type Outcome uint8

// Verification outcomes.
const (
	Undecided Outcome = iota // a formula did not apply; the caller must use the general library
	Valid
	Invalid
)

// Verify checks sig against e = SM3(ZA ‖ M) under the table's key P. The signature is valid if t =
// r + s mod n is not zero and r = e + x1 mod n, where (x1, y1) = s·G + t·P.
func (t *Table) Verify(e *[32]byte, sig *Signature) Outcome {
	return t.verify(generatorTable(), e, sig)
}

func (t *Table) verify(gTable *Table, e *[32]byte, sig *Signature) Outcome {
	eq, ok := newEquation(e, sig)
	if !ok {
		return Invalid
	}

	// Fetch all points before the first addition, so that the cache misses overlap.
	var buf [64]affinePoint
	points := t.appendPoints(gTable.appendPoints(buf[:0], &sig.s), &eq.t)
	if len(points) == 0 {
		return Undecided
	}

	var total xyzzPoint
	total.set(&points[0])
	for i := range points[1:] {
		if p := &points[1+i]; !total.add(&p.x, &p.y) {
			return Undecided
		}
	}

	if eq.matches(&total.x, &total.zz) {
		return Valid
	}

	return Invalid
}

// An equation is the remaining condition on a signature: the x coordinate of s·G + t·P must be x,
// or x + n if that is below p.
type equation struct{ t, x scalar }

// newEquation returns false if r or s is zero or r + s = n.
func newEquation(e *[32]byte, sig *Signature) (eq equation, ok bool) {
	eq.t = addModOrder(&sig.r, &sig.s)
	digest := reduceModOrder(e[:])
	eq.x = subModOrder(&sig.r, &digest)
	return eq, !sig.r.isZero() && !sig.s.isZero() && !eq.t.isZero()
}

// matches checks the x coordinate X/ZZ without dividing.
func (eq *equation) matches(x, zz *element) bool {
	if equalsAffineX(&eq.x, x, zz) {
		return true
	}

	if !less((*[4]uint64)(&eq.x), (*[4]uint64)(&primeMinusOrder)) {
		return false
	}

	var xPlusOrder scalar
	addWithCarry(&xPlusOrder, &eq.x, &order)
	return equalsAffineX(&xPlusOrder, x, zz)
}

// equalsAffineX reports whether c·ZZ = X, for c below p.
func equalsAffineX(c *scalar, x, zz *element) bool {
	m := elementFromLimbs((*[4]uint64)(c))
	mul(&m, &m, zz)
	return m == *x
}
