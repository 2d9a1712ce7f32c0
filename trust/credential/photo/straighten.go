package photo

import (
	"math"

	"github.com/makiuchi-d/gozxing/qrcode/detector"

	"github.com/hutong-project/hutong/trust/budget"
)

// quietZone is the margin around a straightened code, in modules (ISO/IEC 18004, 9.1).
const quietZone = 4

// scale is the number of pixels per module in a straightened code.
const scale = 5

// straighten returns an upright image of the code with these corners. It returns only budget errors.
func straighten(g gray, three *detector.FinderPatternInfo, b *budget.Budget) (gray, error) {
	a, right, down := three.GetTopLeft(), three.GetTopRight(), three.GetBottomLeft()
	module := a.GetEstimatedModuleSize()
	across := math.Hypot(right.GetX()-a.GetX(), right.GetY()-a.GetY()) / module // modules between the centers of two corners
	side := int((across + 7 + 2*quietZone) * scale)
	if err := b.Take(side*side, 4*budget.Look); err != nil {
		return gray{}, err
	}
	upright := gray{width: side, height: side, pixels: make([]byte, side*side)}
	for y := range side {
		v := ((float64(y)+0.5)/scale - quietZone - 3.5) / across // 0 at the centers of the upper corners, 1 at that of the lower one
		for x := range side {
			u := ((float64(x)+0.5)/scale - quietZone - 3.5) / across
			upright.pixels[y*side+x] = g.interpolate(
				a.GetX()+u*(right.GetX()-a.GetX())+v*(down.GetX()-a.GetX()),
				a.GetY()+u*(right.GetY()-a.GetY())+v*(down.GetY()-a.GetY()))
		}
	}
	return upright, nil
}

// interpolate returns the bilinear interpolation at a point. Points outside the image are white.
func (g gray) interpolate(x, y float64) byte {
	x, y = x-0.5, y-0.5
	left, top := int(math.Floor(x)), int(math.Floor(y))
	if left < 0 || top < 0 || left+1 >= g.width || top+1 >= g.height {
		return 255
	}
	at := top*g.width + left
	dx, dy := x-float64(left), y-float64(top)
	upper := float64(g.pixels[at])*(1-dx) + float64(g.pixels[at+1])*dx
	lower := float64(g.pixels[at+g.width])*(1-dx) + float64(g.pixels[at+g.width+1])*dx
	return byte(upper*(1-dy) + lower*dy + 0.5)
}
