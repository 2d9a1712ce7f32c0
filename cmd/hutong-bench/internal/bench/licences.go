package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
)

// A Mix says what the licences of one measurement have in common. Each has some 400 KB unpacked, of which the holder's photo and text are a
// tenth.
type Mix string

// The mixes.
const (
	MixShared   Mix = "shared"   // all but photo and text, by 8 templates
	MixOwnFont  Mix = "own_font" // the same, and each licence has the subset of a font that its text needs
	MixUnshared Mix = "unshared" // nothing
)

// mixes are in the order in which they are measured.
var mixes = []Mix{MixShared, MixOwnFont, MixUnshared}

const templates = 8

// licences is how many there are of a mix: enough for a photo to be out of the processor's caches when its turn comes again.
var licences = map[Mix]int{MixShared: 1000, MixOwnFont: 240, MixUnshared: 240}

// A template is what the licences of a type have in common.
type template struct{ font, background, page []byte }

// Of a font's bytes 6 bits are random: subsets of fonts pack to about three quarters. Pictures do not pack.
func newFont() []byte { return noise(200<<10, 0x3f) }

func newTemplate(n int) template {
	return template{font: newFont(), background: noise(110<<10, 0xff), page: pageOfText(250, fmt.Sprint("模板", n))}
}

// of returns the ratio of a mix.
func (r *VerifyRatios) of(m Mix) *float64 {
	return map[Mix]*float64{MixShared: &r.OFDShared, MixOwnFont: &r.OFDOwnFont, MixUnshared: &r.OFDUnshared}[m]
}

// licences builds the documents of a mix.
func (x *sealing) licences(mix Mix) (all []*document) {
	common := make([]template, templates)
	for i := range common {
		common[i] = newTemplate(i)
	}
	for i := range licences[mix] {
		t := common[i%templates]
		switch mix {
		case MixOwnFont:
			t.font = newFont()
		case MixUnshared:
			t = newTemplate(i)
		}
		resources := ofdtest.Files{
			{Name: "Doc_0/Tpls/Tpl_0/Content.xml", Data: t.page}, {Name: "Doc_0/Res/font.ttf", Data: t.font},
			{Name: "Doc_0/Res/back.png", Data: t.background}, {Name: "Doc_0/Res/photo.jpg", Data: noise(25<<10, 0xff)},
		}
		serial := fmt.Sprintf("2026%04d", i)
		all = append(all, x.seal(x.issuers[i%templates%issuers], serial, pageOfText(80, serial), resources))
	}
	return all
}

func (r *VerifyReport) measureLicences(ctx context.Context, s *fixture, x *sealing, d time.Duration) (err error) {
	r.Figures.Licences = map[Mix]FormatFigures{}
	for _, mix := range mixes {
		if r.Figures.Licences[mix], *r.Ratios.of(mix), err = s.measureDocuments(ctx, x.licences(mix), d); err != nil {
			return fmt.Errorf("measuring licences, %s: %w", mix, err)
		}
	}
	return nil
}
