package coordinator_test

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The preview names the provinces that are behind, and the version never decreases.
func TestRaiseFormat(t *testing.T) {
	const lifetimeDays = 30
	c, _ := newCoordinator(t)
	signWithKeys(t, c, twoOfThreeKeys, now)
	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	if err := c.RaiseFormatVersion(2, nil, now); refusalCode(err) != trust.Rollback {
		t.Errorf("RaiseFormatVersion(2) = %v, want %s", err, trust.Rollback)
	}

	if err := c.RaiseFormatVersion(3, []trust.Province{"330000"}, now); err != nil {
		t.Fatal(err)
	}

	p, err := c.Preview(now+1, lifetimeDays)
	if err != nil {
		t.Fatal(err)
	}

	changes := strings.Join(trusttest.English(p.Changes), "\n")
	if !strings.Contains(changes, "policy format version") ||
		!strings.Contains(changes, "330000: NOT ALL OF ITS NODES AND MIRRORS CAN READ format version 3") {
		t.Errorf("Preview() shows %q, want the new version and who does not read it", changes)
	}

	if s := signWithKeys(t, c, twoOfThreeKeys, now+1); !s.Complete {
		t.Errorf("Sign() = %+v, want a complete list", s)
	}
}
