package verify_test

import (
	"bytes"
	"image"
	"image/draw"
	"image/jpeg"
	"image/png"
	"net/http"
	"strings"
	"testing"

	"rsc.io/qr"

	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// jpegWithCodes returns a JPEG file that shows codes side by side.
func jpegWithCodes(t *testing.T, texts ...string) string {
	frame := image.NewGray(image.Rect(0, 0, 1400, 788))
	right := 0
	draw.Draw(frame, frame.Rect, image.White, image.Point{}, draw.Src)
	for _, text := range texts {
		code := trusttest.Must(png.Decode(bytes.NewReader(qrPNG(text))))
		draw.Draw(frame, code.Bounds().Add(image.Pt(right, 0)), code, image.Point{}, draw.Src)
		right += code.Bounds().Dx()
	}

	var file strings.Builder
	if err := jpeg.Encode(&file, frame, nil); err != nil {
		t.Fatal(err)
	}

	return file.String()
}

// TestFrame checks that the node reports whether a camera frame shows no code, one or several.
func TestFrame(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	one, _ := apitest.Issue(t, w.SigningIssuer)
	other, _ := apitest.Issue(t, w.SigningIssuer)
	empty := jpegWithCodes(t)
	for _, c := range []struct {
		name, body string
		status     int
		codes      string
	}{
		{"empty", empty, http.StatusOK, "none"},
		{"a credential", jpegWithCodes(t, one), http.StatusOK, "one"},
		{"two credentials", jpegWithCodes(t, one, other), http.StatusOK, "several"},
		{
			"maybe a province's own code",
			jpegWithCodes(t, "https://app.example/1", "https://shop.example/pay"),
			http.StatusOK,
			"one",
		},
		{"text", one, http.StatusBadRequest, ""},
		{"cut off", empty[:100], http.StatusBadRequest, ""},
		{"too large", empty + strings.Repeat(" ", formats.MaxFrameBytes), http.StatusRequestEntityTooLarge, ""},
		{"after the refusals", empty, http.StatusOK, "none"},
	} {
		response := server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        "/v1/verify/frame",
			ContentType: "image/jpeg",
			Body:        c.body,
		})
		var got formats.Detection
		if response.Code == http.StatusOK {
			apitest.ReadJSON(t, response, &got)
		}

		if response.Code != c.status || got.Codes != c.codes {
			t.Errorf("%s: status %d with codes %q, want %d with %q",
				c.name, response.Code, got.Codes, c.status, c.codes)
		}
	}
}

// qrPNG also draws texts that are no credential.
func qrPNG(text string) []byte {
	if file, err := qrcode.RenderPNG(text); err == nil {
		return file
	}

	return trusttest.Must(qr.Encode(text, qr.M)).PNG()
}
