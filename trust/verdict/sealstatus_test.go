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
	policeSeal  = statuslog.SealSubject("seal-1", "测试专用章")
	librarySeal = statuslog.SealSubject("seal-1", "图书馆专用章")
)

// A worldChange modifies a world. Helpers whose names start with "with" return one, so that they
// can be used in tables.
type worldChange = func(*world)

func useDefaultOFD(w *world) { w.useSealedOFD(defaultOFD) }

// withSealEvent logs an event about a seal at the next position. edit, if any, changes the entry.
func withSealEvent(
	seal trust.Subject,
	by string,
	s statuslog.Status,
	at trust.Time,
	edit ...func(*statuslog.Entry),
) worldChange {
	return func(w *world) {
		key := logKey{shanghai, statuslog.KindSeal, seal}
		n := len(w.log.entries[key])
		w.logEvent(shanghai, by, uint64(n), statuslog.Event{
			Kind:      statuslog.KindSeal,
			Subject:   seal,
			Status:    s,
			Effective: at,
		})
		for _, apply := range edit {
			apply(&w.log.entries[key][n])
		}
	}
}

// withSealStatus logs a status from the police for their own seal.
func withSealStatus(s statuslog.Status, at trust.Time, edit ...func(*statuslog.Entry)) worldChange {
	return withSealEvent(policeSeal, police, s, at, edit...)
}

func voided(e *statuslog.Entry)            { e.Void = true }
func correctsFirst(e *statuslog.Entry)     { e.Corrects = &statuslog.EventRef{} }
func withValidAt(t trust.Time) worldChange { return func(w *world) { w.input.ValidAt = t } }

func withIssuance(by string, t trust.Time) worldChange {
	return func(w *world) { w.logEvent(shanghai, by, 0, w.issuanceEvent(t)) }
}

// withSealOverflow replaces the seal's history by that of too many events, of which the last has this
// status.
func withSealOverflow(s statuslog.Status) worldChange {
	return func(w *world) {
		last := statuslog.Entry{
			Authority: police,
			Event:     statuslog.Event{Kind: statuslog.KindSeal, Subject: policeSeal, Status: s, Effective: eventAt},
		}
		w.log.entries[logKey{shanghai, statuslog.KindSeal, policeSeal}] = statuslog.OverflowEntries(
			police,
			statuslog.KindSeal,
			policeSeal,
			statuslog.EventRef{},
			&last,
		)
	}
}

// prependVoidSuspension puts a void suspension, which alone would not affect the sealing, before the
// seal's history.
func prependVoidSuspension(w *world) {
	at := logKey{shanghai, statuslog.KindSeal, policeSeal}
	event := statuslog.Event{Kind: at.kind, Subject: at.subject, Status: statuslog.StatusSuspended, Effective: eventAt}
	w.log.entries[at] = append([]statuslog.Entry{{Authority: police, Void: true, Event: event}}, w.log.entries[at]...)
}

// When the library seals a document.
const (
	beforeIssuer = true
	afterIssuer  = false
)

// withLibrarySeal uses an OFD of the police that also has the library's seal, with the same esID.
// stamp, if not 0, is the time of a timestamp on the library's signature.
func withLibrarySeal(sealsFirst bool, stamp trust.Time) worldChange {
	return func(w *world) {
		k := keys()
		withTimestampedOFD(issuedAt, defaultStamp)(w) // for the anchors
		other := newAnchor("the-library", library, k.harbour)
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, other)
		w.useSealedOFD(func(x *ofdOptions) {
			byLibrary := func(s *ofdtest.SignOptions) {
				seal := x.seal
				seal.Name = "图书馆专用章"
				s.Value = newSealSignature(w, mustParseCert(k.harbour), k.harbourKey, seal)
				if stamp != 0 {
					s.Value.Stamp = &ofdtest.Stamp{
						Signer: ofdtest.Identity{Certificate: mustParseCert(k.stamper), Key: k.harbourKey},
						Time:   stamp,
					}
				}
			}

			if sealsFirst {
				x.earlierSignature = byLibrary
			} else {
				x.laterSignature = byLibrary
			}
		})
	}
}

// useOFDCopy replaces the document by a copy that bears another seal.
func useOFDCopy(w *world) { w.cred = must(ofd.Read(makeCopy(w, copies.OFD), nil)) }

// usePrintoutCode replaces the credential by the code on its PDF copy.
func usePrintoutCode(w *world) {
	code := must(qrcode.EncodeCopy(must(pdf.Read(makeCopy(w, copies.PDF), nil)), keys().policeKey))
	w.cred = must(formats.Read(code, nil))
}

func makeCopy(w *world, format string) []byte {
	k := keys()
	seal := ofdtest.Seal{
		Version:   4,
		ID:        "31010100000002",
		Maker:     ofdtest.Identity{Certificate: mustParseCert(k.second), Key: k.secondKey},
		Signers:   [][]byte{k.police},
		CreatedAt: grantedAt,
		NotBefore: grantedAt,
		NotAfter:  certEnd,
	}
	return must(copies.Make(w.file, copies.Options{Cause: "入学", Format: format, Now: now}, copies.Sealer{
		Key:  k.policeKey,
		Seal: seal.Make(w.t),
	}))
}

// sealRow is a row with the note that every sealed document of these tests has.
func sealRow(name string, want verdict.Result, found findingList, changes ...worldChange) verdictCase {
	return verdictCase{name, inOrder(changes...), want, append(found, verdict.StatusNotPublished)}
}

var sealStatusRows = []verdictCase{
	sealRow("lost before the sealing",
		verdict.Invalid, findingList{verdict.SealLost}, useDefaultOFD, withSealStatus(sealLost, issuedAt)),
	sealRow(
		"the maker's authority is overdue",
		verdict.Indeterminate,
		findingList{verdict.SealStatusOther},
		useDefaultOFD,
		func(w *world) {
			a := w.anchor(shanghai, "second")
			a.StatusCoverage = list.Coverage{Kind: list.CoverageLog, Since: certStart, Interval: 60}
			a.StatusSigner = list.SignerOperator
			a.StatusKeys = nil
		},
	),
	sealRow("lost later",
		verdict.Indeterminate, findingList{verdict.SealLostUnproven}, useDefaultOFD, withSealStatus(sealLost, eventAt)),
	sealRow("lost later, asked about an earlier time", verdict.Indeterminate, findingList{verdict.SealLostUnproven},
		useDefaultOFD, withSealStatus(sealLost, eventAt), withValidAt(eventAt-1)),
	sealRow("lost later, stamped before", verdict.Valid, findingList{verdict.Timestamped, verdict.SealLostLater},
		withTimestampedOFD(eventAt-1, defaultStamp), withSealStatus(sealLost, eventAt)),
	sealRow("lost later, stamped afterwards", verdict.Invalid, findingList{verdict.SealLost, verdict.Timestamped},
		withTimestampedOFD(eventAt, defaultStamp), withSealStatus(sealLost, eventAt)),
	sealRow("lost later, registered before",
		verdict.Valid, findingList{verdict.SealLostLater}, useDefaultOFD, withIssuance(police, eventAt-1),
		withSealStatus(sealLost, eventAt)),
	sealRow("lost later, registered afterwards", verdict.Indeterminate, findingList{verdict.SealLostUnproven},
		useDefaultOFD, withIssuance(police, eventAt), withSealStatus(sealLost, eventAt)),
	sealRow("lost later, registered by another authority", verdict.Indeterminate, findingList{verdict.SealLostUnproven},
		useDefaultOFD, withIssuance(library, issuedAt), withSealStatus(sealLost, eventAt)),
	sealRow("lost, then ended",
		verdict.Indeterminate, findingList{verdict.SealLostUnproven}, useDefaultOFD, withSealStatus(sealLost, eventAt),
		withSealStatus(sealEnded, eventAt+day)),
	sealRow("lost, then ended with an earlier date", verdict.Indeterminate, findingList{verdict.SealLostUnproven},
		useDefaultOFD, withSealStatus(sealLost, eventAt), withSealStatus(sealEnded, eventAt-day)),
	sealRow("ended, then lost, asked in between", verdict.Indeterminate, findingList{verdict.SealLostUnproven},
		useDefaultOFD, withSealStatus(sealEnded, eventAt), withSealStatus(sealLost, eventAt+day),
		withValidAt(eventAt+1)),
	sealRow("lost, then declared valid",
		verdict.Indeterminate, findingList{verdict.SealLostUnproven}, useDefaultOFD, withSealStatus(sealLost, eventAt),
		withSealStatus(sealValid, now)),
	sealRow("lost by mistake",
		verdict.Valid, nil, useDefaultOFD, withSealStatus(sealLost, issuedAt),
		withSealStatus(sealValid, now, correctsFirst),
		withValidAt(eventAt)),

	sealRow("ended before the sealing",
		verdict.Invalid, findingList{verdict.SealEnded}, useDefaultOFD, withSealStatus(sealEnded, issuedAt)),
	sealRow("ended between the timestamp and the stated time",
		verdict.Valid, findingList{verdict.Timestamped, verdict.SealRetiredLater},
		withTimestampedOFD(issuedAt-20, defaultStamp), withSealStatus(sealEnded, issuedAt-10)),
	sealRow("ended later", verdict.Valid, findingList{verdict.SealRetiredLater}, useDefaultOFD,
		withSealStatus(sealEnded, issuedAt+1)),

	sealRow("sealed while suspended",
		verdict.Invalid, findingList{verdict.SealSuspended}, useDefaultOFD, withSealStatus(sealSuspended, issuedAt)),
	sealRow("sealed while suspended, since reinstated", verdict.Invalid, findingList{verdict.SealSuspended},
		useDefaultOFD, withSealStatus(sealSuspended, issuedAt), withSealStatus(sealValid, eventAt)),
	sealRow("sealed while suspended, since ended",
		verdict.Invalid, findingList{verdict.SealSuspended}, useDefaultOFD, withSealStatus(sealSuspended, issuedAt),
		withSealStatus(sealEnded, eventAt)),
	sealRow("sealed while suspended, stamped after the reinstatement",
		verdict.Invalid, findingList{verdict.SealSuspended, verdict.Timestamped},
		withTimestampedOFD(eventAt+1, defaultStamp),
		withSealStatus(sealSuspended, issuedAt), withSealStatus(sealValid, eventAt)),
	sealRow("sealed while suspended by mistake",
		verdict.Valid, nil, useDefaultOFD, withSealStatus(sealSuspended, issuedAt),
		withSealStatus(sealValid, eventAt, correctsFirst)),
	sealRow("sealed after the reinstatement",
		verdict.Valid, nil, useDefaultOFD, withSealStatus(sealSuspended, issuedAt-day),
		withSealStatus(sealValid, issuedAt)),
	sealRow("suspended later",
		verdict.Indeterminate, findingList{verdict.SealSuspendedUnproven}, useDefaultOFD,
		withSealStatus(sealSuspended, eventAt)),
	sealRow("suspended later, registered before", verdict.Valid, findingList{verdict.SealSuspendedLater},
		useDefaultOFD, withIssuance(police, issuedAt), withSealStatus(sealSuspended, eventAt)),
	sealRow("suspended later, since reinstated",
		verdict.Valid, nil, useDefaultOFD, withSealStatus(sealSuspended, eventAt), withSealStatus(sealValid, now)),
	{"suspended, past grace", inOrder(useDefaultOFD, withSealStatus(sealSuspended, issuedAt), ageHeadPastGrace),
		verdict.Indeterminate,
		findingList{verdict.SealSuspendedPastGrace, verdict.PastGrace, verdict.StatusNotPublished}},

	sealRow("a void loss",
		verdict.Indeterminate, findingList{verdict.StatusInDoubt}, useDefaultOFD,
		withSealStatus(sealLost, eventAt, voided),
		withValidAt(eventAt-1)),
	sealRow("a void loss, denied",
		verdict.Valid, nil, useDefaultOFD, withSealStatus(sealLost, eventAt, voided), withSealStatus(sealValid, now)),
	sealRow("a void loss, then ended",
		verdict.Indeterminate, findingList{verdict.StatusInDoubt}, useDefaultOFD,
		withSealStatus(sealLost, eventAt, voided),
		withSealStatus(sealEnded, now)),
	sealRow("a void loss, repeated", verdict.Valid, findingList{verdict.SealLostLater},
		useDefaultOFD, withIssuance(police, issuedAt), withSealStatus(sealLost, eventAt, voided),
		withSealStatus(sealLost, eventAt)),
	sealRow("a void loss, repeated with a later date", verdict.Indeterminate, findingList{verdict.StatusInDoubt},
		useDefaultOFD, withIssuance(police, issuedAt), withSealStatus(sealLost, issuedAt, voided),
		withSealStatus(sealLost, eventAt)),
	sealRow("too many events",
		verdict.Indeterminate, findingList{verdict.SealStatusOther}, useDefaultOFD, withSealOverflow(sealValid)),
	sealRow("too many events, of which an end is the last",
		verdict.Indeterminate, findingList{verdict.SealStatusOther}, useDefaultOFD, withSealOverflow(sealEnded)),
	sealRow("too many events after a truncated one",
		verdict.Indeterminate, findingList{verdict.SealStatusOther}, useDefaultOFD, withSealOverflow(sealEnded),
		prependVoidSuspension),
	sealRow("the events cannot be read", verdict.Indeterminate, findingList{verdict.StatusUnavailable},
		useDefaultOFD, func(w *world) { w.failLogReads(shanghai, statuslog.KindSeal, policeSeal) }),

	sealRow("lost, says a stranger", verdict.Valid, nil, useDefaultOFD,
		withSealEvent(policeSeal, library, sealLost, issuedAt)),
	sealRow("lost, says its maker",
		verdict.Invalid, findingList{verdict.SealLost}, useDefaultOFD,
		withSealEvent(policeSeal, cityHall, sealLost, issuedAt)),
	sealRow("its maker ends another seal with that esID",
		verdict.Valid, nil, useDefaultOFD, withSealEvent(librarySeal, cityHall, sealLost, issuedAt)),
	sealRow("lost, says one of several that list its maker",
		verdict.Valid, nil, useDefaultOFD, (*world).shareMaker, withSealEvent(policeSeal, library, sealLost, issuedAt)),
	sealRow(
		"lost, says the successor of its maker",
		verdict.Invalid,
		findingList{verdict.SealLost},
		useDefaultOFD,
		(*world).shareMaker,
		func(w *world) {
			withdraw(w.anchor(shanghai, "second"), eventAt)
			w.anchor(shanghai, "third").Since = eventAt
		},
		withSealEvent(policeSeal, library, sealLost, issuedAt),
	),
	sealRow("its maker cannot lift the issuer's suspension",
		verdict.Indeterminate, findingList{verdict.SealSuspendedUnproven}, useDefaultOFD,
		withSealStatus(sealSuspended, eventAt),
		withSealEvent(policeSeal, cityHall, sealValid, now, correctsFirst)),

	sealRow("an additional seal was lost, says its owner", verdict.Invalid, findingList{verdict.SealLost},
		withLibrarySeal(beforeIssuer, 0), withSealEvent(librarySeal, library, sealLost, issuedAt)),
	sealRow("the owner of an additional seal ends the issuer's",
		verdict.Valid, nil, withLibrarySeal(beforeIssuer, 0), withSealEvent(policeSeal, library, sealLost, issuedAt)),
	sealRow("a later seal was lost",
		verdict.Valid, findingList{verdict.LaterSignature}, withLibrarySeal(afterIssuer, 0),
		withSealEvent(librarySeal, library, sealLost, issuedAt)),
	sealRow("an additional seal was lost later", verdict.Indeterminate, findingList{verdict.SealLostUnproven},
		withLibrarySeal(beforeIssuer, 0), withSealEvent(librarySeal, library, sealLost, eventAt)),
	sealRow("an additional seal with its own stamp", verdict.Valid, findingList{verdict.SealLostLater},
		withLibrarySeal(beforeIssuer, issuedAt+1), withSealEvent(librarySeal, library, sealLost, eventAt)),
	sealRow("an additional seal ended before its stamp, asked about an earlier time",
		verdict.Invalid, findingList{verdict.SealEnded}, withLibrarySeal(beforeIssuer, eventAt+1),
		withSealEvent(librarySeal, library, sealEnded, eventAt), withValidAt(eventAt-1)),
	sealRow("an additional seal that the issuance covers", verdict.Valid, findingList{verdict.SealLostLater},
		withLibrarySeal(beforeIssuer, 0), withIssuance(police, issuedAt),
		withSealEvent(librarySeal, library, sealLost, eventAt)),

	sealRow("a copy of what a lost seal has sealed", verdict.Invalid,
		findingList{verdict.SealLost, verdict.AnnotatedCopy},
		useDefaultOFD, useOFDCopy, withSealEvent(policeSeal, cityHall, sealLost, issuedAt)),
	sealRow("a printout of it", verdict.Invalid,
		findingList{verdict.SealLost, verdict.AnnotatedCopy, verdict.PrintedCopy},
		useDefaultOFD, usePrintoutCode, withSealEvent(policeSeal, cityHall, sealLost, issuedAt)),
	sealRow("a copy of what was registered before the loss", verdict.Valid, findingList{verdict.AnnotatedCopy},
		useDefaultOFD, withIssuance(police, issuedAt), useOFDCopy, withSealStatus(sealLost, eventAt)),

	// Only the certificate's revocation stops an attacker who leaves the seal out.
	sealRow("a lost seal is left out",
		verdict.Valid, nil, func(w *world) { w.useSealedOFD(func(x *ofdOptions) { x.form = ofdtest.FormMessage }) },
		withSealStatus(sealLost, issuedAt)),
	{"a certificate ended, then revoked, asked in between", func(w *world) {
		e := certRevocationEvent(keys().police)
		e.Status = statuslog.StatusCancelled
		e.Effective = eventAt
		w.logEvent(shanghai, police, 0, e)
		e.Status = statuslog.StatusRevoked
		e.Effective = eventAt + day
		w.logEvent(shanghai, police, 1, e)
		w.input.ValidAt = eventAt + 1
	}, verdict.Indeterminate, findingList{verdict.CertificateRevokedUnproven}},
}

// sealStatusDefect returns a row of the matrix that logs events about the issuer's seal.
func sealStatusDefect(name string, changes ...worldChange) defect {
	return defect{
		name:        name,
		timed:       true,
		skipFormats: formatHT1,
		afterIssue:  func(w *world, _ *column) { inOrder(changes...)(w) },
	}
}
