package browsertest

import (
	"bytes"
	"context"
	"image"
	"image/jpeg"
	"os"
	"path/filepath"

	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"
)

// filmFile is what the camera of both Chromiums shows: JPEG files, one after the other. They read
// it when a page starts the camera.
func filmFile() string { return filepath.Join(scratch(), "camera.mjpeg") }

// Film makes the camera show a picture from its next start. The camera of Firefox only ever shows a
// plain colour.
func (p *Page) Film(picture image.Image) {
	p.t.Helper()
	var frame bytes.Buffer
	if err := jpeg.Encode(&frame, picture, nil); err != nil {
		p.t.Fatal(err)
	}

	if err := os.WriteFile(filmFile(), frame.Bytes(), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// AllowCamera lets the pages use the camera. Until then, today's Chromium refuses it. The other
// browsers always allow it.
func (p *Page) AllowCamera() {
	p.t.Helper()
	if !In(Chromium) {
		return
	}

	p.Run(func(ctx context.Context, _ window) error {
		info, err := chromedp.Call(ctx, target.GetTargetInfo, target.GetTargetInfoParams{})
		if err != nil {
			return err
		}

		_, err = chromedp.CallBrowser(ctx, browser.SetPermission, browser.SetPermissionParams{
			Permission:       &browser.PermissionDescriptor{Name: "camera"},
			Setting:          browser.PermissionSettingGranted,
			BrowserContextID: info.TargetInfo.BrowserContextID,
		})
		return err
	})
}
