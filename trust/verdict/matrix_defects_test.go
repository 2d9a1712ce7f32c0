package verdict_test

import (
	"bytes"
	"crypto/rand"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Sets of columns to which a defect does not apply.
const (
	logless = "OFD" // have no handle
	onlyOFD = "HT1"
	onlyHT1 = "OFD"
)

// validity returns the police's certificate with another validity.
func validity(from, until trust.Time) []byte {
	k := keys()
	return must(certs.Issue(
		rand.Reader,
		certs.Template{CommonName: "police", NotBefore: from, NotAfter: until},
		k.policeKey.Public(),
		k.root,
		k.rootKey,
	))
}

// carrying makes a credential of leafKey that brings a chain and names the CA's anchor.
func carrying(chain func(k *keyring) [][]byte) func(w *world, f *column, at trust.Time) {
	return func(w *world, f *column, at trust.Time) {
		k := keys()
		brought := chain(k)
		switch f.format {
		case "HT1":
			c := claims()
			c.Anchor = "ca"
			c.IssuedAt = at
			w.c = w.issue(c, k.leafKey, brought...)
		case "OFD":
			w.sealed(func(x *sealing) {
				x.at = at
				x.by = ofdtest.Identity{Certificate: holderOf(brought[0]), Key: k.leafKey}
			})
		}
	}
}

// ownIssuer is a certificate of leafKey that names itself as its issuer; deepChain the end of a
// chain of 50.
func ownIssuer() []byte {
	t := certs.Template{CommonName: "own issuer", OrganizationCode: police, NotBefore: begin, NotAfter: end}
	return must(certs.CreateSelfSigned(rand.Reader, t, keys().leafKey))
}

func deepChain() [][]byte {
	k := keys()
	above := k.ca
	key := k.caKey
	for range 50 {
		next := must(sm2sig.Generate(rand.Reader))
		t := certs.Template{CommonName: "deep", IsCA: true, PathLen: -1, NotBefore: begin, NotAfter: end}
		above = must(certs.Parse(must(certs.Issue(rand.Reader, t, next.Public(), above, key))))
		key = next
	}

	t := certs.Template{CommonName: "deep leaf", OrganizationCode: police, NotBefore: begin, NotAfter: end}
	return [][]byte{must(certs.Issue(rand.Reader, t, k.leafKey.Public(), above, key)), above.Raw}
}

// says writes an event about the credential into its authority's log, effective at the moment.
func says(s statuslog.Status) func(w *world, f *column) {
	return func(w *world, f *column) {
		w.say(shanghai, police, 0, statuslog.Event{Status: s, Effective: moment})
	}
}

// certificateSays is says, about the certificate of the anchor.
func certificateSays(s statuslog.Status) func(w *world, f *column) {
	return func(w *world, f *column) {
		subject := certificateSubject(w.police().Certificate)
		w.say(shanghai, police, 0, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   subject,
			Status:    s,
			Effective: moment,
		})
	}
}

func provinceIs(s national.Status) func(w *world, f *column) {
	return func(w *world, f *column) {
		preferGoodStanding(w.province(shanghai), s, moment)
	}
}

func anchorIs(change func(a *list.Anchor, t trust.Time)) func(w *world, f *column) {
	return func(w *world, f *column) { change(w.police(), moment) }
}

func older(seconds trust.Time) func(w *world, f *column) {
	return func(w *world, f *column) { w.heads[shanghai].Issued = now - seconds }
}

func sealedWith(change func(x *sealing)) func(w *world, f *column, at trust.Time) {
	return func(w *world, _ *column, at trust.Time) {
		w.sealed(func(x *sealing) {
			x.at = at
			change(x)
		})
	}
}

func flip(b []byte, at int) []byte {
	b = bytes.Clone(b)
	b[at] ^= 1
	return b
}

// leave transfers the credential to Zhejiang; arrive states its successor there.
func leave(w *world, f *column) {
	w.say(shanghai, police, 0, statuslog.Event{
		Status:    statuslog.StatusTransferred,
		Effective: moment,
		Successor: &statuslog.Link{Province: zhejiang, Subject: successorSubject},
	})
}

func arrive(w *world, _ *column) {
	w.say(zhejiang, harbour, 0, statuslog.Event{
		Subject:   successorSubject,
		Status:    statuslog.StatusValid,
		Effective: moment,
	})
}

func together(all ...func(w *world, f *column)) func(w *world, f *column) {
	return func(w *world, f *column) {
		for _, one := range all {
			one(w, f)
		}
	}
}

// defects returns the rows and section titles of the matrix.
func defects() []defect {
	type at = trust.Time
	seal := func(name string, timed bool, change func(x *sealing)) defect {
		return defect{name: name, timed: timed, not: onlyOFD, make: sealedWith(change)}
	}

	return []defect{
		{name: "#Signature and issuer"},
		{name: "none"},
		{name: "a signed byte is altered", after: func(w *world, _ *column) { w.c.Message = flip(w.c.Message, 40) }},
		{
			name:  "a byte of the signature is altered",
			after: func(w *world, _ *column) { w.c.Signature = flip(w.c.Signature, 40) },
		},
		{name: "another algorithm is claimed", after: func(w *world, _ *column) { w.c.Algorithm = "EdDSA" }},
		{
			name: "the issuer is not listed",
			make: func(w *world, f *column, t at) {
				f.make(w, t)
				drop(w, "police")
			},
		},
		{
			name: "the issuer is not listed, in a list that is stale",
			make: func(w *world, f *column, t at) {
				f.make(w, t)
				drop(w, "police")
				older(301)(w, f)
			},
		},
		{
			name: "the issuer's entry asks for more than its province may grant",
			make: func(w *world, f *column, t at) {
				f.make(w, t)
				w.province(shanghai).Types = []string{"other"}
			},
		},
		{
			name: "no list of the province was ever received",
			make: func(w *world, f *column, t at) {
				f.make(w, t)
				delete(w.lists, shanghai)
			},
		},
		{name: "no national list was ever received", before: func(w *world, _ *column) { w.noNational = true }},

		{name: "#Chain"},
		{
			name:   "certificate expires",
			timed:  true,
			before: func(w *world, f *column) { w.police().Certificate = validity(begin, moment) },
		},
		{
			name:   "certificate begins",
			timed:  true,
			before: func(w *world, f *column) { w.police().Certificate = validity(moment, end) },
		},
		{
			name: "signer under a CA that lists it",
			make: carrying(func(k *keyring) [][]byte { return [][]byte{k.leaf} }),
		},
		{
			name: "signer under a CA that does not list it",
			make: carrying(func(k *keyring) [][]byte { return [][]byte{k.unlisted} }),
		},
		{
			name: "signer under a CA that is not an anchor",
			make: carrying(func(k *keyring) [][]byte { return [][]byte{k.foreignLeaf} }),
		},
		{name: "signer is its own issuer", make: carrying(func(*keyring) [][]byte { return [][]byte{ownIssuer()} })},
		{name: "signer at the end of a chain of 50", make: carrying(func(*keyring) [][]byte { return deepChain() })},

		{name: "#Standing"},
		{name: "issuer granted", timed: true, before: anchorIs(func(a *list.Anchor, t at) { a.Since = t })},
		{name: "issuer withdrawn", timed: true, before: anchorIs(withdraw)},
		{name: "issuer suspended", timed: true, before: anchorIs(suspend)},
		{
			name:  "issuer suspended five days before, then reinstated",
			timed: true,
			before: anchorIs(func(a *list.Anchor, t at) {
				suspend(a, t-5*day)
				reinstate(a, t)
			}),
		},
		{name: "province withdrawn", timed: true, before: provinceIs(national.Withdrawn)},
		{name: "province suspended", timed: true, before: provinceIs(national.Suspended)},
		{
			name:  "issuer's key stolen, nothing shows that the credential is older",
			timed: true,
			before: anchorIs(func(a *list.Anchor, t at) {
				a.CompromisedSince = t
				a.LastTrustedIndex = new(uint64)
			}),
		},
		{
			name:  "issuer's key stolen, the log shows that the credential is older",
			timed: true,
			after: func(w *world, f *column) {
				four := uint64(4)
				w.police().CompromisedSince = moment
				w.police().LastTrustedIndex = &four
				w.say(shanghai, police, 4, w.issuance(issued))
			},
		},

		{name: "#What the issuer may issue"},
		{
			name: "type not granted",
			make: func(w *world, f *column, t at) {
				f.make(w, t)
				w.c.Type = "another"
			},
		},
		{
			name: "format not granted",
			make: func(w *world, f *column, t at) {
				f.make(w, t)
				w.police().Formats = []string{"another"}
			},
		},
		{
			name: "no role as an issuer",
			make: func(w *world, f *column, t at) {
				f.make(w, t)
				w.police().Roles = []list.Role{list.RoleTimestamp}
			},
		},
		{
			name: "another authority named",
			make: func(w *world, f *column, t at) {
				f.make(w, t)
				w.c.Authority = stranger
			},
		},
		{
			name: "an authority named with a malformed code",
			make: func(w *world, f *column, t at) {
				f.make(w, t)
				w.c.Authority = "old-code"
			},
		},

		{name: "#Rules of the format"},
		{
			name: "presentation code without expiry",
			not:  onlyHT1,
			after: func(w *world, _ *column) {
				w.c.IsPresentation = true
				w.c.ExpiresAt = 0
			},
		},
		seal("seal expires", true, func(x *sealing) { x.seal.NotAfter = moment }),
		seal("seal begins", true, func(x *sealing) { x.seal.NotBefore = moment }),
		seal("maker of the seal revoked before it made it", false, func(*sealing) {}).with(func(w *world, _ *column) {
			w.aboutMaker(statuslog.StatusRevoked, grant)
		}),
		seal("maker of the seal revoked after it made it", false, func(*sealing) {}).with(func(w *world, _ *column) {
			w.aboutMaker(statuslog.StatusRevoked, grant+1)
		}),
		seal("seal forged", false, func(x *sealing) { x.seal.Forge = true }),
		seal("seal made by a company under a CA that makes seals", false, func(x *sealing) {
			x.seal.Maker = ofdtest.Identity{Certificate: holderOf(keys().unlisted), Key: keys().leafKey}
		}).with(func(w *world, _ *column) {
			w.anchor(shanghai, "ca").Roles = []list.Role{list.RoleIssuer, list.RoleSealMaker}
		}),
		seal("seal made by an authority under a CA that lists it", false, func(x *sealing) {
			x.seal.Maker = ofdtest.Identity{Certificate: holderOf(keys().leaf), Key: keys().leafKey}
		}).with(func(w *world, _ *column) {
			w.anchor(shanghai, "ca").Roles = []list.Role{list.RoleIssuer, list.RoleSealMaker}
		}),
		seal("seal of another signer", false, func(x *sealing) { x.seal.Signers = [][]byte{keys().harbour} }),
		seal("signature names another algorithm", false, func(x *sealing) {
			x.algorithm = []int{1, 2, 840, 113549, 1, 1, 11}
		}),
		seal("a page altered", false, func(x *sealing) {
			x.after = func(f ofdtest.Files) ofdtest.Files {
				return f.WithFile(pageFile, append(bytes.Clone(f.Data(pageFile)), ' '))
			}
		}),
		seal("a page removed", false, func(x *sealing) {
			x.after = func(f ofdtest.Files) ofdtest.Files { return f.WithoutFile(pageFile) }
		}),
		seal("a page covered by no reference", false, func(x *sealing) {
			x.signing.ShouldCover = func(n string) bool { return n == "OFD.xml" }
		}),
		seal("a page added later", false, func(x *sealing) {
			x.after = func(f ofdtest.Files) ofdtest.Files {
				return f.WithFile("Doc_0/Pages/Page_1/Content.xml", []byte("<a/>"))
			}
		}),

		{name: "#Dates"},
		{name: "expires", timed: true, after: func(w *world, _ *column) { w.c.ExpiresAt = moment }},
		{
			name:  "valid from, minus the clock skew",
			timed: true,
			after: func(w *world, _ *column) { w.c.NotBefore = moment + skew },
		},
		{name: "states no time of issue", timed: false, after: func(w *world, _ *column) { w.c.IssuedAt = 0 }},
		{name: "the requested time is in the future", after: func(w *world, _ *column) { w.q.ValidAt = now + 61 }},
		{name: "the clock is in doubt", after: func(w *world, _ *column) { w.q.ClockInDoubt = true }},

		{name: "#Status"},
		{name: "suspended (暂扣)", timed: true, not: logless, before: says(statuslog.StatusSuspended)},
		{
			name:  "suspended five days before, then lifted",
			timed: true,
			not:   logless,
			before: func(w *world, f *column) {
				w.say(shanghai, police, 0, statuslog.Event{
					Status:    statuslog.StatusSuspended,
					Effective: moment - 5*day,
				})
				w.say(shanghai, police, 1, statuslog.Event{Status: statuslog.StatusValid, Effective: moment})
			},
		},
		{name: "rescinded (撤销)", timed: true, not: logless, before: says(statuslog.StatusRescinded)},
		{name: "cancelled (注销)", timed: true, not: logless, before: says(statuslog.StatusCancelled)},
		{name: "lapsed (失效)", timed: true, not: logless, before: says(statuslog.StatusLapsed)},
		{name: "revoked (吊销)", timed: true, not: logless, before: says(statuslog.StatusRevoked)},
		{
			name:  "superseded",
			timed: true,
			not:   logless,
			before: func(w *world, f *column) {
				w.say(shanghai, police, 0, statuslog.Event{
					Status:    statuslog.StatusSuperseded,
					Effective: moment,
					Successor: &statuslog.Link{Province: shanghai, Subject: successorSubject},
				})
			},
		},
		{name: "not active", timed: true, not: logless, before: says(statuslog.StatusNotActive)},
		{name: "of another status (其他)", timed: true, not: logless, before: says(statuslog.StatusOther)},
		{name: "transferred (转出), the other province is silent", timed: true, not: logless, before: leave},
		{
			name:   "transferred (转出), received (转入) by the other province",
			timed:  true,
			not:    logless,
			before: together(leave, arrive),
		},
		{name: "received (转入) by another province, not transferred", timed: true, not: logless, before: arrive},
		{
			name:  "revoked by mistake five days before, then corrected",
			timed: true,
			not:   logless,
			before: func(w *world, f *column) {
				w.say(shanghai, police, 0, statuslog.Event{Status: statuslog.StatusRevoked, Effective: moment - 5*day})
				w.say(shanghai, police, 1, statuslog.Event{
					Status:    statuslog.StatusValid,
					Effective: moment,
					Corrects:  &statuslog.EventRef{},
				})
			},
		},
		{name: "issuer's certificate revoked", timed: true, before: certificateSays(statuslog.StatusRevoked)},
		{name: "issuer's certificate suspended", timed: true, before: certificateSays(statuslog.StatusSuspended)},
		sealSays("seal lost (挂失)", sealIs(sealLost, moment)),
		sealSays("seal lost, the issuance was logged a day before",
			registeredAt(police, moment-day), sealIs(sealLost, moment)),
		sealSays("seal lost, then ended", sealIs(sealLost, moment), sealIs(sealEnded, moment+day)),
		sealSays("seal lost, says its maker", aboutSeal(ownSeal, cityHall, sealLost, moment)),
		sealSays("seal lost, says another authority", aboutSeal(ownSeal, library, sealLost, moment)),
		sealSays("seal ended (注销)", sealIs(sealEnded, moment)),
		sealSays("seal suspended (停用)", sealIs(sealSuspended, moment)),
		sealSays("seal suspended, reinstated a day later",
			sealIs(sealSuspended, moment), sealIs(sealValid, moment+day)),
		{
			name:   "the log covers",
			timed:  true,
			not:    logless,
			before: anchorIs(func(a *list.Anchor, t at) { a.StatusCoverage.Since = t }),
		},
		{
			name:   "no statuses are published",
			before: func(w *world, f *column) { w.police().StatusCoverage = list.Coverage{Kind: list.CoverageNone} },
		},
		{name: "there is no status log", before: func(w *world, _ *column) { w.noReader = true }},
		{
			name: "the status log cannot be read",
			before: func(w *world, f *column) {
				w.breakLog(shanghai, statuslog.KindCertificate, certificateSubject(w.police().Certificate))
			},
		},

		{name: "#Freshness"},
		{name: "head stale", before: older(301)},
		{name: "head stale, accepted", before: older(301), after: func(w *world, _ *column) { w.q.AcceptStale = true }},
		{name: "head past grace", before: older(300 + 86400 + 1)},
		{name: "trust list stale", before: func(w *world, f *column) { w.lists[shanghai].NextUpdate = now - 1 }},
		{name: "national list stale", before: func(w *world, _ *column) { w.national.NextUpdate = now - 1 }},
		{name: "two national lists of one number", before: func(w *world, _ *column) { w.contested = true }},
		{
			name:   "the province contradicts itself",
			before: func(w *world, f *column) { w.equivocating[shanghai] = true },
		},
		{
			name:   "head past grace, revoked (吊销)",
			not:    logless,
			before: together(older(300+86400+1), says(statuslog.StatusRevoked)),
		},
		{
			name:   "head past grace, suspended (暂扣)",
			not:    logless,
			before: together(older(300+86400+1), says(statuslog.StatusSuspended)),
		},
		{
			name:   "head past grace, forged",
			before: older(300 + 86400 + 1),
			after:  func(w *world, _ *column) { w.c.Signature = flip(w.c.Signature, 40) },
		},
		{
			name:   "head past grace, expired",
			before: older(300 + 86400 + 1),
			after:  func(w *world, _ *column) { w.c.ExpiresAt = moment },
		},
	}
}

func (d defect) with(before func(w *world, f *column)) defect {
	d.after = before
	return d
}
