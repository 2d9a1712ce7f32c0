package ofd

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// seals returns the seals of all signatures in the common form. issuer is the index of the issuer's signature.
func (r *contents) seals(p *Package, issuer int) (all []credential.Seal) {
	covered := r.signatures[issuer].xml.references.covered
	for i, s := range r.signatures {
		if s.Seal == nil {
			continue
		}
		seal := credential.Seal{
			Subject: statuslog.SealSubject(s.Seal.ID, s.Seal.Name), ID: s.Seal.ID, Name: s.Seal.Name, Signers: s.Seal.Signers, Time: s.SigningTime,
		}
		if s.value.maker != nil {
			seal.Maker = s.value.maker.Certificate
		}
		if i == issuer {
			all = slices.Insert(all, 0, seal)
			continue
		}
		seal.Additional = &credential.AdditionalSeal{
			Signer:  s.Signer,
			Covered: covered[s.valueFile],
			Stamped: func(by func() credential.SealTrust) trust.Time { return p.stamped(s.sealed, by) },
		}
		all = append(all, seal)
	}
	return all
}

// stamped returns the time of a trusted time stamp on value, which may be nil, or 0. It calls by only if there is a stamp.
func (p *Package) stamped(value *eseal.Signature, by func() credential.SealTrust) trust.Time {
	if value == nil || value.TimeStamp == nil {
		return 0
	}
	t := trustOf(by())
	t.budget = p.budget
	at, _, _ := t.stamp(value)
	return at
}
