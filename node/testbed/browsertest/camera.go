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

// cameraFile returns the path of the file that the camera shows in both versions of Chromium: a
// sequence of JPEG images. The browser reads it when a page starts the camera.
func cameraFile() string { return filepath.Join(scratchDir(), "camera.mjpeg") }

// SetCameraImage makes the camera show a picture the next time it starts. Firefox's camera only
// ever shows a plain colour.
func (p *Page) SetCameraImage(picture image.Image) {
	p.t.Helper()
	var frame bytes.Buffer
	if err := jpeg.Encode(&frame, picture, nil); err != nil {
		p.t.Fatal(err)
	}

	if err := os.WriteFile(cameraFile(), frame.Bytes(), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// AllowCamera lets the pages use the camera. Until then, today's Chromium refuses it. The other
// browsers always allow it.
func (p *Page) AllowCamera() {
	p.t.Helper()
	if !IsRunningIn(Chromium) {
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
