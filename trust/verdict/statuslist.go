package verdict

import (
	"fmt"

	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// hasListedStatusList reports whether the credential names a status list that is in its issuer's entry. Such a list counts even if the
// log covers the issuer, because it may have the only record of an older revocation.
func (j *judgement) hasListedStatusList(s *signer) bool {
	return j.cred.StatusList != nil && s.anchor.StatusListAt(j.cred.StatusList.Address) != nil
}

// judgeStatusList looks up the credential in the status list that it names. The issuer's entry must list that address; otherwise a
// thief of the key could run a separate list.
func (j *judgement) judgeStatusList(v *Verdict, s *signer, log *registry.Log) {
	place := j.cred.StatusList
	if place == nil {
		v.report(StatusNotLookedUp, "")
		return
	}
	if s.anchor.StatusListAt(place.Address) == nil {
		v.report(StatusListUnlisted, "anchor "+s.anchor.ID)
		return
	}
	held, err := log.StatusList(place.Address)
	switch {
	case err != nil:
		v.report(statusErrorCode(err), "")
		return
	case held == nil:
		v.report(StatusListMissing, place.Address)
		return
	}
	if err := j.view.CheckStatusListSigners(s.province, place.Address, held); err != nil {
		v.report(StatusListMissing, place.Address+": "+err.Error())
		return
	}
	status, err := held.At(place.Index)
	if err != nil {
		v.report(StatusListTooShort, fmt.Sprintf("%s has %d entries", place.Address, held.Len()))
		return
	}
	until := j.view.StatusListUntil(s.province, held)
	detail := "status list of " + held.Issued.String()
	switch {
	case j.in.Now > until+j.skew && status != tokenstatus.Invalid: // a revocation is final
		v.report(StatusListOld, fmt.Sprintf("%s, valid until %s", detail, until))
	case status == tokenstatus.Valid:
	case j.in.Offline:
		v.report(AskOnline, detail)
	case j.validAt+j.skew < held.Issued: // a list has no history
		v.report(HistoryNotHeld, detail)
	case status == tokenstatus.Invalid:
		v.report(CredentialRevoked, detail)
	case status == tokenstatus.Suspended:
		v.report(CredentialSuspended, detail)
	default:
		v.report(CredentialStatusOther, fmt.Sprintf("status %d in the %s", status, detail))
	}
}
