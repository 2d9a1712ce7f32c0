package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
)

// A LicenceMix names the parts that a set of licences shares. Each licence is about 400 KB
// uncompressed, and the holder's photo and text are a tenth of that.
type LicenceMix string

// The mixes.
const (
	MixShared   LicenceMix = "shared"   // shares everything except photo and text, from 8 templates
	MixOwnFont  LicenceMix = "own_font" // like MixShared, but each licence has its own font subset
	MixUnshared LicenceMix = "unshared" // shares nothing
)

// licenceMixes lists the mixes in measurement order.
var licenceMixes = []LicenceMix{MixShared, MixOwnFont, MixUnshared}

const templateCount = 8

// licenceCounts is the number of licences per mix. It is large enough to evict a photo from the CPU
// caches before it is used again.
var licenceCounts = map[LicenceMix]int{MixShared: 1000, MixOwnFont: 240, MixUnshared: 240}

// A template is the content that licences of one type share.
type template struct{ font, background, page []byte }

// newFont returns bytes with 6 random bits each, because font subsets compress to about three quarters.
func newFont() []byte { return randomBytes(200<<10, 0x3f) }

func newTemplate(n int) template {
	return template{font: newFont(), background: randomBytes(110<<10, 0xff), page: pageOfText(250, fmt.Sprint("模板", n))}
}

// forMix returns the ratio of a mix.
func (r *VerifyRatios) forMix(m LicenceMix) *float64 {
	return map[LicenceMix]*float64{MixShared: &r.OFDShared, MixOwnFont: &r.OFDOwnFont, MixUnshared: &r.OFDUnshared}[m]
}

// makeLicences builds the documents of a mix.
func (s *sealer) makeLicences(mix LicenceMix) (licences []*document) {
	sharedTemplates := make([]template, templateCount)
	for i := range sharedTemplates {
		sharedTemplates[i] = newTemplate(i)
	}

	for i := range licenceCounts[mix] {
		t := sharedTemplates[i%templateCount]
		switch mix {
		case MixOwnFont:
			t.font = newFont()
		case MixUnshared:
			t = newTemplate(i)
		}

		resources := ofdtest.Files{
			{Name: "Doc_0/Tpls/Tpl_0/Content.xml", Data: t.page},
			{Name: "Doc_0/Res/font.ttf", Data: t.font},
			{
				Name: "Doc_0/Res/back.png",
				Data: t.background,
			},
			{Name: "Doc_0/Res/photo.jpg", Data: randomBytes(25<<10, 0xff)},
		}
		serial := fmt.Sprintf("2026%04d", i)
		licences = append(
			licences,
			s.makeSealedOFD(s.issuers[i%templateCount%fixtureIssuers], serial, pageOfText(80, serial), resources),
		)
	}

	return licences
}

func (r *VerifyReport) measureLicences(
	ctx context.Context,
	fix *fixture,
	seals *sealer,
	duration time.Duration,
) (err error) {
	r.Figures.Licences = map[LicenceMix]FormatFigures{}
	for _, mix := range licenceMixes {
		r.Figures.Licences[mix], *r.Ratios.forMix(mix), err = fix.measureDocuments(
			ctx,
			seals.makeLicences(mix),
			duration,
		)
		if err != nil {
			return fmt.Errorf("measuring licences, %s: %w", mix, err)
		}
	}

	return nil
}
