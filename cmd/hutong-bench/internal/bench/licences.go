package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
)

// A Mix names the parts that a set of licences shares. Each licence is about 400 KB uncompressed,
// and the holder's photo and text are a tenth of that.
type Mix string

// The mixes.
const (
	MixShared   Mix = "shared"   // everything except photo and text, from 8 templates
	MixOwnFont  Mix = "own_font" // like MixShared, but each licence has its own font subset
	MixUnshared Mix = "unshared" // nothing
)

// mixes lists the mixes in measurement order.
var mixes = []Mix{MixShared, MixOwnFont, MixUnshared}

const templates = 8

// licences is the number of licences per mix. It is large enough to evict a photo from the CPU
// caches before it is used again.
var licences = map[Mix]int{MixShared: 1000, MixOwnFont: 240, MixUnshared: 240}

// A template is the content that licences of one type share.
type template struct{ font, background, page []byte }

// newFont returns bytes with 6 random bits each, because font subsets compress to about three quarters.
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
