package remote

import (
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/signedranges"
)

// An Authority is what the node says about the token's authority under one trust list. It is immutable.
type Authority struct {
	api.AuthorityProfile
	Shared *Province
	Files  *signedranges.Reader // reads the files that the authority has sealed
}

// Terms returns what the rules must know about the authority, without a Reader.
func (a *Authority) Terms() rules.View {
	return rules.View{
		SubjectKeys:      a.Shared.SubjectKeys,
		PositiveSince:    list.PositiveSince(a.Anchors, a.Authority),
		HasSecondOfficer: a.SecondOfficer,
	}
}

// HeartbeatInterval returns 0 if a is nil or has no interval.
func (a *Authority) HeartbeatInterval() time.Duration {
	if a == nil {
		return 0
	}

	return time.Duration(a.Interval) * time.Second
}

// HasHadHeartbeat reports whether any source of the authority had sent a heartbeat when a was loaded. It
// returns false if a is nil.
func (a *Authority) HasHadHeartbeat() bool {
	return a != nil && slices.ContainsFunc(a.Sources, func(s registry.SourceState) bool { return !s.AsOf.IsZero() })
}

// CheckHeartbeatInterval returns an error if the trust list has no heartbeat interval for the
// authority. The error names the command that the operator must run. The authority must have an anchor.
func (a *Authority) CheckHeartbeatInterval() error {
	if a.Interval != 0 {
		return nil
	}

	return fmt.Errorf(
		"the trust list has no heartbeat interval for the authority %s, so only adverse statuses and earlier expiry dates are sent, and no licence is listed or reinstated; "+
			"the province's operator must run `hutong province anchor change %s --interval 15m` (26h for a nightly export), and then `hutong province publish`",
		a.Authority,
		a.Anchors[0].ID,
	)
}
