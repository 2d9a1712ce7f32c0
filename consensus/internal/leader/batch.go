package leader

import (
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// VerifyBatch checks province, times, content and signature, in this order. Apply checks what
// depends on the position: key span and number.
func VerifyBatch(v *registry.View, s *statuslog.SignedBatch, now trust.Time) (none statuslog.VerifiedBatch, err error) {
	own := v.Provinces[v.LocalProvince]
	switch {
	case s.Province != v.LocalProvince:
		return none, trust.Refuse(trust.ForeignProvince, "status batch of %s, this is the registry of %s",
			s.Province, v.LocalProvince)
	case v.National == nil:
		return none, trust.Refuse(trust.NotReady, "no national list has been accepted")
	case own == nil || own.List == nil:
		return none, trust.Refuse(trust.NotReady, "%s has not published a trust list", v.LocalProvince)
	}

	if err := s.CheckTime(now, time.Duration(v.National.Policy.Skew)*time.Second); err != nil {
		return none, err
	}

	if err := s.CheckNew(); err != nil { // apply omits this check, or replicas of earlier builds would diverge
		return none, err
	}

	return s.VerifyUnder(own.List.ForAuthority(s.Authority))
}
