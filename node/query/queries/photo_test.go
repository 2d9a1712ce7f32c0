package queries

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

var inBase64 = base64.StdEncoding.EncodeToString

func blackImages(t testing.TB, width, height int) (asPNG, asJPEG []byte) {
	var p, j bytes.Buffer
	picture := image.NewGray(image.Rect(0, 0, width, height))
	if err := errors.Join(png.Encode(&p, picture), jpeg.Encode(&j, picture, nil)); err != nil {
		t.Fatal(err)
	}

	return p.Bytes(), j.Bytes()
}

func TestBothEndsCheckThePhoto(t *testing.T) {
	d := newCodeFixture(t)
	d.cfg.Settings().Codes = []config.CodeDisclosurePolicy{{Pattern: "app", Fields: []string{query.PhotoField}}}
	d.restart()
	requester := d.cfg
	requester.LocalProvince = shanghai

	smallPNG, smallJPEG := blackImages(t, 358, 441)
	fullPNG, _ := blackImages(t, 1024, 1024)
	widePNG, wideJPEG := blackImages(t, 1025, 1024)
	good := inBase64(smallJPEG)
	padded := func(size int) string {
		file := make([]byte, size)
		copy(file, smallJPEG)
		return inBase64(file)
	}

	for what, c := range map[string]struct{ given, want string }{
		"a JPEG":          {good, good},
		"the largest PNG": {inBase64(fullPNG), inBase64(fullPNG)},
		"line breaks":     {good[:76] + "\r\n" + good[76:], good},
		"32 KiB":          {padded(32 << 10), padded(32 << 10)},
		"one byte more":   {padded(32<<10 + 1), ""},
		"300 KB":          {padded(300_000), ""},
		"2 MB":            {padded(2_000_000), ""},
		"too wide a PNG":  {inBase64(widePNG), ""},
		"too wide a JPEG": {inBase64(wideJPEG), ""},
		"half a PNG":      {inBase64(smallPNG[:len(smallPNG)/2]), ""},
		"half a JPEG":     {inBase64(smallJPEG[:len(smallJPEG)/2]), ""},
		"SVG":             {inBase64([]byte("<svg/>")), ""},
		"an address":      {"https://app.example/photo.jpg", ""},
	} {
		l := d.card()
		l.Fields[query.PhotoField] = c.given
		d.show(l)

		unchecked := query.DisclosedLicence{Type: l.Type, Authority: l.Authority, Status: active, Fields: l.Fields}
		body := trusttest.Must(strictjson.Marshal(query.CodeAnswer{Licences: []query.DisclosedLicence{unchecked}}))
		careless := answerFunc(func(query.Query) query.Answer {
			return query.Answer{Outcome: query.Answered, Body: body}
		})

		ends := map[string]Answerer{"home": d.home, "requester": NewSender(requester, nil, careless)}
		for end, answerer := range ends {
			a := answerer.Ask(t.Context(), d.about(liveCode))
			shown, err := a.ShownLicences()
			if err != nil || len(shown) != 1 || shown[0].Status != active {
				t.Fatalf("%s at the %s: Ask = %s, %v, want one licence in force", what, end, summary(a), err)
			}

			got := shown[0].Fields[query.PhotoField]
			if got != c.want || shown[0].PhotoOmitted != (c.want == "") {
				t.Errorf("%s at the %s: %d characters, omitted: %t, want %d",
					what, end, len(got), shown[0].PhotoOmitted, len(c.want))
			}
		}
	}
}

func TestThePhotoIsReleasedLikeAField(t *testing.T) {
	d := newCodeFixture(t)
	file, _ := blackImages(t, 8, 8)
	card := d.card()
	card.Fields[query.PhotoField] = inBase64(file)
	second := d.local(cardType, d.police.Code)
	second.Fields = card.Fields
	wantPhotos := func(what, answer string, want int) {
		t.Helper()
		d.restart()
		got := 0
		for _, l := range d.wantShown(what, d.about(liveCode), answer) {
			if l.Fields[query.PhotoField] != "" {
				got++
			}
		}

		if got != want {
			t.Errorf("%s: %d photos, want %d", what, got, want)
		}
	}

	d.show(card)
	d.cfg.Settings().Rights = []config.QueryPermission{rightTo("info")}
	wantPhotos("by default", "answered active:示**", 0)

	d.kept = []adapter.Licence{card}
	info := d.home.Ask(t.Context(), d.query(query.OpInfo))
	if len(info.Fields) == 0 || info.Fields[query.PhotoField] != "" {
		t.Errorf("info = %s with %v, want fields without the photo", summary(info), info.Fields)
	}

	d.cfg.Settings().Codes = []config.CodeDisclosurePolicy{{Pattern: "app", Fields: []string{query.PhotoField}}}
	d.show(card, second)
	wantPhotos("two licences", "answered active:示** active:示**", 1)

	d.show(card)
	d.revoked = d.id
	wantPhotos("revoked", "answered revoked:示**", 0)
}

func FuzzReadPhoto(f *testing.F) {
	asPNG, asJPEG := blackImages(f, 8, 8)
	f.Add(asPNG)
	f.Add(asJPEG)
	f.Fuzz(func(t *testing.T, data []byte) {
		file, ok := decodePhoto(inBase64(data))
		if !ok {
			return
		}

		size, _, err := image.DecodeConfig(bytes.NewReader(file))
		if err != nil || size.Width*size.Height > query.MaxPhotoPixels {
			t.Errorf("decodePhoto accepts %d × %d pixels, %v", size.Width, size.Height, err)
		}
	})
}
