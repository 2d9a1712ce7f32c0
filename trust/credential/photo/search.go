package photo

import (
	"cmp"
	"math"
	"slices"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
)

// The limits of a search.
const (
	bestSide      = 900 // pixels; the copy nearest to this size comes first
	invertedViews = 2   // light codes on a dark ground come from screens, which do not need every size
	maxJoined     = 40  // corners that are joined into frames at a time
	clearHits     = 6   // of a corner that is surely one: two rows, with both diagonals
	maxFailures   = 8   // frames in a row that are no code, in one view
	credible      = 0.9 // a frame with a greater flaw is doubtful: most often it is print or texture
)

// A search collects the codes of one image.
type search struct {
	wanted func(string) bool // may be nil
	budget *budget.Budget
	spare  budget.Work // what frames that are probably no code may still cost; see payer

	texts, others []string // distinct; those that are wanted, and the rest
	taken         []point  // the corners of their codes, in the image's pixels
}

// newSearch returns the search of a file with this many pixels. A camera's preview is small and
// mostly has no code, so it gets little spare work.
func newSearch(pixels int, wanted func(string) bool, b *budget.Budget) *search {
	return &search{wanted: wanted, budget: b, spare: min(budget.Work(pixels)*4*budget.PixelDecode, maxSpare)}
}

// A view is the image in two sizes. Corners are found in the coarse one, which has less noise.
// Modules are read from the fine one.
type view struct {
	coarse, fine gray
	zoom         float64 // pixels of fine along one of coarse
	shrunk       float64 // pixels of the image along one of coarse
}

// scanSizes scans g and its halved copies, and leaves g inverted.
//
// It goes on after the first code, because a second one may show only in another size.
func (s *search) scanSizes(g gray) {
	if !s.afford(len(g.pixels), budget.PixelScan) {
		return
	}

	shrunk := 1.0
	views := []view{{coarse: g, fine: g, zoom: 1, shrunk: shrunk}}
	for g.side() > 400 && min(g.width, g.height) > 64 {
		shrunk *= 2
		views = append(views, view{coarse: g.halve(), fine: g, zoom: 2, shrunk: shrunk})
		g = views[len(views)-1].coarse
	}

	away := func(v view) float64 { return math.Abs(math.Log(float64(v.coarse.side()) / bestSide)) }
	slices.SortStableFunc(views, func(a, b view) int { return cmp.Compare(away(a), away(b)) })
	for _, v := range views {
		s.scan(v)
	}

	for _, v := range views {
		v.coarse.invert() // which is also the next view's fine image
	}

	for _, v := range views[:min(len(views), invertedViews)] {
		s.scan(v)
	}
}

// scan reads the codes of one view.
func (s *search) scan(v view) {
	if s.decided() || !s.afford(len(v.coarse.pixels), scanCost) {
		return
	}

	p := newPlane(v.coarse)
	p.findCorners(s.afford)
	free := s.free(v, p.corners)
	s.try(v, p.frames(free[:min(len(free), maxJoined)], s.afford))
	if len(free) > maxJoined && len(s.taken) > 0 {
		s.sweep(v, p)
	}
}

// sweep reads a sheet of codes, which has too many corners to join at once. It joins those around
// each clear corner.
func (s *search) sweep(v view, p *plane) {
	covered := map[corner]bool{}
	for _, middle := range p.corners {
		if middle.hits < clearHits || s.decided() {
			return
		}

		if covered[middle] || s.isTaken(middle.scaled(v.shrunk)) || !s.payer(0)(len(p.corners), joinCost) {
			continue
		}

		near := slices.DeleteFunc(s.free(v, p.corners), func(c corner) bool { return 3*c.hits < middle.hits })
		slices.SortFunc(near, func(a, b corner) int {
			return cmp.Compare(a.distance(middle.at), b.distance(middle.at))
		})

		for _, c := range near[:min(len(near), maxJoined/4)] { // their partners are among the rest
			covered[c] = true
		}

		frames := p.frames(near[:min(len(near), maxJoined)], s.payer(0))
		s.try(v, slices.DeleteFunc(frames, func(f frame) bool { return f.flaw > credible }))
	}
}

// free returns the corners that belong to no code that was read.
func (s *search) free(v view, corners []corner) []corner {
	if !s.afford(len(corners)*len(s.taken), compareCost) {
		return nil
	}

	return slices.DeleteFunc(slices.Clone(corners), func(c corner) bool { return s.isTaken(c.scaled(v.shrunk)) })
}

// try reads frames in their order.
func (s *search) try(v view, frames []frame) {
	failures := 0
	for _, f := range frames {
		if failures == maxFailures ||
			s.decided() ||
			(len(s.texts) > 0 && f.flaw > credible) ||
			!s.afford(3*len(s.taken), compareCost) {
			return
		}

		placed := f.scaled(v.shrunk)
		if s.overlaps(placed) {
			continue
		}

		if text := f.scaled(v.zoom).read(v.fine, s.payer(f.flaw)); text != "" {
			s.add(text, placed)
			failures = 0
			continue
		}

		failures++
	}
}

func (s *search) add(text string, f frame) {
	s.taken = append(s.taken, f.corners[0].at, f.corners[1].at, f.corners[2].at)
	switch {
	case slices.Contains(s.texts, text) || slices.Contains(s.others, text):
	case s.wanted == nil || s.wanted(text):
		s.texts = append(s.texts, text)
		s.spare = maxSpare
	default:
		s.others = append(s.others, text)
	}
}

// isTaken reports whether a corner, in the image's pixels, belongs to a code that was read.
func (s *search) isTaken(c corner) bool { return slices.ContainsFunc(s.taken, c.covers) }

func (s *search) overlaps(f frame) bool { return slices.ContainsFunc(f.corners[:], s.isTaken) }

// decided reports whether no further code can change the result.
func (s *search) decided() bool { return len(s.texts) > 1 }

func (s *search) result() (string, error) {
	texts := s.texts
	if len(texts) == 0 {
		texts = s.others
	}

	switch err := s.budget.Err(); {
	case err != nil:
		return "", err
	case len(texts) == 0:
		return "", credential.ErrNoCode
	case len(s.texts) > 1:
		return "", credential.ErrMultipleCodes
	case len(texts) > 1:
		var many credential.MultipleForeignCodesError
		for _, text := range texts {
			many = append(many, credential.NewForeignCodeError(text, credential.ErrUnknownFormat))
		}

		return "", many
	}

	return texts[0], nil
}
