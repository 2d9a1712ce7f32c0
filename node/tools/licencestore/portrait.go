package licencestore

import (
	"encoding/base64"
	"strings"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild/specimen"
	"github.com/hutong-project/hutong/trust/query"
)

// isSpecimenHolder reports whether h is a holder of specimen licences: no region has the code
// 990000. No other holder may get specimenPortrait, because a requester would file it as that
// person's photo.
func isSpecimenHolder(h query.Holder) bool { return strings.HasPrefix(h.Number, "990000") }

// specimenPortrait returns the cartoon that the specimens of h show, as a JPEG in base64.
func specimenPortrait(h query.Holder) string {
	return base64.StdEncoding.EncodeToString(specimen.Portrait(h.Name))
}
