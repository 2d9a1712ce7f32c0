package verdict_test

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	sealLost      = statuslog.StatusRevoked
	sealEnded     = statuslog.StatusCancelled
	sealSuspended = statuslog.StatusSuspended
	sealValid     = statuslog.StatusValid
)

var (
	ownSeal     = statuslog.SealSubject("seal-1", "测试专用章")
	librarySeal = statuslog.SealSubject("seal-1", "图书馆专用章")
)

type change = func(*world)

func steps(all ...change) change {
	return func(w *world) {
		for _, one := range all {
			one(w)
		}
	}
}

func sealedPlainly(w *world) { w.sealed(plain) }

// aboutSeal logs an event about a seal at the next position. edit, if any, changes the entry.
func aboutSeal(
	seal trust.Subject,
	by string,
	s statuslog.Status,
	at trust.Time,
	edit ...func(*statuslog.Entry),
) change {
	return func(w *world) {
		key := subjectOf{shanghai, statuslog.KindSeal, seal}
		n := len(w.log.entries[key])
		w.say(shanghai, by, uint64(n), statuslog.Event{
			Kind:      statuslog.KindSeal,
			Subject:   seal,
			Status:    s,
			Effective: at,
		})
		for _, one := range edit {
			one(&w.log.entries[key][n])
		}
	}
}

// sealIs is aboutSeal for the issuer and its own seal.
func sealIs(s statuslog.Status, at trust.Time, edit ...func(*statuslog.Entry)) change {
	return aboutSeal(ownSeal, police, s, at, edit...)
}

func voided(e *statuslog.Entry)        { e.Void = true }
func correctsFirst(e *statuslog.Entry) { e.Corrects = &statuslog.EventRef{} }
func askedAt(t trust.Time) change      { return func(w *world) { w.q.ValidAt = t } }

func registeredAt(by string, t trust.Time) change {
	return func(w *world) { w.say(shanghai, by, 0, w.issuance(t)) }
}

// overflowing replaces the seal's history by that of too many events, of which the last has this
// status.
func overflowing(s statuslog.Status) change {
	return func(w *world) {
		last := statuslog.Entry{
			Authority: police,
			Event:     statuslog.Event{Kind: statuslog.KindSeal, Subject: ownSeal, Status: s, Effective: moment},
		}
		w.log.entries[subjectOf{shanghai, statuslog.KindSeal, ownSeal}] = statuslog.OverflowEntries(
			police,
			statuslog.KindSeal,
			ownSeal,
			statuslog.EventRef{},
			&last,
		)
	}
}

// afterTruncated puts a void suspension, which alone would not affect the sealing, before the
// seal's history.
func afterTruncated(w *world) {
	at := subjectOf{shanghai, statuslog.KindSeal, ownSeal}
	event := statuslog.Event{Kind: at.k, Subject: at.s, Status: statuslog.StatusSuspended, Effective: moment}
	w.log.entries[at] = append([]statuslog.Entry{{Authority: police, Void: true, Event: event}}, w.log.entries[at]...)
}

// withLibrarySeal is a document of the police that also bears the library's seal, which has the
// same esID. If covered is set, the library seals first. stamp, if not 0, is the time of a stamp on
// the library's signature.
func withLibrarySeal(covered bool, stamp trust.Time) change {
	return func(w *world) {
		k := keys()
		stampedAt(issued, plainStamp)(w) // for the anchors
		other := anchor("the-library", library, k.harbour)
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, other)
		w.sealed(func(x *sealing) {
			byLibrary := func(s *ofdtest.SignOptions) {
				seal := x.seal
				seal.Name = "图书馆专用章"
				s.Value = sealedValue(w, holderOf(k.harbour), k.harbourKey, seal)
				if stamp != 0 {
					s.Value.Stamp = &ofdtest.Stamp{
						Signer: ofdtest.Identity{Certificate: holderOf(k.stamper), Key: k.harbourKey},
						Time:   stamp,
					}
				}
			}

			if covered {
				x.before = byLibrary
			} else {
				x.again = byLibrary
			}
		})
	}
}

// copied replaces the document by a copy that bears another seal.
func copied(w *world) { w.c = must(ofd.Read(copyOf(w, copies.OFD), nil)) }

// printed replaces the credential by the code on its PDF copy.
func printed(w *world) {
	code := must(qrcode.EncodeCopy(must(pdf.Read(copyOf(w, copies.PDF), nil)), keys().policeKey))
	w.c = must(formats.Read(code, nil))
}

func copyOf(w *world, format string) []byte {
	k := keys()
	seal := ofdtest.Seal{
		Version:   4,
		ID:        "31010100000002",
		Maker:     ofdtest.Identity{Certificate: holderOf(k.second), Key: k.secondKey},
		Signers:   [][]byte{k.police},
		CreatedAt: grant,
		NotBefore: grant,
		NotAfter:  end,
	}
	return must(copies.Make(w.file, copies.Options{Cause: "入学", Format: format, Now: now}, copies.Sealer{
		Key:  k.policeKey,
		Seal: seal.Make(w.t),
	}))
}

// sealRow is a row with the note that every sealed document of these tests has.
func sealRow(name string, want verdict.Result, found codes, changes ...change) row {
	return row{name, steps(changes...), want, append(found, verdict.StatusNotPublished)}
}

var sealStatusRows = []row{
	sealRow("lost before the sealing",
		verdict.Invalid, codes{verdict.SealLost}, sealedPlainly, sealIs(sealLost, issued)),
	sealRow(
		"the maker's authority is overdue",
		verdict.Indeterminate,
		codes{verdict.SealStatusOther},
		sealedPlainly,
		func(w *world) {
			a := w.anchor(shanghai, "second")
			a.StatusCoverage = list.Coverage{Kind: list.CoverageLog, Since: begin, Interval: 60}
			a.StatusSigner = list.SignerOperator
			a.StatusKeys = nil
		},
	),
	sealRow("lost later",
		verdict.Indeterminate, codes{verdict.SealLostUnproven}, sealedPlainly, sealIs(sealLost, moment)),
	sealRow("lost later, asked about an earlier time", verdict.Indeterminate, codes{verdict.SealLostUnproven},
		sealedPlainly, sealIs(sealLost, moment), askedAt(moment-1)),
	sealRow("lost later, stamped before", verdict.Valid, codes{verdict.Timestamped, verdict.SealLostLater},
		stampedAt(moment-1, plainStamp), sealIs(sealLost, moment)),
	sealRow("lost later, stamped afterwards", verdict.Invalid, codes{verdict.SealLost, verdict.Timestamped},
		stampedAt(moment, plainStamp), sealIs(sealLost, moment)),
	sealRow("lost later, registered before",
		verdict.Valid, codes{verdict.SealLostLater}, sealedPlainly, registeredAt(police, moment-1),
		sealIs(sealLost, moment)),
	sealRow("lost later, registered afterwards", verdict.Indeterminate, codes{verdict.SealLostUnproven},
		sealedPlainly, registeredAt(police, moment), sealIs(sealLost, moment)),
	sealRow("lost later, registered by another authority", verdict.Indeterminate, codes{verdict.SealLostUnproven},
		sealedPlainly, registeredAt(library, issued), sealIs(sealLost, moment)),
	sealRow("lost, then ended",
		verdict.Indeterminate, codes{verdict.SealLostUnproven}, sealedPlainly, sealIs(sealLost, moment),
		sealIs(sealEnded, moment+day)),
	sealRow("lost, then ended with an earlier date", verdict.Indeterminate, codes{verdict.SealLostUnproven},
		sealedPlainly, sealIs(sealLost, moment), sealIs(sealEnded, moment-day)),
	sealRow("ended, then lost, asked in between", verdict.Indeterminate, codes{verdict.SealLostUnproven},
		sealedPlainly, sealIs(sealEnded, moment), sealIs(sealLost, moment+day), askedAt(moment+1)),
	sealRow("lost, then declared valid",
		verdict.Indeterminate, codes{verdict.SealLostUnproven}, sealedPlainly, sealIs(sealLost, moment),
		sealIs(sealValid, now)),
	sealRow("lost by mistake",
		verdict.Valid, nil, sealedPlainly, sealIs(sealLost, issued), sealIs(sealValid, now, correctsFirst),
		askedAt(moment)),

	sealRow("ended before the sealing",
		verdict.Invalid, codes{verdict.SealEnded}, sealedPlainly, sealIs(sealEnded, issued)),
	sealRow("ended later", verdict.Valid, codes{verdict.SealRetiredLater}, sealedPlainly, sealIs(sealEnded, issued+1)),

	sealRow("sealed while suspended",
		verdict.Invalid, codes{verdict.SealSuspended}, sealedPlainly, sealIs(sealSuspended, issued)),
	sealRow("sealed while suspended, since reinstated", verdict.Invalid, codes{verdict.SealSuspended},
		sealedPlainly, sealIs(sealSuspended, issued), sealIs(sealValid, moment)),
	sealRow("sealed while suspended, since ended",
		verdict.Invalid, codes{verdict.SealSuspended}, sealedPlainly, sealIs(sealSuspended, issued),
		sealIs(sealEnded, moment)),
	sealRow("sealed while suspended, stamped after the reinstatement",
		verdict.Invalid, codes{verdict.SealSuspended, verdict.Timestamped}, stampedAt(moment+1, plainStamp),
		sealIs(sealSuspended, issued), sealIs(sealValid, moment)),
	sealRow("sealed while suspended by mistake",
		verdict.Valid, nil, sealedPlainly, sealIs(sealSuspended, issued), sealIs(sealValid, moment, correctsFirst)),
	sealRow("sealed after the reinstatement",
		verdict.Valid, nil, sealedPlainly, sealIs(sealSuspended, issued-day), sealIs(sealValid, issued)),
	sealRow("suspended later",
		verdict.Indeterminate, codes{verdict.SealSuspendedUnproven}, sealedPlainly, sealIs(sealSuspended, moment)),
	sealRow("suspended later, registered before", verdict.Valid, codes{verdict.SealSuspendedLater},
		sealedPlainly, registeredAt(police, issued), sealIs(sealSuspended, moment)),
	sealRow("suspended later, since reinstated",
		verdict.Valid, nil, sealedPlainly, sealIs(sealSuspended, moment), sealIs(sealValid, now)),
	{"suspended, past grace", steps(sealedPlainly, sealIs(sealSuspended, issued), graceEnds),
		verdict.Indeterminate, codes{verdict.SealSuspendedPastGrace, verdict.PastGrace, verdict.StatusNotPublished}},

	sealRow("a void loss",
		verdict.Indeterminate, codes{verdict.StatusInDoubt}, sealedPlainly, sealIs(sealLost, moment, voided),
		askedAt(moment-1)),
	sealRow("a void loss, denied",
		verdict.Valid, nil, sealedPlainly, sealIs(sealLost, moment, voided), sealIs(sealValid, now)),
	sealRow("a void loss, then ended",
		verdict.Indeterminate, codes{verdict.StatusInDoubt}, sealedPlainly, sealIs(sealLost, moment, voided),
		sealIs(sealEnded, now)),
	sealRow("a void loss, repeated", verdict.Valid, codes{verdict.SealLostLater},
		sealedPlainly, registeredAt(police, issued), sealIs(sealLost, moment, voided), sealIs(sealLost, moment)),
	sealRow("too many events",
		verdict.Indeterminate, codes{verdict.SealStatusOther}, sealedPlainly, overflowing(sealValid)),
	sealRow("too many events, of which an end is the last",
		verdict.Indeterminate, codes{verdict.SealStatusOther}, sealedPlainly, overflowing(sealEnded)),
	sealRow("too many events after a truncated one",
		verdict.Indeterminate, codes{verdict.SealStatusOther}, sealedPlainly, overflowing(sealEnded), afterTruncated),
	sealRow("the events cannot be read", verdict.Indeterminate, codes{verdict.StatusUnavailable},
		sealedPlainly, func(w *world) { w.breakLog(shanghai, statuslog.KindSeal, ownSeal) }),

	sealRow("lost, says a stranger", verdict.Valid, nil, sealedPlainly, aboutSeal(ownSeal, library, sealLost, issued)),
	sealRow("lost, says its maker",
		verdict.Invalid, codes{verdict.SealLost}, sealedPlainly, aboutSeal(ownSeal, cityHall, sealLost, issued)),
	sealRow("its maker ends another seal with that esID",
		verdict.Valid, nil, sealedPlainly, aboutSeal(librarySeal, cityHall, sealLost, issued)),
	sealRow("lost, says one of several that list its maker",
		verdict.Valid, nil, sealedPlainly, (*world).shareMaker, aboutSeal(ownSeal, library, sealLost, issued)),
	sealRow(
		"lost, says the successor of its maker",
		verdict.Invalid,
		codes{verdict.SealLost},
		sealedPlainly,
		(*world).shareMaker,
		func(w *world) {
			withdraw(w.anchor(shanghai, "second"), moment)
			w.anchor(shanghai, "third").Since = moment
		},
		aboutSeal(ownSeal, library, sealLost, issued),
	),
	sealRow("its maker cannot lift the issuer's suspension",
		verdict.Indeterminate, codes{verdict.SealSuspendedUnproven}, sealedPlainly, sealIs(sealSuspended, moment),
		aboutSeal(ownSeal, cityHall, sealValid, now, correctsFirst)),

	sealRow("an additional seal was lost, says its owner", verdict.Invalid, codes{verdict.SealLost},
		withLibrarySeal(true, 0), aboutSeal(librarySeal, library, sealLost, issued)),
	sealRow("the owner of an additional seal ends the issuer's",
		verdict.Valid, nil, withLibrarySeal(true, 0), aboutSeal(ownSeal, library, sealLost, issued)),
	sealRow("a later seal was lost",
		verdict.Valid, codes{verdict.LaterSignature}, withLibrarySeal(false, 0),
		aboutSeal(librarySeal, library, sealLost, issued)),
	sealRow("an additional seal was lost later", verdict.Indeterminate, codes{verdict.SealLostUnproven},
		withLibrarySeal(true, 0), aboutSeal(librarySeal, library, sealLost, moment)),
	sealRow("an additional seal with its own stamp", verdict.Valid, codes{verdict.SealLostLater},
		withLibrarySeal(true, issued+1), aboutSeal(librarySeal, library, sealLost, moment)),
	sealRow("an additional seal that the issuance covers", verdict.Valid, codes{verdict.SealLostLater},
		withLibrarySeal(true, 0), registeredAt(police, issued), aboutSeal(librarySeal, library, sealLost, moment)),

	sealRow("a copy of what a lost seal has sealed", verdict.Invalid, codes{verdict.SealLost, verdict.AnnotatedCopy},
		sealedPlainly, copied, aboutSeal(ownSeal, cityHall, sealLost, issued)),
	sealRow("a printout of it", verdict.Invalid, codes{verdict.SealLost, verdict.AnnotatedCopy, verdict.PrintedCopy},
		sealedPlainly, printed, aboutSeal(ownSeal, cityHall, sealLost, issued)),
	sealRow("a copy of what was registered before the loss", verdict.Valid, codes{verdict.AnnotatedCopy},
		sealedPlainly, registeredAt(police, issued), copied, sealIs(sealLost, moment)),

	// Only the certificate's revocation stops an attacker who leaves the seal out.
	sealRow("a lost seal is left out",
		verdict.Valid, nil, func(w *world) { w.sealed(func(x *sealing) { x.form = ofdtest.FormMessage }) },
		sealIs(sealLost, issued)),
	{"a certificate ended, then revoked, asked in between", func(w *world) {
		e := certificateEvent(keys().police)
		e.Status = statuslog.StatusCancelled
		e.Effective = moment
		w.say(shanghai, police, 0, e)
		e.Status = statuslog.StatusRevoked
		e.Effective = moment + day
		w.say(shanghai, police, 1, e)
		w.q.ValidAt = moment + 1
	}, verdict.Indeterminate, codes{verdict.CertificateRevokedUnproven}},
}

// sealSays is says, about the issuer's seal.
func sealSays(name string, changes ...change) defect {
	return defect{name: name, timed: true, not: onlyOFD, after: func(w *world, _ *column) { steps(changes...)(w) }}
}
