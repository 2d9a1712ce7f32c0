package verdict

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

var sealCodes = signingCodes{
	stolenBefore:           SealLost,
	stolenLaterProven:      SealLostLater,
	stolenLaterUnproven:    SealLostUnproven,
	suspendedBefore:        SealSuspended,
	suspendedLaterProven:   SealSuspendedLater,
	suspendedLaterUnproven: SealSuspendedUnproven,
	endedBefore:            SealEnded,
	endedLater:             SealRetiredLater,
	suspendedPastGrace:     SealSuspendedPastGrace,
	other:                  SealStatusOther,
}

// judgeSealStatuses checks the status of each seal of the document.
// Each authority's events are folded alone, so none can lift another's.
func (j *judgement) judgeSealStatuses(v *Verdict, s *signer, byIssuer signing) {
	if !byIssuer.logOpen {
		return
	}

	for i := range j.cred.Seals {
		seal := &j.cred.Seals[i]
		for _, authority := range j.sealAuthorities(s, seal) {
			// the log may lack its report of a loss
			if authority != s.anchor.Authority && byIssuer.log.HeartbeatState(authority).Overdue {
				v.report(
					SealStatusOther,
					fmt.Sprintf("seal %d: the heartbeat of the authority %s is overdue", i+1, authority),
				)
			}

			entries, err := byIssuer.log.Events(authority, statuslog.KindSeal, seal.Subject)
			if err != nil {
				v.once(statusErrorFinding(err), "")
			} else if len(entries) > 0 {
				use := j.sealing(s, seal, byIssuer)
				state := j.sealState(entries, byIssuer.log.Now, seal.SealedAt, use.at)
				what := fmt.Sprintf("seal %d, according to %s", i+1, authority)
				j.judgeSigning(v, &use, &sealCodes, what, entries, state)
			}
		}
	}
}

// sealAuthorities returns the authorities whose events about a seal count: the issuer's, the seal
// maker's and, for an additional seal, its signer's. A signer chooses the time of issue, so the
// anchors of today count as well as those of that time.
func (j *judgement) sealAuthorities(s *signer, seal *credential.Seal) []string {
	authorities := []string{s.anchor.Authority}
	add := func(c *certs.Certificate, role list.Role) {
		for _, at := range [...]trust.Time{j.issued, j.in.Now} {
			if owner := ownerOf(s.province, c, role, at); owner != "" && !slices.Contains(authorities, owner) {
				authorities = append(authorities, owner)
			}
		}
	}

	if seal.Maker != nil {
		add(seal.Maker, list.RoleSealMaker)
	}

	if a := seal.Additional; a != nil && a.Signer != nil {
		add(a.Signer, list.RoleIssuer)
	}

	return authorities
}

// ownerOf returns the only authority that was granted c in a role at a time or, among several, the
// one that c names. Otherwise it returns "".
func ownerOf(p *registry.Province, c *certs.Certificate, role list.Role, at trust.Time) (owner string) {
	granted := func(a *list.AcceptedAnchor) bool {
		then, _, _ := a.StatusAt(at)
		return then == list.Granted
	}

	named := c.OrganizationCode()
	for a := range p.List.Select(list.ByAuthority(named)).WithFlags(role.Flag()).Anchors() {
		if a.Authority == named && a.Covers(c) && granted(a) {
			return named
		}
	}

	for a := range covering(p, c, role) {
		if !granted(a) {
			continue
		}

		if owner != "" && owner != a.Authority {
			return ""
		}

		owner = a.Authority
	}

	return owner
}

// sealing returns the use of a seal. What proves the age of the issuer's signature also proves that
// of an additional seal.
func (j *judgement) sealing(s *signer, seal *credential.Seal, use signing) signing {
	a := seal.Additional
	if a == nil {
		return use
	}

	use.at = seal.SealedAt
	use.undated = false
	if stamped := a.StampedAt(func() credential.SealTrust { return j.sealTrust(s) }); stamped != 0 {
		use.at = stamped
		use.existed = stamped
	}

	return use
}

// sealState returns the state by which to judge a sealing. A seal must have been in force when it
// was used (电子印章管理办法, article 23), so a reinstatement does not heal a sealing during the
// suspension; only a correction does. A time stamp is only an upper bound, so both the stated and
// the stamped time count.
func (j *judgement) sealState(entries []statuslog.Entry, now, stated, stamped trust.Time) statuslog.State {
	uncorrected := statuslog.UncorrectedEntries(entries, now)
	state := j.signingState(uncorrected, now)
	tooLongToFold := statuslog.HistoryLength(entries) > statuslog.MaxHistory // rule L12
	endedBeforeUse := state.Final && state.Since <= stamped
	if tooLongToFold || endedBeforeUse {
		return state
	}

	for _, at := range [...]trust.Time{stamped, stated} {
		if then := statuslog.Fold(uncorrected, at); then.Final || then.Status == statuslog.StatusSuspended {
			return then
		}
	}

	return state
}
