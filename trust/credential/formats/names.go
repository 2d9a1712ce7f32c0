package formats

import (
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
)

// Names lists the supported formats as they appear in trust list anchors.
var Names = []string{qrcode.FormatHT1, ofd.Format, pdf.Format}

// ParseName returns the element of Names that matches name, ignoring case. The error lists all
// formats.
func ParseName(name string) (string, error) {
	for _, format := range Names {
		if strings.EqualFold(name, format) {
			return format, nil
		}
	}

	return "", fmt.Errorf("unknown format %.40q; valid formats: %s", name, strings.Join(Names, ", "))
}
