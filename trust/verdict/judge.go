package verdict

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/registry"
)

// A judgement is one question about one credential, with what all its steps need.
type judgement struct {
	v *registry.View
	s registry.StatusReader // may be nil
	c *credential.Credential
	q Input

	validAt      trust.Time
	issued       trust.Time // the moment that decides steps 3 to 5
	issueAssumed bool       // the credential states no such moment
	proved       bool       // a time stamp that counts proves that moment
	clockInDoubt bool
	skew         trust.Time // seconds that clocks may differ
}

// Judge answers q about c from v and the status logs that belong to it. c is what a format's reader made: its
// structure is good, nothing else is believed. A nil v is a node that has no national list yet, a nil s one that has
// no status logs. Where q's budget was spent on the way nothing else is told: a step may have ended for want of work.
// Judge is pure but for s, the budget, and that documents with parts of a valid one may be read faster from then on; it is safe for concurrent use.
func Judge(v *registry.View, s registry.StatusReader, c *credential.Credential, q Input) *Verdict {
	found := judge(v, s, c, q)
	if err := q.Budget.Err(); err != nil {
		return Unreadable(v, err, q)
	}
	if found.Result == Valid && c.Sealed != nil {
		c.Sealed.CacheSharedParts()
	}
	return found
}

func judge(v *registry.View, s registry.StatusReader, c *credential.Credential, q Input) *Verdict {
	if c == nil {
		return Unreadable(v, trust.Refuse(trust.Malformed, "no credential"), q)
	}
	if unjudged := outdated(v, q); unjudged != nil {
		return unjudged
	}
	if q.ValidAt.IsZero() && v != nil {
		q.ValidAt = max(q.Now, v.Newest) // what the cluster has agreed on has happened, also where this node's clock lags behind
	}
	j := &judgement{v: v, s: s, c: c, q: q, validAt: q.validAt()}
	j.readTimes()
	if v != nil && v.Split != "" {
		return j.withoutSigner(ClusterDisagrees, v.Split)
	}
	search := signerSearch{view: v, cred: c, now: q.Now, clockInDoubt: j.clockInDoubt, budget: q.Budget, verified: q.Signature}
	signers, why, detail := search.run()
	switch len(signers) {
	case 0:
		return j.withoutSigner(why, detail)
	case 1:
		return j.assess(&signers[0])
	}
	return j.amongSigners(signers)
}

// readTimes settles the moments that the steps look at.
func (j *judgement) readTimes() {
	switch {
	case !j.c.Issued.IsZero():
		j.issued = j.c.Issued
	case !j.c.NotBefore.IsZero():
		j.issued = j.c.NotBefore
	default:
		j.issued, j.issueAssumed = j.validAt, true
	}
	j.clockInDoubt = j.q.ClockInDoubt
	if j.v != nil && j.v.National != nil {
		j.skew = trust.Time(j.v.National.Policy.Skew)
	}
	if j.v != nil && j.v.Newest > j.q.Now+j.skew {
		j.clockInDoubt = true // this cluster has agreed on a time that this clock has not reached
	}
}

// withoutSigner is the answer where step 2 did not pass, or where the signer's certificate leads to no anchor.
func (j *judgement) withoutSigner(why Code, detail string) *Verdict {
	v := newVerdict(j.q)
	v.Credential = describe(j.c)
	v.pass(StepStructure)
	if reasons[why].Step == StepChain {
		v.pass(StepSignature) // it verifies under the certificate that the credential carries
	}
	v.find(why, detail)
	if p := listedProvince(j.v, j.c.Province); p != nil {
		j.cite(v, p)
		j.judgeFreshness(v, j.c.Province)
	}
	return v.conclude()
}

// assess takes the steps after the signature for one anchor that the credential may rest on.
func (j *judgement) assess(s *signer) *Verdict {
	j = j.stamped(s)
	s = s.at(j.issued)
	v := newVerdict(j.q)
	v.Credential = describe(j.c)
	if j.q.Disclose {
		for _, claim := range j.c.Face {
			v.Credential.Face = append(v.Credential.Face, Claim(claim))
		}
	}
	a := s.anchor
	v.Issuer = &Issuer{
		Province: a.Province, ProvinceZH: s.province.Entry.NameZH, ProvinceEN: s.province.Entry.NameEN,
		Anchor: a.ID, Name: a.Name, Authority: a.Authority, Status: string(a.Status),
	}
	j.cite(v, s.province)

	v.pass(StepStructure)
	v.pass(StepSignature)
	j.judgeChain(v, s)
	status := j.readStatus(s)
	if len(status.subjects) > 0 {
		v.Subject = status.subjects[0]
	}
	j.judgeStanding(v, s, status)
	j.judgeGrant(v, s)
	j.judgeFormat(v, s)
	j.judgeDates(v)
	j.judgeStatus(v, s, status)
	j.judgeFreshness(v, a.Province)
	return v.conclude()
}

// amongSigners is the answer where the signature verifies under several anchors. Those that may issue this credential
// go before those that may not issue it at all: one certificate can stand in several entries with different grants.
// Certificates are public, and anybody may list one as withdrawn: that takes nothing from the entry of a province that grants it.
// If those left lead to different results, nothing says which of them issued the credential.
func (j *judgement) amongSigners(signers []signer) *Verdict {
	if granted := j.granting(signers); len(granted) > 0 {
		signers = granted
	}
	verdicts := make([]*Verdict, len(signers))
	for i := range signers {
		verdicts[i] = j.assess(&signers[i])
	}
	verdicts = standing(verdicts)
	first := verdicts[0]
	agree, oneIssuer := true, true
	var said strings.Builder
	for i, v := range verdicts {
		agree = agree && v.Result == first.Result
		oneIssuer = oneIssuer && v.Issuer.Province == first.Issuer.Province && v.Issuer.Authority == first.Issuer.Authority
		if i > 0 {
			said.WriteString("; ")
		}
		fmt.Fprintf(&said, "%s/%s: %s", v.Issuer.Province, v.Issuer.Anchor, v.Result)
	}
	switch {
	case !agree:
		v := newVerdict(j.q)
		v.Credential = describe(j.c)
		v.Evidence.NationalList = first.Evidence.NationalList
		v.pass(StepStructure)
		v.find(IssuersDisagree, said.String())
		return v.conclude()
	case !oneIssuer:
		first.find(SeveralIssuers, said.String())
		return first.conclude()
	}
	return first
}

// standing leaves out the verdicts of provinces under none of whose entries the issuer stood, where it did under one of another.
func standing(verdicts []*Verdict) []*Verdict {
	stands := map[trust.Province]bool{}
	for _, v := range verdicts {
		if v.Outcome(StepStanding) == Passed {
			stands[v.Issuer.Province] = true
		}
	}
	if len(stands) == 0 {
		return verdicts
	}
	return slices.DeleteFunc(verdicts, func(v *Verdict) bool { return !stands[v.Issuer.Province] })
}

func (j *judgement) granting(signers []signer) []signer {
	var granted []signer
	for _, s := range signers {
		if s.anchor.IssuesType(j.c.Type) && s.anchor.AllowsFormat(j.c.Format) &&
			(j.c.Authority == "" || j.c.Authority == s.anchor.Authority) {
			granted = append(granted, s)
		}
	}
	return granted
}

// listedProvince returns the data of a province of the national list, or nil.
func listedProvince(view *registry.View, code trust.Province) *registry.Province {
	if view == nil || view.National == nil || code == "" {
		return nil
	}
	if p := view.Provinces[code]; p != nil && p.Entry != nil {
		return p
	}
	return nil
}

// cite writes down which evidence the verdict rests on.
func (j *judgement) cite(v *Verdict, p *registry.Province) {
	v.Evidence.NationalList = j.v.National.Sequence
	if p.List != nil {
		v.Evidence.TrustList = &ListVersion{Session: p.List.Session, Version: p.List.Number}
	}
	if p.Head != nil {
		v.Evidence.Head = &HeadVersion{Sequence: p.Head.Sequence, AgeSeconds: max(0, int64(j.q.Now-p.Head.Issued))}
		v.Evidence.Log = &LogVersion{Generation: p.Log.Generation, Size: p.Log.Size}
	}
}
