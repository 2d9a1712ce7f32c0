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

var sealFindings = signingFindings{
	revokedBefore:          SealLost,
	revokedLaterProven:     SealLostLater,
	revokedLaterUnproven:   SealLostUnproven,
	suspendedBefore:        SealSuspended,
	suspendedLaterProven:   SealSuspendedLater,
	suspendedLaterUnproven: SealSuspendedUnproven,
	retiredBefore:          SealEnded,
	retiredLater:           SealRetiredLater,
	suspendedPastGrace:     SealSuspendedPastGrace,
	otherStatus:            SealStatusOther,
}

// judgeSealStatuses checks the status of each seal of the document. Each authority's events are
// folded separately, so no authority can lift a status that another has set.
func (j *judgement) judgeSealStatuses(v *Verdict, issuer *signer, issuerCtx signingContext) {
	if !issuerCtx.isLogOpen {
		return
	}

	for i := range j.cred.Seals {
		seal := &j.cred.Seals[i]
		for _, authority := range j.sealAuthorities(issuer, seal) {
			// The authority's report of a lost seal may be missing from the log.
			heartbeat := issuerCtx.log.HeartbeatState(authority)
			if authority != issuer.anchor.Authority && heartbeat.Interval > 0 && heartbeat.Overdue {
				v.report(
					SealStatusOther,
					fmt.Sprintf("seal %d: the heartbeat of the authority %s is overdue", i+1, authority),
				)
			}

			entries, err := issuerCtx.log.Events(authority, statuslog.KindSeal, seal.Subject)
			if err != nil {
				v.reportOnce(StatusUnavailable, "")
			} else if len(entries) > 0 {
				sealCtx := j.sealContext(issuer, seal, issuerCtx)
				state := j.sealState(entries, issuerCtx.log.Now, seal.SealedAt, sealCtx.signedAt)
				label := fmt.Sprintf("seal %d, according to %s", i+1, authority)
				j.judgeStatusAtSigning(v, &sealCtx, &sealFindings, label, entries, state)
			}
		}
	}
}

// sealAuthorities returns the authorities whose events about a seal count: the issuer's, the seal
// maker's and, for an additional seal, its signer's. A signer chooses the time of issue, so the
// current anchors count as well as those of that time.
func (j *judgement) sealAuthorities(issuer *signer, seal *credential.Seal) []string {
	authorities := []string{issuer.anchor.Authority}
	addOwner := func(c *certs.Certificate, role list.Role) {
		for _, t := range [...]trust.Time{j.issuedAt, j.input.Now} {
			owner := certificateOwner(issuer.province, c, role, t)
			if owner != "" && !slices.Contains(authorities, owner) {
				authorities = append(authorities, owner)
			}
		}
	}

	if seal.Maker != nil {
		addOwner(seal.Maker, list.RoleSealMaker)
	}

	if a := seal.Additional; a != nil && a.Signer != nil {
		addOwner(a.Signer, list.RoleIssuer)
	}

	return authorities
}

// certificateOwner returns the only authority that was granted cert in the given role at asOf or,
// if there are several, the authority that cert names. Otherwise it returns "".
func certificateOwner(p *registry.Province, cert *certs.Certificate, role list.Role, asOf trust.Time) (owner string) {
	wasGranted := func(a *list.AcceptedAnchor) bool {
		status, _, _ := a.StatusAt(asOf)
		return status == list.Granted
	}

	namedAuthority := cert.OrganizationCode()
	for a := range p.List.Select(list.ByAuthority(namedAuthority)).WithFlags(role.Flag()).Anchors() {
		if a.Authority == namedAuthority && a.Covers(cert) && wasGranted(a) {
			return namedAuthority
		}
	}

	for a := range coveringAnchors(p, cert, role) {
		if !wasGranted(a) {
			continue
		}

		if owner != "" && owner != a.Authority {
			return ""
		}

		owner = a.Authority
	}

	return owner
}

// sealContext returns the context in which a seal was used. Any proof of the age of the issuer's
// signature also proves the age of an additional seal.
func (j *judgement) sealContext(issuer *signer, seal *credential.Seal, signingCtx signingContext) signingContext {
	additionalSeal := seal.Additional
	if additionalSeal == nil {
		return signingCtx
	}

	signingCtx.signedAt = seal.SealedAt
	signingCtx.isUndated = false
	issuerSealTrust := func() credential.SealTrust { return j.sealTrust(issuer) }
	if stampedAt := additionalSeal.StampedAt(issuerSealTrust); stampedAt != 0 {
		signingCtx.signedAt = stampedAt
		signingCtx.provenAt = stampedAt
	}

	return signingCtx
}

// sealState returns the state by which to judge the use of a seal. A seal must have been in force
// when it was used (电子印章管理办法, article 23), so a reinstatement does not validate a use during the
// suspension; only a correction does. A timestamp is only an upper bound, so both the stated time
// and the timestamp count.
func (j *judgement) sealState(entries []statuslog.Entry, now, statedAt, stampedAt trust.Time) statuslog.State {
	uncorrectedEntries := statuslog.UncorrectedEntries(entries, now)
	state := j.foldSignerState(uncorrectedEntries, now)
	tooLongToFold := statuslog.HistoryLength(entries) > statuslog.MaxHistory // rule L12
	endedBeforeUse := state.IsFinal && state.Since <= stampedAt
	if tooLongToFold || endedBeforeUse {
		return state
	}

	for _, usedAt := range [...]trust.Time{stampedAt, statedAt} {
		stateAtUse := statuslog.Fold(uncorrectedEntries, usedAt)
		if stateAtUse.IsFinal || stateAtUse.Status == statuslog.StatusSuspended {
			return stateAtUse
		}
	}

	return state
}
