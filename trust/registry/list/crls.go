package list

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
)

// Limits of the addresses of CRLs.
const (
	MaxCRLs         = 8     // of one anchor
	MaxCRLAddresses = 4_096 // distinct ones of all anchors: the province's leader fetches each
)

// checkCRLs checks the addresses of the anchor's CRL, and adds them to those of the earlier anchors.
func (a *Anchor) checkCRLs(all map[string]bool) error {
	if len(a.CRLs) > MaxCRLs {
		return trust.BadField(a.at()+".crls", "%d entries, want at most %d", len(a.CRLs), MaxCRLs)
	}
	for i, address := range a.CRLs {
		at := fmt.Sprintf("%s.crls[%d]", a.at(), i)
		if _, err := crladdress.Parse(address); err != nil {
			return trust.BadField(at, "%v", err)
		}
		if slices.Contains(a.CRLs[:i], address) {
			return trust.BadField(at, "%.100q appears twice", address)
		}
		if all[address] = true; len(all) > MaxCRLAddresses {
			return trust.BadField(at, "%d including those of earlier anchors, want at most %d", len(all), MaxCRLAddresses)
		}
	}
	return nil
}
