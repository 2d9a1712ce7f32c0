package fixedbase

import (
	"errors"
	"fmt"
	"sync"
)

// PointSize is the length in bytes of a point: x and y, 32 bytes each, big-endian.
const PointSize = 64

// KeyWindowBits is the width in bits of a key's windows: 32 windows of 128 points, 256 KiB.
const KeyWindowBits = 8

// generatorWindowBits is the window width of the single table for G, which serves every
// verification.
const generatorWindowBits = 12

// A Table holds multiples of one point P: in row i, j·2^(window·i)·P for each j from 1 to
// 2^(window−1). It does not change and is safe for concurrent use.
type Table struct {
	window       int
	pointsPerRow int
	points       []affinePoint
}

// NewTable computes the table of a public key for a window width of 2 to 15 bits. It takes about 3
// ms at KeyWindowBits. It fails if the point is not on the curve.
func NewTable(point []byte, window int) (*Table, error) {
	if window < minWindow || window > maxWindow {
		return nil, fmt.Errorf("building a key's table: window width is %d bits, must be %d to %d",
			window, minWindow, maxWindow)
	}

	if len(point) != PointSize {
		return nil, fmt.Errorf("building a key's table: point size is %d bytes, must be %d", len(point), PointSize)
	}

	x, okX := elementFromBytes(point[:32])
	y, okY := elementFromBytes(point[32:])
	p := affinePoint{x, y}
	if !okX || !okY || !p.isOnCurve() {
		return nil, errors.New("building a key's table: the point is not on the curve")
	}

	return newTable(&p, window), nil
}

// generatorTable is the table of G, made when it is first needed.
var generatorTable = sync.OnceValue(func() *Table { return newTable(&generator, generatorWindowBits) })

func newTable(p *affinePoint, window int) *Table {
	rowCount := digitCount(window)
	t := &Table{window: window, pointsPerRow: 1 << (window - 1)}
	t.points = make([]affinePoint, rowCount*t.pointsPerRow)

	rowStarts := make([]xyzzPoint, rowCount)
	var s xyzzPoint
	s.set(p)
	for i := range rowStarts {
		rowStarts[i] = s
		for range window {
			s.double()
		}
	}

	bases := make([]affinePoint, rowCount)
	toAffine(bases, rowStarts)

	row := make([]xyzzPoint, t.pointsPerRow)
	for i := range bases {
		s.set(&bases[i])
		row[0] = s
		s.double()

		// For j ≥ 2, j·B ≠ ±B. Otherwise n would divide j−1 or j+1, which are both below n.
		for j := 1; j < len(row); j++ {
			row[j] = s
			s.add(&bases[i].x, &bases[i].y)
		}

		toAffine(t.points[i*t.pointsPerRow:(i+1)*t.pointsPerRow], row)
	}

	return t
}

// appendPoints appends the table entries whose sum is k·P, one for each non-zero digit.
func (t *Table) appendPoints(points []affinePoint, k *scalar) []affinePoint {
	var digits [maxDigits]int16
	recodeSignedDigits(&digits, k, t.window)
	for i, rowStart := 0, 0; rowStart < len(t.points); i, rowStart = i+1, rowStart+t.pointsPerRow {
		switch d := int(digits[i]); {
		case d > 0:
			points = append(points, t.points[rowStart+d-1])
		case d < 0:
			p := t.points[rowStart-d-1]
			neg(&p.y, &p.y)
			points = append(points, p)
		}
	}

	return points
}

// Size returns the size of the table in bytes.
func (t *Table) Size() int64 { return TableSize(t.window) }

// TableSize returns the size in bytes of a table with the given window width.
func TableSize(window int) int64 { return int64(digitCount(window)) << (window - 1) * PointSize }
