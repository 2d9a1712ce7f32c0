package specimen_test

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild/specimen"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/draw"
)

const markup = `<b a="1">&`

var drivingLicenceFields = []string{
	"ZZBS",
	"1.2.156.3005.2.11100000000013127D009.11310000002420000X.20260001.001.X",
	"证照名称",
	"机动车驾驶证",
	"持证主体",
	"王𠅤明",
	"持证主体代码",
	"310101199003070011",
	"准驾车型",
	"C1",
	"备注",
	markup,
	"证照有效期起始日期",
	"20250101",
	"证照有效期截止日期",
	"20301231",
	"证照颁发机构",
	"示例市行政审批局",
	"证照颁发日期",
	"20250101",
}

func TestSpecimenVerifiesAndKeepsMarkupAsText(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	files := a.Specimen(t, drivingLicenceFields...)
	for _, f := range files {
		var err error
		for d := xml.NewDecoder(bytes.NewReader(f.Data)); err == nil && strings.HasSuffix(f.Name, ".xml"); {
			_, err = d.Token()
		}

		if err != nil && !errors.Is(err, io.EOF) {
			t.Errorf("%s: %v", f.Name, err)
		}
	}

	p, err := ofd.Open(files.Zip(t), nil)
	if err != nil {
		t.Fatal(err)
	}

	r, err := p.Verify(sealcheck.TrustOptions{Now: ofdtest.Now, JudgeKey: ofdtest.AcceptWhileInForce})
	if err != nil {
		t.Fatal(err)
	}

	if got := r.Outcome(); got != sealcheck.Passed {
		t.Fatalf("Outcome() = %v, want passed", got)
	}

	if len(r.Signatures[0].Defects) > 0 {
		t.Fatalf("Signatures[0].Defects = %v, want none", r.Signatures[0].Defects)
	}

	if !slices.Contains(r.Metadata.Items, ofd.MetadataItem{Name: "备注", Value: markup}) {
		t.Errorf("metadata = %v, want 备注 as %s", r.Metadata.Items, markup)
	}
}

func TestSpecimenIsDrawnInFull(t *testing.T) {
	d, err := draw.OpenTrusted(ofdtest.NewAuthority(t, "").Specimen(t, drivingLicenceFields...).Zip(t), nil)
	if err != nil {
		t.Fatal(err)
	}

	page, err := d.RenderPage(1)
	if err != nil {
		t.Fatal(err)
	}

	if page.Width != specimen.Width {
		t.Fatalf("page.Width = %v, want %v", page.Width, specimen.Width)
	}

	if page.Height != specimen.Height {
		t.Fatalf("page.Height = %v, want %v", page.Height, specimen.Height)
	}

	if len(page.Omissions) > 0 {
		t.Fatalf("page.Omissions = %v, want none", page.Omissions)
	}

	svg := page.SVG()
	for what, part := range map[string]string{
		"the portrait": "image/jpeg",
		"𠅤":            "&#131428;",
		"the seal's 章": "&#31456;",
	} {
		if !bytes.Contains(svg, []byte(part)) {
			t.Errorf("the page is missing %s", what)
		}
	}
}
