//go:build integration

package draw_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/draw"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Every page of every readable file is drawn within one request's budget. A file that has no intact
// signature is drawn as if unsigned.
func TestConformancePages(t *testing.T) {
	names, _ := filepath.Glob(filepath.Join(conformance.Dir(t), "ofd", "*.ofd"))
	var files, signed, pages, complete int
	for _, name := range names {
		file := must(os.ReadFile(name))
		name := strings.TrimSuffix(filepath.Base(name), ".ofd")
		if _, err := ofd.Open(file, nil); err != nil {
			t.Logf("%s is not readable: %v", name, err)
			continue
		}

		b := budget.New(verdict.MaxWork, nil)
		d, err := draw.OpenTrusted(file, b)
		if err == nil {
			signed++
		} else {
			t.Logf("%s is drawn as if unsigned: %v", name, err)
			d, err = draw.OpenUnsigned(file, b)
		}

		if err != nil {
			t.Errorf("opening %s: %v", name, err)
			continue
		}

		files++
		for n := 1; n <= d.PageCount(); n++ {
			p, err := d.RenderPage(n)
			if err != nil {
				t.Errorf("%s: RenderPage(%d) = %v", name, n, err)
				continue
			}

			assertPageWellFormed(t, p)
			savePageIfRequested(t, fmt.Sprintf("%s-%d", name, n), p)
			pages++
			if len(p.Omissions) == 0 {
				complete++
			}

			t.Logf("%s, page %d: %d characters, %d seals, %d bytes of SVG, omitted %v",
				name, n, len([]rune(textOf(p))), countSeals(p), len(p.SVG()), omissionCodes(p))
		}
	}

	t.Logf("%d files, %d under their signature; %d pages, %d without an omission", files, signed, pages, complete)
}
