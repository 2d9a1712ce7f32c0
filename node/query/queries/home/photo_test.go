package home

import (
	"bytes"
	"encoding/base64"
	"errors"
	"image"
	"image/jpeg"
	"image/png"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var encodeBase64 = base64.StdEncoding.EncodeToString

func blackImages(t testing.TB, width, height int) (asPNG, asJPEG []byte) {
	var p, j bytes.Buffer
	picture := image.NewGray(image.Rect(0, 0, width, height))
	if err := errors.Join(png.Encode(&p, picture), jpeg.Encode(&j, picture, nil)); err != nil {
		t.Fatal(err)
	}

	return p.Bytes(), j.Bytes()
}

// Both the home node and the requesting node pass on only an intact JPEG or PNG of at most 32 KiB
// and 1024 × 1024 pixels. They omit any other photo, and still show the licence.
func TestBothEndsCheckThePhoto(t *testing.T) {
	f := newCodeFixture(t)
	f.cfg.Settings().Codes = []config.CodeDisclosurePolicy{{Pattern: "app", Fields: []string{query.PhotoField}}}
	f.restartHome()
	requester := f.cfg
	requester.LocalProvince = shanghai

	smallPNG, smallJPEG := blackImages(t, 358, 441)
	fullPNG, _ := blackImages(t, 1024, 1024)
	widePNG, wideJPEG := blackImages(t, 1025, 1024)
	good := encodeBase64(smallJPEG)
	jpegPaddedTo := func(size int) string {
		file := make([]byte, size)
		copy(file, smallJPEG)
		return encodeBase64(file)
	}

	for what, c := range map[string]struct{ given, want string }{
		"a JPEG":          {good, good},
		"the largest PNG": {encodeBase64(fullPNG), encodeBase64(fullPNG)},
		"line breaks":     {good[:76] + "\r\n" + good[76:], good},
		"32 KiB":          {jpegPaddedTo(32 << 10), jpegPaddedTo(32 << 10)},
		"one byte more":   {jpegPaddedTo(32<<10 + 1), ""},
		"300 KB":          {jpegPaddedTo(300_000), ""},
		"2 MB":            {jpegPaddedTo(2_000_000), ""},
		"too wide a PNG":  {encodeBase64(widePNG), ""},
		"too wide a JPEG": {encodeBase64(wideJPEG), ""},
		"half a PNG":      {encodeBase64(smallPNG[:len(smallPNG)/2]), ""},
		"half a JPEG":     {encodeBase64(smallJPEG[:len(smallJPEG)/2]), ""},
		"SVG":             {encodeBase64([]byte("<svg/>")), ""},
		"an address":      {"https://app.example/photo.jpg", ""},
	} {
		l := f.newActiveCard()
		l.Fields[query.PhotoField] = c.given
		f.resolveCodesTo(l)

		unchecked := query.DisclosedLicence{Type: l.Type, Authority: l.Authority, Status: active, Fields: l.Fields}
		body := trusttest.Must(strictjson.Marshal(query.CodeAnswer{Licences: []query.DisclosedLicence{unchecked}}))
		careless := answerFunc(func(query.Query) query.Answer {
			return query.Answer{Outcome: query.Answered, Body: body}
		})

		ends := map[string]Answerer{"home": f.home, "requester": newSender(requester, noLocalHome, careless)}
		for end, answerer := range ends {
			a := answerer.Ask(t.Context(), f.newCodeQuery(liveCode))
			shown, err := a.ShownLicences()
			if err != nil {
				t.Fatalf("%s at the %s: %v", what, end, err)
			}

			if len(shown) != 1 {
				t.Fatalf("%s at the %s: Ask() = %s with %d licences, want 1", what, end, summarize(a), len(shown))
			}

			if shown[0].Status != active {
				t.Fatalf("%s at the %s: shown[0].Status = %v, want %v", what, end, shown[0].Status, active)
			}

			got := shown[0].Fields[query.PhotoField]
			if got != c.want || shown[0].PhotoOmitted != (c.want == "") {
				t.Errorf("%s at the %s: %d characters, omitted: %t, want %d",
					what, end, len(got), shown[0].PhotoOmitted, len(c.want))
			}
		}
	}
}

// A scanned code shows a photo only if its disclosure policy names the photo, only once, and not
// for a revoked licence. An answer is written as "outcome status:masked name".
func TestThePhotoIsReleasedLikeAField(t *testing.T) {
	f := newCodeFixture(t)
	file, _ := blackImages(t, 8, 8)
	card := f.newActiveCard()
	card.Fields[query.PhotoField] = encodeBase64(file)
	second := f.newLicenceWithoutID(cardType, f.police.Code)
	second.Fields = card.Fields
	assertAnswerAndPhotoCount := func(what, answer string, want int) {
		t.Helper()
		f.restartHome()
		got := 0
		for _, l := range f.assertCodeAnswer(what, f.newCodeQuery(liveCode), answer) {
			if l.Fields[query.PhotoField] != "" {
				got++
			}
		}

		if got != want {
			t.Errorf("%s: %d photos, want %d", what, got, want)
		}
	}

	f.resolveCodesTo(card)
	f.cfg.Settings().Rights = []config.QueryPermission{rightTo("info")}
	assertAnswerAndPhotoCount("by default", "answered active:示**", 0)

	f.storedLicences = []adapter.Licence{card}
	info := f.home.Ask(t.Context(), f.newMatchingQuery(query.OpInfo))
	if len(info.Fields) == 0 || info.Fields[query.PhotoField] != "" {
		t.Errorf("info = %s with %v, want fields without the photo", summarize(info), info.Fields)
	}

	f.cfg.Settings().Codes = []config.CodeDisclosurePolicy{{Pattern: "app", Fields: []string{query.PhotoField}}}
	f.resolveCodesTo(card, second)
	assertAnswerAndPhotoCount("two licences", "answered active:示** active:示**", 1)

	f.resolveCodesTo(card)
	f.revokedInLog = f.licenceID
	assertAnswerAndPhotoCount("revoked", "answered revoked:示**", 0)
}
