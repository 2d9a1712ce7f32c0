package connector

import (
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/authority"
)

// members lists the authorities that are connected. It is immutable.
type members struct {
	authorities      []*authority.Authority // sorted by code
	byCode           map[string]*authority.Authority
	unusableProfiles []Profile // each has an Err
}

// any reports whether the status of some authority matches.
func (m *members) any(matches func(*authority.Status) bool) bool {
	return slices.ContainsFunc(m.authorities, func(a *authority.Authority) bool { return matches(a.Status()) })
}

// shortestHeartbeatInterval returns 0 if no authority is known to have an interval.
func (m *members) shortestHeartbeatInterval() (shortest time.Duration) {
	for _, a := range m.authorities {
		interval := a.Status().HeartbeatInterval
		if interval == 0 {
			continue
		}

		if shortest == 0 || interval < shortest {
			shortest = interval
		}
	}

	return shortest
}

// commonFailure returns an error if the last attempt of every authority has failed. It returns that of the
// first authority. If no authority is connected, it returns the error of the first unusable profile, if any.
func (m *members) commonFailure() error {
	if len(m.authorities) == 0 && len(m.unusableProfiles) > 0 {
		return fmt.Errorf("%s: %w", m.unusableProfiles[0].Name, m.unusableProfiles[0].Err)
	}

	var firstErr error
	for _, a := range m.authorities {
		err := a.Status().SendErr
		if err == nil {
			return nil
		}

		if firstErr == nil {
			firstErr = err
		}
	}

	return firstErr
}
