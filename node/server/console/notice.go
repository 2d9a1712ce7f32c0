package console

import (
	"bytes"
	"path"
	"sync"
)

// DemoNoticeEnvVar is the environment variable that makes a node call AddDemoNotice. A demo sets it
// when it runs on the user's own files.
const DemoNoticeEnvVar = "HUTONG_DEMO_NOTICE"

// The warning that a demo shows on its pages and in the terminal when it runs on the user's own
// files.
const (
	DemoNoticeZH = "本演示不核实各文件签章单位的身份，因此这里的“有效”不能证明文件的真伪或效力。文件未以机器可读方式载明有效期的，演示假定其长期有效。"
	DemoNoticeEN = "This demo trusts whoever signed these files, so “valid” here proves nothing about them. " +
		"It assumed no expiry date where a file states none in machine-readable form."
)

// AddDemoNotice puts the demo's warning at the top of every page, where it is also printed with
// receipts and lists. It must be called before the first request.
func (h *Handler) AddDemoNotice() {
	const notice = `<aside class="demo-notice" aria-label="演示 Demo" data-en="` + DemoNoticeEN + `">` +
		DemoNoticeZH + `</aside>`
	for urlPath, load := range h.assetLoaders {
		if path.Ext(urlPath) == ".html" {
			h.assetLoaders[urlPath] = sync.OnceValue(func() asset {
				return newAsset(bytes.Replace(load().content, []byte("<body>"), []byte("<body>"+notice), 1))
			})
		}
	}
}
