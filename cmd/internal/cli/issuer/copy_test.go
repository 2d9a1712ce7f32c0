//go:build integration

package issuer

import (
	"testing"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
)

func TestCopyExpiryReadsAPrintedTime(t *testing.T) {
	const want = trust.Time(1_800_000_000)
	text := i18n.ZH.FormatTime(want)
	if got, err := parseCopyExpiry(text, 0); got != want {
		t.Errorf("parseCopyExpiry(%s) = %s, %v, want %s", text, got, err, want)
	}
}
