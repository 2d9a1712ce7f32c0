//go:build release

package benchmarks

import (
	"bytes"
	"compress/flate"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/verdict"
)

// BenchmarkVerdictOnCode measures verdicts per second on HT1 codes, on all cores, which the clients
// share. verdict/raw is that rate over the rate at which the SM2 library alone verifies the codes.
func BenchmarkVerdictOnCode(b *testing.B) {
	f := startFixture(b, fixtureIssuers)
	address := f.serve(b)

	b.Run("via=process", func(b *testing.B) {
		measureVerdicts(b, newPerCoreWorkload(f.validCodes, f.verifyCode), f.newLibraryWorkload())
	})

	b.Run("via=http", func(b *testing.B) {
		measureVerdicts(b, newHTTPWorkload(b, address, f.validCodes), f.newLibraryWorkload())
	})

	b.Run("via=http-batch", func(b *testing.B) {
		measureVerdicts(b, newHTTPBatchWorkload(b, address, f.validCodes), f.newLibraryWorkload())
	})
}

// BenchmarkVerdictByFormat measures verdicts per second in process, from a document's bytes.
// verdict/raw is that rate over the rate of the operations that no verdict can avoid.
func BenchmarkVerdictByFormat(b *testing.B) {
	f := startFixture(b, fixtureIssuers)
	sealers := f.publishSealers(b)
	for _, format := range documentFormats {
		b.Run("format="+format.name, func(b *testing.B) {
			documents := make([]*document, format.count)
			for i := range documents {
				documents[i] = format.build(b, sealers[i%len(sealers)])
			}

			f.measureDocuments(b, documents, format.check)
		})
	}
}

var documentFormats = []struct {
	name  string
	count int
	build func(testing.TB, *sealer) *document
	check func(*verdict.Verdict) error
}{
	{"qr", 512, func(_ testing.TB, s *sealer) *document { return newCode(s.issuer) }, expectValid},
	{"ofd", 32, newSmallOFD, expectValidOFD},
	{"pdf", 8, func(tb testing.TB, s *sealer) *document { return s.sealPDF(tb, false) }, expectGenuinePDF},
	{"pdf-z", 8, func(tb testing.TB, s *sealer) *document { return s.sealPDF(tb, true) }, expectGenuinePDF},
}

// newSmallOFD returns a file of about 100 KB: a page of text, and an incompressible font and image.
func newSmallOFD(tb testing.TB, s *sealer) *document {
	return s.sealOFD(tb, "20260001", pageOfText(400, "上海市黄浦区"), ofdtest.Files{
		{Name: "Doc_0/Res/font.ttf", Data: randomBytes(60<<10, 0xff)},
		{Name: "Doc_0/Res/picture.png", Data: randomBytes(30<<10, 0xff)},
	})
}

// BenchmarkVerdictOnLicences is like BenchmarkVerdictByFormat, for OFD licences of about 400 KB that
// share parts with the other licences of their issuer: the whole template, all of it except the
// font, or nothing. The holder's photo and text are a tenth of a licence.
func BenchmarkVerdictOnLicences(b *testing.B) {
	f := startFixture(b, fixtureIssuers)
	sealers := f.publishSealers(b)
	templates := make([]licenceTemplate, len(sealers))
	for i := range templates {
		templates[i] = newLicenceTemplate(i)
	}

	for _, c := range []struct {
		sharedParts string
		count       int // large enough to evict a photo from the CPU caches before it is used again
		template    func(i int) licenceTemplate
	}{
		{"template", 1000, func(i int) licenceTemplate { return templates[i%len(templates)] }},
		{"all-but-font", 240, func(i int) licenceTemplate { return templates[i%len(templates)].withNewFont() }},
		{"nothing", 240, newLicenceTemplate},
	} {
		b.Run("shared="+c.sharedParts, func(b *testing.B) {
			licences := make([]*document, shortOr(16, c.count))
			for i := range licences {
				licences[i] = c.template(i).issue(b, sealers[i%len(sealers)], fmt.Sprintf("2026%04d", i))
			}

			f.measureDocuments(b, licences, expectValidOFD)
		})
	}
}

// A licenceTemplate is the content that licences of one type share.
type licenceTemplate struct{ font, background, page []byte }

func newLicenceTemplate(i int) licenceTemplate {
	t := licenceTemplate{background: randomBytes(110<<10, 0xff), page: pageOfText(250, fmt.Sprint("模板", i))}
	return t.withNewFont()
}

func (t licenceTemplate) withNewFont() licenceTemplate {
	t.font = randomBytes(200<<10, 0x3f) // font subsets compress to about three quarters
	return t
}

func (t licenceTemplate) issue(tb testing.TB, s *sealer, serial string) *document {
	return s.sealOFD(tb, serial, pageOfText(80, serial), ofdtest.Files{
		{Name: "Doc_0/Tpls/Tpl_0/Content.xml", Data: t.page},
		{Name: "Doc_0/Res/font.ttf", Data: t.font},
		{Name: "Doc_0/Res/back.png", Data: t.background},
		{Name: "Doc_0/Res/photo.jpg", Data: randomBytes(25<<10, 0xff)},
	})
}

func expectValidOFD(v *verdict.Verdict) error { return expectValidWith(v, verdict.StatusNotPublished) }

// expectGenuinePDF checks that only the file's status is missing. The fixture has no subject key, so
// no PDF has a status.
func expectGenuinePDF(v *verdict.Verdict) error {
	hasOtherReason := slices.ContainsFunc(v.Reasons, func(r verdict.Reason) bool {
		return r.Finding != verdict.FileStatusNotStated && r.Outcome != verdict.Passed
	})
	if !v.HasFinding(verdict.FileStatusNotStated) || hasOtherReason {
		return fmt.Errorf("%w: verdict = %s %v, want only %s",
			errWrongResult, v.Result, v.Reasons, verdict.FileStatusNotStated)
	}

	return nil
}

func (f *fixture) measureDocuments(b *testing.B, documents []*document, check func(*verdict.Verdict) error) {
	verdicts := newPerCoreWorkload(documents, func(d *document) error { return check(f.judge(d.parse())) })
	measureVerdicts(b, verdicts, newRawWorkload(documents))
}

// measureVerdicts reports the rate of verdicts, and its ratio to the rate of raw operations.
func measureVerdicts(b *testing.B, verdicts, raw *workload) {
	runAlternately(b, raw, verdicts)
	b.ReportMetric(verdicts.rate(), "verdicts/s")
	b.ReportMetric(verdicts.ratioTo(raw), "verdict/raw")
}

// newRawWorkload returns a workload that performs only the operations that no verdict can avoid:
// decompression, SM3 over referenced data, and the document's own SM2 verification. It calls the
// libraries directly and reuses buffers. Certificate chains and seal makers are excluded, because
// all documents of an issuer share them.
func newRawWorkload(documents []*document) *workload {
	return newWorkload(coreCount(), 1, func(worker int) func() error {
		inflater := &partInflater{buffer: make([]byte, 64<<10)}
		inflater.reader = flate.NewReader(&inflater.source)

		return cycle(documents, worker*workerStride, func(d *document) error {
			for _, part := range d.deflatedParts {
				if err := inflater.inflateAndHash(part); err != nil {
					return err
				}
			}

			if d.hashedData != nil {
				inflater.buffer[0] ^= sm3.Sum(d.hashedData)[0]
			}

			return d.verifyWithLibrary()
		})
	})
}

type partInflater struct {
	source strings.Reader
	reader io.Reader // inflates source
	buffer []byte
}

func (p *partInflater) inflateAndHash(part deflatedPart) error {
	p.source.Reset(part.data)
	if err := p.reader.(flate.Resetter).Reset(&p.source, nil); err != nil {
		return err
	}

	if !part.isHashed {
		_, err := io.Copy(io.Discard, p.reader)
		return err
	}

	hash := sm3.New()
	_, err := io.CopyBuffer(hash, p.reader, p.buffer)
	hash.Sum(p.buffer[:0])
	return err
}

func TestForgedDocumentsFailChecks(t *testing.T) {
	withFlippedBit := func(data []byte) []byte {
		data = bytes.Clone(data)
		data[len(data)-1] ^= 1
		return data
	}

	f := startFixture(t, fixtureIssuers)
	sealers := f.publishSealers(t)
	for _, format := range documentFormats {
		d := format.build(t, sealers[0])
		c := d.parse()
		if err := format.check(f.judge(c)); err != nil {
			t.Errorf("checking a genuine %s = %v, want nil", format.name, err)
		}

		c.Signature = withFlippedBit(c.Signature)
		if err := format.check(f.judge(c)); !errors.Is(err, errWrongResult) {
			t.Errorf("checking a forged %s = %v, want %v", format.name, err, errWrongResult)
		}

		d.derSignature = withFlippedBit(d.derSignature)
		if err := d.verifyWithLibrary(); !errors.Is(err, errWrongResult) {
			t.Errorf("verifyWithLibrary(a forged %s) = %v, want %v", format.name, err, errWrongResult)
		}
	}
}
