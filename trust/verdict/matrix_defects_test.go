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

// Values of defect.skipFormats.
const (
	formatsWithoutHandle = "OFD"
	formatHT1            = "HT1"
	formatOFD            = "OFD"
)

// newPoliceCert returns the police's certificate with another validity.
func newPoliceCert(from, until trust.Time) []byte {
	k := keys()
	return must(certs.Issue(
		rand.Reader,
		certs.Template{CommonName: "police", NotBefore: from, NotAfter: until},
		k.policeKey.Public(),
		k.root,
		k.rootKey,
	))
}

// issueWithChain makes a credential of leafKey that brings a chain and names the CA's anchor.
func issueWithChain(chain func(k *keyring) [][]byte) func(w *world, f *column, at trust.Time) {
	return func(w *world, f *column, at trust.Time) {
		k := keys()
		brought := chain(k)
		switch f.format {
		case "HT1":
			c := defaultClaims()
			c.Anchor = "ca"
			c.IssuedAt = at
			w.cred = w.issueCode(c, k.leafKey, brought...)
		case "OFD":
			w.useSealedOFD(func(x *ofdOptions) {
				x.signedAt = at
				x.signer = ofdtest.Identity{Certificate: mustParseCert(brought[0]), Key: k.leafKey}
			})
		}
	}
}

// newSelfSignedLeaf returns a self-signed certificate for leafKey.
func newSelfSignedLeaf() []byte {
	t := certs.Template{CommonName: "own issuer", OrganizationCode: police, NotBefore: certStart, NotAfter: certEnd}
	return must(certs.CreateSelfSigned(rand.Reader, t, keys().leafKey))
}

// newDeepChain returns a certificate for leafKey below 50 intermediate CAs, and its direct issuer.
func newDeepChain() [][]byte {
	k := keys()
	above := k.ca
	key := k.caKey
	for range 50 {
		next := must(sm2sig.Generate(rand.Reader))
		t := certs.Template{CommonName: "deep", IsCA: true, PathLen: -1, NotBefore: certStart, NotAfter: certEnd}
		above = must(certs.Parse(must(certs.Issue(rand.Reader, t, next.Public(), above, key))))
		key = next
	}

	t := certs.Template{CommonName: "deep leaf", OrganizationCode: police, NotBefore: certStart, NotAfter: certEnd}
	return [][]byte{must(certs.Issue(rand.Reader, t, k.leafKey.Public(), above, key)), above.Raw}
}

// credentialBecomes logs a status for the credential that takes effect at eventAt.
func credentialBecomes(s statuslog.Status) func(w *world, f *column) {
	return func(w *world, f *column) {
		w.logEvent(shanghai, police, 0, statuslog.Event{Status: s, Effective: eventAt})
	}
}

// certificateBecomes logs a status for the anchor's certificate that takes effect at eventAt.
func certificateBecomes(s statuslog.Status) func(w *world, f *column) {
	return func(w *world, f *column) {
		subject := certificateSubject(w.policeAnchor().Certificate)
		w.logEvent(shanghai, police, 0, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   subject,
			Status:    s,
			Effective: eventAt,
		})
	}
}

func provinceBecomes(s national.Status) func(w *world, f *column) {
	return func(w *world, f *column) {
		setProvinceStatus(w.province(shanghai), s, eventAt)
	}
}

func changeAnchor(change func(a *list.Anchor, t trust.Time)) func(w *world, f *column) {
	return func(w *world, f *column) { change(w.policeAnchor(), eventAt) }
}

func withHeadAge(seconds trust.Time) func(w *world, f *column) {
	return func(w *world, f *column) { w.heads[shanghai].Issued = now - seconds }
}

func issueSealedOFD(change func(x *ofdOptions)) func(w *world, f *column, at trust.Time) {
	return func(w *world, _ *column, at trust.Time) {
		w.useSealedOFD(func(x *ofdOptions) {
			x.signedAt = at
			change(x)
		})
	}
}

func flipBit(b []byte, at int) []byte {
	b = bytes.Clone(b)
	b[at] ^= 1
	return b
}

// logTransferOut transfers the credential to Zhejiang.
func logTransferOut(w *world, f *column) {
	w.logEvent(shanghai, police, 0, statuslog.Event{
		Status:    statuslog.StatusTransferred,
		Effective: eventAt,
		Successor: &statuslog.Link{Province: zhejiang, Subject: successorSubject},
	})
}

// logTransferIn logs the credential's successor as valid in Zhejiang.
func logTransferIn(w *world, _ *column) {
	w.logEvent(zhejiang, harbour, 0, statuslog.Event{
		Subject:   successorSubject,
		Status:    statuslog.StatusValid,
		Effective: eventAt,
	})
}

func combineSteps(all ...func(w *world, f *column)) func(w *world, f *column) {
	return func(w *world, f *column) {
		for _, step := range all {
			step(w, f)
		}
	}
}

// Values of defect.timed.
const (
	perTiming = true
	anyTime   = false
)

// defects returns the rows and section titles of the matrix.
func defects() []defect {
	type at = trust.Time
	sealDefect := func(name string, timed bool, change func(x *ofdOptions)) defect {
		return defect{name: name, timed: timed, skipFormats: formatHT1, issue: issueSealedOFD(change)}
	}

	return []defect{
		{name: "#Signature and issuer"},
		{name: "none"},
		{
			name:       "a signed byte is altered",
			afterIssue: func(w *world, _ *column) { w.cred.Message = flipBit(w.cred.Message, 40) },
		},
		{
			name:       "a byte of the signature is altered",
			afterIssue: func(w *world, _ *column) { w.cred.Signature = flipBit(w.cred.Signature, 40) },
		},
		{name: "another algorithm is claimed", afterIssue: func(w *world, _ *column) { w.cred.Algorithm = "EdDSA" }},
		{
			name: "the issuer is not listed",
			issue: func(w *world, f *column, t at) {
				f.issue(w, t)
				removeAnchor(w, "police")
			},
		},
		{
			name: "the issuer is not listed, in a list that is stale",
			issue: func(w *world, f *column, t at) {
				f.issue(w, t)
				removeAnchor(w, "police")
				withHeadAge(301)(w, f)
			},
		},
		{
			name: "the issuer's entry asks for more than its province may grant",
			issue: func(w *world, f *column, t at) {
				f.issue(w, t)
				w.province(shanghai).Types = []string{"other"}
			},
		},
		{
			name: "no list of the province was ever received",
			issue: func(w *world, f *column, t at) {
				f.issue(w, t)
				delete(w.lists, shanghai)
			},
		},
		{
			name:        "no national list was ever received",
			beforeIssue: func(w *world, _ *column) { w.noNationalList = true },
		},

		{name: "#Chain"},
		{
			name:        "certificate expires",
			timed:       true,
			beforeIssue: func(w *world, f *column) { w.policeAnchor().Certificate = newPoliceCert(certStart, eventAt) },
		},
		{
			name:        "certificate begins",
			timed:       true,
			beforeIssue: func(w *world, f *column) { w.policeAnchor().Certificate = newPoliceCert(eventAt, certEnd) },
		},
		{
			name:  "signer under a CA that lists it",
			issue: issueWithChain(func(k *keyring) [][]byte { return [][]byte{k.leaf} }),
		},
		{
			name:  "signer under a CA that does not list it",
			issue: issueWithChain(func(k *keyring) [][]byte { return [][]byte{k.unlisted} }),
		},
		{
			name:  "signer under a CA that is not an anchor",
			issue: issueWithChain(func(k *keyring) [][]byte { return [][]byte{k.foreignLeaf} }),
		},
		{
			name:  "signer is its own issuer",
			issue: issueWithChain(func(*keyring) [][]byte { return [][]byte{newSelfSignedLeaf()} }),
		},
		{
			name:  "signer at the end of a chain of 50",
			issue: issueWithChain(func(*keyring) [][]byte { return newDeepChain() }),
		},

		{name: "#Standing"},
		{name: "issuer granted", timed: true, beforeIssue: changeAnchor(func(a *list.Anchor, t at) { a.Since = t })},
		{name: "issuer withdrawn", timed: true, beforeIssue: changeAnchor(withdraw)},
		{name: "issuer suspended", timed: true, beforeIssue: changeAnchor(suspend)},
		{
			name:  "issuer suspended five days before, then reinstated",
			timed: true,
			beforeIssue: changeAnchor(func(a *list.Anchor, t at) {
				suspend(a, t-5*day)
				reinstate(a, t)
			}),
		},
		{name: "province withdrawn", timed: true, beforeIssue: provinceBecomes(national.Withdrawn)},
		{name: "province suspended", timed: true, beforeIssue: provinceBecomes(national.Suspended)},
		{
			name:  "issuer's key stolen, nothing shows that the credential is older",
			timed: true,
			beforeIssue: changeAnchor(func(a *list.Anchor, t at) {
				a.CompromisedSince = t
				a.LastTrustedIndex = new(uint64)
			}),
		},
		{
			name:  "issuer's key stolen, the log shows that the credential is older",
			timed: true,
			afterIssue: func(w *world, f *column) {
				lastTrusted := uint64(4)
				w.policeAnchor().CompromisedSince = eventAt
				w.policeAnchor().LastTrustedIndex = &lastTrusted
				w.logEvent(shanghai, police, 4, w.issuanceEvent(issuedAt))
			},
		},

		{name: "#What the issuer may issue"},
		{
			name: "type not granted",
			issue: func(w *world, f *column, t at) {
				f.issue(w, t)
				w.cred.Type = "another"
			},
		},
		{
			name: "format not granted",
			issue: func(w *world, f *column, t at) {
				f.issue(w, t)
				w.policeAnchor().Formats = []string{"another"}
			},
		},
		{
			name: "no role as an issuer",
			issue: func(w *world, f *column, t at) {
				f.issue(w, t)
				w.policeAnchor().Roles = []list.Role{list.RoleTimestamp}
			},
		},
		{
			name: "another authority named",
			issue: func(w *world, f *column, t at) {
				f.issue(w, t)
				w.cred.Authority = stranger
			},
		},
		{
			name: "an authority named with a malformed code",
			issue: func(w *world, f *column, t at) {
				f.issue(w, t)
				w.cred.Authority = "old-code"
			},
		},

		{name: "#Rules of the format"},
		{
			name:        "presentation code without expiry",
			skipFormats: formatOFD,
			afterIssue: func(w *world, _ *column) {
				w.cred.IsPresentation = true
				w.cred.ExpiresAt = 0
			},
		},
		sealDefect("seal expires", perTiming, func(x *ofdOptions) { x.seal.NotAfter = eventAt }),
		sealDefect("seal begins", perTiming, func(x *ofdOptions) { x.seal.NotBefore = eventAt }),
		sealDefect("maker of the seal revoked before it made it", anyTime, defaultOFD).
			followedBy(func(w *world, _ *column) {
				w.logMakerStatus(statuslog.StatusRevoked, grantedAt)
			}),
		sealDefect("maker of the seal revoked after it made it", anyTime, defaultOFD).
			followedBy(func(w *world, _ *column) {
				w.logMakerStatus(statuslog.StatusRevoked, grantedAt+1)
			}),
		sealDefect("seal forged", anyTime, func(x *ofdOptions) { x.seal.Forge = true }),
		sealDefect("seal made by a company under a CA that makes seals", anyTime, func(x *ofdOptions) {
			x.seal.Maker = ofdtest.Identity{Certificate: mustParseCert(keys().unlisted), Key: keys().leafKey}
		}).followedBy(func(w *world, _ *column) {
			w.anchor(shanghai, "ca").Roles = []list.Role{list.RoleIssuer, list.RoleSealMaker}
		}),
		sealDefect("seal made by an authority under a CA that lists it", anyTime, func(x *ofdOptions) {
			x.seal.Maker = ofdtest.Identity{Certificate: mustParseCert(keys().leaf), Key: keys().leafKey}
		}).followedBy(func(w *world, _ *column) {
			w.anchor(shanghai, "ca").Roles = []list.Role{list.RoleIssuer, list.RoleSealMaker}
		}),
		sealDefect("seal of another signer", anyTime, func(x *ofdOptions) {
			x.seal.Signers = [][]byte{keys().harbour}
		}),
		sealDefect("signature names another algorithm", anyTime, func(x *ofdOptions) {
			x.algorithm = []int{1, 2, 840, 113549, 1, 1, 11}
		}),
		sealDefect("a page altered", anyTime, func(x *ofdOptions) {
			x.editFiles = func(f ofdtest.Files) ofdtest.Files {
				return f.WithFile(pageFile, append(bytes.Clone(f.Data(pageFile)), ' '))
			}
		}),
		sealDefect("a page removed", anyTime, func(x *ofdOptions) {
			x.editFiles = func(f ofdtest.Files) ofdtest.Files { return f.WithoutFile(pageFile) }
		}),
		sealDefect("a page covered by no reference", anyTime, func(x *ofdOptions) {
			x.signing.ShouldCover = func(n string) bool { return n == "OFD.xml" }
		}),
		sealDefect("a page added later", anyTime, func(x *ofdOptions) {
			x.editFiles = func(f ofdtest.Files) ofdtest.Files {
				return f.WithFile("Doc_0/Pages/Page_1/Content.xml", []byte("<a/>"))
			}
		}),

		{name: "#Dates"},
		{name: "expires", timed: true, afterIssue: func(w *world, _ *column) { w.cred.ExpiresAt = eventAt }},
		{
			name:       "valid from, minus the clock skew",
			timed:      true,
			afterIssue: func(w *world, _ *column) { w.cred.NotBefore = eventAt + skew },
		},
		{name: "states no time of issue", timed: false, afterIssue: func(w *world, _ *column) { w.cred.IssuedAt = 0 }},
		{
			name:       "the requested time is in the future",
			afterIssue: func(w *world, _ *column) { w.input.ValidAt = now + 61 },
		},
		{name: "the clock is in doubt", afterIssue: func(w *world, _ *column) { w.input.ClockInDoubt = true }},

		{name: "#Status"},
		{
			name:        "suspended (暂扣)",
			timed:       true,
			skipFormats: formatsWithoutHandle,
			beforeIssue: credentialBecomes(statuslog.StatusSuspended),
		},
		{
			name:        "suspended five days before, then lifted",
			timed:       true,
			skipFormats: formatsWithoutHandle,
			beforeIssue: func(w *world, f *column) {
				w.logEvent(shanghai, police, 0, statuslog.Event{
					Status:    statuslog.StatusSuspended,
					Effective: eventAt - 5*day,
				})
				w.logEvent(shanghai, police, 1, statuslog.Event{Status: statuslog.StatusValid, Effective: eventAt})
			},
		},
		{
			name:        "rescinded (撤销)",
			timed:       true,
			skipFormats: formatsWithoutHandle,
			beforeIssue: credentialBecomes(statuslog.StatusRescinded),
		},
		{
			name:        "cancelled (注销)",
			timed:       true,
			skipFormats: formatsWithoutHandle,
			beforeIssue: credentialBecomes(statuslog.StatusCancelled),
		},
		{
			name:        "lapsed (失效)",
			timed:       true,
			skipFormats: formatsWithoutHandle,
			beforeIssue: credentialBecomes(statuslog.StatusLapsed),
		},
		{
			name:        "revoked (吊销)",
			timed:       true,
			skipFormats: formatsWithoutHandle,
			beforeIssue: credentialBecomes(statuslog.StatusRevoked),
		},
		{
			name:        "superseded",
			timed:       true,
			skipFormats: formatsWithoutHandle,
			beforeIssue: func(w *world, f *column) {
				w.logEvent(shanghai, police, 0, statuslog.Event{
					Status:    statuslog.StatusSuperseded,
					Effective: eventAt,
					Successor: &statuslog.Link{Province: shanghai, Subject: successorSubject},
				})
			},
		},
		{
			name:        "not active",
			timed:       true,
			skipFormats: formatsWithoutHandle,
			beforeIssue: credentialBecomes(statuslog.StatusNotActive),
		},
		{
			name:        "of another status (其他)",
			timed:       true,
			skipFormats: formatsWithoutHandle,
			beforeIssue: credentialBecomes(statuslog.StatusOther),
		},
		{
			name:        "transferred (转出), the other province is silent",
			timed:       true,
			skipFormats: formatsWithoutHandle,
			beforeIssue: logTransferOut,
		},
		{
			name:        "transferred (转出), received (转入) by the other province",
			timed:       true,
			skipFormats: formatsWithoutHandle,
			beforeIssue: combineSteps(logTransferOut, logTransferIn),
		},
		{name: "received (转入) by another province, not transferred", timed: true, skipFormats: formatsWithoutHandle, beforeIssue: logTransferIn},
		{
			name:        "revoked by mistake five days before, then corrected",
			timed:       true,
			skipFormats: formatsWithoutHandle,
			beforeIssue: func(w *world, f *column) {
				w.logEvent(shanghai, police, 0, statuslog.Event{
					Status:    statuslog.StatusRevoked,
					Effective: eventAt - 5*day,
				})
				w.logEvent(shanghai, police, 1, statuslog.Event{
					Status:    statuslog.StatusValid,
					Effective: eventAt,
					Corrects:  &statuslog.EventRef{},
				})
			},
		},
		{name: "issuer's certificate revoked", timed: true, beforeIssue: certificateBecomes(statuslog.StatusRevoked)},
		{
			name:        "issuer's certificate suspended",
			timed:       true,
			beforeIssue: certificateBecomes(statuslog.StatusSuspended),
		},
		sealStatusDefect("seal lost (挂失)", withSealStatus(sealLost, eventAt)),
		sealStatusDefect("seal lost, the issuance was logged a day before",
			withIssuance(police, eventAt-day), withSealStatus(sealLost, eventAt)),
		sealStatusDefect("seal lost, then ended",
			withSealStatus(sealLost, eventAt), withSealStatus(sealEnded, eventAt+day)),
		sealStatusDefect("seal lost, says its maker", withSealEvent(policeSeal, cityHall, sealLost, eventAt)),
		sealStatusDefect("seal lost, says another authority", withSealEvent(policeSeal, library, sealLost, eventAt)),
		sealStatusDefect("seal ended (注销)", withSealStatus(sealEnded, eventAt)),
		sealStatusDefect("seal suspended (停用)", withSealStatus(sealSuspended, eventAt)),
		sealStatusDefect("seal suspended, reinstated a day later",
			withSealStatus(sealSuspended, eventAt), withSealStatus(sealValid, eventAt+day)),
		{
			name:        "the log covers",
			timed:       true,
			skipFormats: formatsWithoutHandle,
			beforeIssue: changeAnchor(func(a *list.Anchor, t at) { a.StatusCoverage.Since = t }),
		},
		{
			name: "no statuses are published",
			beforeIssue: func(w *world, f *column) {
				w.policeAnchor().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
			},
		},
		{name: "there is no status log", beforeIssue: func(w *world, _ *column) { w.noStatusLog = true }},
		{
			name: "the status log cannot be read",
			beforeIssue: func(w *world, f *column) {
				w.failLogReads(shanghai, statuslog.KindCertificate, certificateSubject(w.policeAnchor().Certificate))
			},
		},

		{name: "#Freshness"},
		{name: "head stale", beforeIssue: withHeadAge(301)},
		{
			name:        "head stale, accepted",
			beforeIssue: withHeadAge(301),
			afterIssue:  func(w *world, _ *column) { w.input.AcceptStale = true },
		},
		{name: "head past grace", beforeIssue: withHeadAge(300 + 86400 + 1)},
		{name: "trust list stale", beforeIssue: func(w *world, f *column) { w.lists[shanghai].NextUpdate = now - 1 }},
		{name: "national list stale", beforeIssue: func(w *world, _ *column) { w.national.NextUpdate = now - 1 }},
		{name: "two national lists of one number", beforeIssue: func(w *world, _ *column) { w.contested = true }},
		{
			name:        "the province contradicts itself",
			beforeIssue: func(w *world, f *column) { w.equivocating[shanghai] = true },
		},
		{
			name:        "head past grace, revoked (吊销)",
			skipFormats: formatsWithoutHandle,
			beforeIssue: combineSteps(withHeadAge(300+86400+1), credentialBecomes(statuslog.StatusRevoked)),
		},
		{
			name:        "head past grace, suspended (暂扣)",
			skipFormats: formatsWithoutHandle,
			beforeIssue: combineSteps(withHeadAge(300+86400+1), credentialBecomes(statuslog.StatusSuspended)),
		},
		{
			name:        "head past grace, forged",
			beforeIssue: withHeadAge(300 + 86400 + 1),
			afterIssue:  func(w *world, _ *column) { w.cred.Signature = flipBit(w.cred.Signature, 40) },
		},
		{
			name:        "head past grace, expired",
			beforeIssue: withHeadAge(300 + 86400 + 1),
			afterIssue:  func(w *world, _ *column) { w.cred.ExpiresAt = eventAt },
		},
	}
}

func (d defect) followedBy(step func(w *world, f *column)) defect {
	d.afterIssue = step
	return d
}
