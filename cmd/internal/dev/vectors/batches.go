package main

import (
	"bytes"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The keys of an event, as the specification numbers them.
const (
	eventKind uint64 = 1 + iota
	eventSubject
	eventStatus
	eventEffective
	eventExpires
	eventReason
	eventSourceStatusCode
	eventUnassigned
	eventSuccessor
	eventCorrects
	eventLicence
)

// The keys of a batch that vectors change.
const (
	batchAuthority uint64 = 3 + iota
	batchNumber
	batchTime
	batchOperator
	batchEvents
)

const (
	firstSecond = -62135596800 // 0001-01-01T00:00:00Z
	lastSecond  = 253402300799 // 9999-12-31T23:59:59Z
)

// cborFields are values by their key in a CBOR map. A nil value removes the key.
type cborFields map[uint64]any

func (f cborFields) applyTo(m map[any]any) map[any]any {
	for k, v := range f {
		m[k] = v
		if v == nil {
			delete(m, k)
		}
	}

	return m
}

func batchHas(f cborFields) func(*batchDraft) { return func(b *batchDraft) { f.applyTo(b.payload) } }

func headerHas(f cborFields) func(*batchDraft) { return func(b *batchDraft) { f.applyTo(b.protected) } }

func eventHas(f cborFields) func(*batchDraft) { return func(b *batchDraft) { f.applyTo(b.event(0)) } }

// extraEvent appends an event. Unless f says otherwise, the event states that a different licence
// has been valid since start.
func extraEvent(f cborFields) func(*batchDraft) {
	return func(b *batchDraft) {
		e := cborFields{
			eventKind:      1,
			eventSubject:   anotherSubject[:],
			eventStatus:    1,
			eventEffective: int64(start),
		}.applyTo(map[any]any{})
		b.payload[batchEvents] = append(b.payload[batchEvents].([]any), f.applyTo(e))
	}
}

// offerEditedBatch offers an update with one batch, which revokes the default licence unless the
// edits change that.
func (w *world) offerEditedBatch(expect trust.RefusalCode, edits []func(*batchDraft)) {
	w.offerDefaults()
	w.Append(
		w.clock,
		signBatch(w.draftBatch(event(statuslog.StatusRevoked, start)), w.StatusKey(), func(b *batchDraft) {
			for _, edit := range edits {
				edit(b)
			}
		}),
	)

	w.offerHead(expect)
}

// batchCounts expects that the batch still revokes the licence after the edits.
func batchCounts(edits ...func(*batchDraft)) func(*world) {
	return func(w *world) {
		w.offerEditedBatch(accepted, edits)
		w.wantStatus("revoked", start, "fresh")
	}
}

// wantBatchCode expects the update with the edited batch to get the given code, which may be
// accepted, and the licence to have no state afterwards.
func wantBatchCode(expect trust.RefusalCode, edits ...func(*batchDraft)) func(*world) {
	return func(w *world) {
		w.offerEditedBatch(expect, edits)
		w.wantStanding("fresh")
	}
}

func batchMalformed(edits ...func(*batchDraft)) func(*world) {
	return wantBatchCode(trust.Malformed, edits...)
}

func batchVectors() []definition {
	return slices.Concat(batchForms(), eventRules(), reservedAuthorities(), batchContradictions(), batchSignatures())
}

func batchForms() []definition {
	return []definition{
		passes(
			"B1-upper-limits",
			"The number, the times, the reason and the source code are at their upper limits.",
			batchCounts(
				batchHas(cborFields{batchNumber: 1<<53 - 1, batchTime: int64(lastSecond)}),
				eventHas(cborFields{
					eventReason:           strings.Repeat("吊", 85) + ".",
					eventSourceStatusCode: strings.Repeat("7", 64),
				}),
				extraEvent(cborFields{
					eventStatus:    99,
					eventEffective: int64(lastSecond),
					eventExpires:   int64(lastSecond),
				})),
		),
		passes(
			"B1-lower-limits",
			"The batch was made in the first second after 1970, and an event is effective from the year 1.",
			batchCounts(
				batchHas(cborFields{batchTime: 1}), extraEvent(cborFields{eventEffective: int64(firstSecond)})),
		),
		passes("B1-longest-authority",
			"The authority has 512 bytes. No anchor has it, so the batch is stored and does not count.",
			wantBatchCode(accepted, batchHas(cborFields{batchAuthority: strings.Repeat("A", 512)}))),
		refused("B1-long-authority", "The authority has 513 bytes.", batchMalformed(batchHas(cborFields{
			batchAuthority: strings.Repeat("A", 513),
		}))),
		refused("B1-number-zero", "The batch has the number 0.", batchMalformed(batchHas(cborFields{batchNumber: 0}))),
		refused("B1-high-number", "The batch has the number 2^53.",
			batchMalformed(batchHas(cborFields{batchNumber: 1 << 53}))),
		refused("B1-no-operator", "The batch lacks key 6.", batchMalformed(batchHas(cborFields{batchOperator: nil}))),
		refused("B1-no-events", "The batch has no event.", batchMalformed(batchHas(cborFields{batchEvents: []any{}}))),
		refused("B1-unknown-kind", "An event has the kind 9.", batchMalformed(eventHas(cborFields{eventKind: 9}))),
		refused("B1-unknown-status", "An event has the status 12.",
			batchMalformed(eventHas(cborFields{eventStatus: 12}))),
		refused("B1-zero-subject", "A subject is all zero.",
			batchMalformed(eventHas(cborFields{eventSubject: make([]byte, 32)}))),
		refused("B1-effective-zero", "An event has the effective time 0.",
			batchMalformed(eventHas(cborFields{eventEffective: 0}))),
		refused("B1-after-9999", "An event is effective after the year 9999.", batchMalformed(eventHas(cborFields{
			eventEffective: int64(lastSecond + 1),
		}))),
		refused("B1-long-reason", "A reason has 257 bytes in 87 characters.", batchMalformed(eventHas(cborFields{
			eventReason: strings.Repeat("吊", 85) + "..",
		}))),
		refused("B1-direction-mark", "A reason has U+202E.",
			batchMalformed(eventHas(cborFields{eventReason: "a\u202eb"}))),
		refused("B1-other-algorithm", "The algorithm is ES256.", batchMalformed(headerHas(cborFields{1: -7}))),
		refused("B1-short-kid", "The kid has 8 bytes.",
			batchMalformed(headerHas(cborFields{4: bytes.Repeat([]byte{1}, 8)}))),
		refused("B1-other-type", "The protected header has the media type of an HT1 code.",
			batchMalformed(headerHas(cborFields{16: codeMediaType}))),
		refused("B1-unprotected", "The unprotected header is not empty.", batchMalformed(func(b *batchDraft) {
			b.unprotected[4] = []byte{1}
		})),
	}
}

func eventRules() []definition {
	subject := defaultSubject[:]
	otherSubject := anotherSubject[:]
	inZhejiang := []any{zhejiang, otherSubject}
	expiry := int64(start + day)
	return []definition{
		passes(
			"B2-successors",
			"Events of each status that may have a link have one. One names its own subject in another province.",
			batchCounts(
				extraEvent(cborFields{eventStatus: 6, eventEffective: int64(start - 1), eventSuccessor: inZhejiang}),
				extraEvent(cborFields{eventStatus: 8, eventEffective: int64(start - 2), eventSuccessor: inZhejiang})),
		),
		passes(
			"B2-other-kinds",
			"An affirmation names a licence, beside an issuance and the status of a file.",
			batchCounts(
				extraEvent(cborFields{eventKind: 8, eventLicence: subject, eventExpires: expiry}),
				extraEvent(cborFields{eventKind: 6}),
				extraEvent(cborFields{eventKind: 7, eventStatus: 7}),
			),
		),
		refused("B2-key-8", "A valid event has a link under the key 8, which no field has.",
			batchMalformed(extraEvent(cborFields{eventUnassigned: inZhejiang}))),
		refused("B2-licence-in-credential", "A valid event of kind 1 names a licence.",
			batchMalformed(extraEvent(cborFields{eventLicence: subject}))),
		refused("B2-successor", "A revocation has a successor.",
			batchMalformed(eventHas(cborFields{eventSuccessor: inZhejiang}))),
		refused("B2-own-successor", "A successor is the event's own province and subject.",
			batchMalformed(eventHas(cborFields{eventStatus: 8, eventSuccessor: []any{shanghai, subject}}))),
		refused("B2-licence-in-revocation", "A revocation names a licence.",
			batchMalformed(eventHas(cborFields{eventLicence: otherSubject}))),
		refused("B2-licence-in-certificate", "A valid event of kind 2 names a licence.",
			batchMalformed(extraEvent(cborFields{eventKind: 2, eventLicence: subject}))),
		refused("B2-revoked-issuance", "An issuance has the status revoked.",
			batchMalformed(extraEvent(cborFields{eventKind: 6, eventStatus: 7}))),
		refused("B2-correcting-affirmation", "An affirmation corrects an event.",
			batchMalformed(extraEvent(cborFields{eventKind: 8, eventCorrects: []any{0, 0}}))),
		refused("B2-file-expires", "An event of kind 7 has an expires.",
			batchMalformed(extraEvent(cborFields{eventKind: 7, eventExpires: expiry}))),
		refused("B2-crl-without-expires", "An event of kind 4 has no expires.",
			reservedBatch(trust.Malformed, " crls", true, cborFields{eventKind: 4, eventStatus: 1})),
		refused("B2-crl-number", "The source code of an event of kind 4 is no decimal number.",
			reservedBatch(trust.Malformed, " crls", true, cborFields{
				eventKind:             4,
				eventStatus:           1,
				eventExpires:          expiry,
				eventSourceStatusCode: "0x1",
			})),
	}
}

// reservedBatch offers a batch that the operator's key has signed, with one edited event. The
// default licence has no state afterwards.
func reservedBatch(expect trust.RefusalCode, authority string, isOperator bool, f cborFields) func(*world) {
	return func(w *world) {
		w.offerDefaults()
		w.Append(
			w.clock,
			signBatch(w.draftBatch(event(statuslog.StatusRevoked, start)), w.OperatorKey(), func(b *batchDraft) {
				cborFields{batchAuthority: authority, batchOperator: isOperator}.applyTo(b.payload)
				f.applyTo(b.event(0))
			}),
		)

		w.offerHead(expect)
		w.wantStanding("fresh")
	}
}

func reservedAuthorities() []definition {
	crl := cborFields{eventKind: 4, eventStatus: 1, eventExpires: int64(start + day), eventSourceStatusCode: "17"}
	dispute := cborFields{eventKind: 5, eventStatus: 10}
	return []definition{
		passes("B3-crls", "The operator logs a CRL under the reserved authority.",
			reservedBatch(accepted, " crls", true, crl)),
		passes("B3-dispute", "The operator logs a dispute, which changes no status.",
			reservedBatch(accepted, " disputes", true, dispute)),
		refused("B3-crls-without-operator", "A batch of CRLs has operator false.",
			reservedBatch(trust.Malformed, " crls", false, crl)),
		refused("B3-disputes-without-operator", "A batch of disputes has operator false.",
			reservedBatch(trust.Malformed, " disputes", false, dispute)),
		refused("B3-licence-among-crls", "A batch of CRLs has an event of kind 1.",
			reservedBatch(trust.Malformed, " crls", true, nil)),
		refused("B3-revoked-dispute", "A dispute has the status revoked.",
			reservedBatch(trust.Malformed, " disputes", true, cborFields{eventKind: 5})),
		refused("B3-dispute-with-reason", "A dispute has an optional key.",
			reservedBatch(trust.Malformed, " disputes", true, cborFields{
				eventKind:   5,
				eventStatus: 11,
				eventReason: "settled",
			})),
		refused("B3-crl-of-authority", "An ordinary authority logs an event of kind 4.", batchMalformed(eventHas(crl))),
		refused("B3-dispute-of-authority", "An ordinary authority logs an event of kind 5.",
			batchMalformed(eventHas(dispute))),
		refused("B3-disputed-licence", "An event of kind 1 has the status disputed.",
			batchMalformed(eventHas(cborFields{eventStatus: 10}))),
	}
}

func batchContradictions() []definition {
	subject := defaultSubject[:]
	return []definition{
		passes(
			"B4-distinct",
			"Three further events differ from the first in the kind, in the subject, and by one second.",
			batchCounts(
				extraEvent(cborFields{eventKind: 2, eventSubject: subject}), extraEvent(nil),
				extraEvent(cborFields{eventSubject: subject, eventEffective: int64(start - 1)})),
		),
		refused("B4-same-time", "Two events have the same kind, subject and effective time.",
			wantBatchCode(trust.Contradiction, extraEvent(cborFields{eventSubject: subject}))),
	}
}

func batchSignatures() []definition {
	return []definition{
		passes("B5-signed", "The signature covers the media type as external_aad.", batchCounts()),
		refused("B5-empty-aad", "The signature was made with an empty external_aad, so the leaf does not count.",
			wantBatchCode(accepted, func(b *batchDraft) { b.externalAAD = "" })),
		refused("B5-aad-of-a-code",
			"The signature was made with the external_aad of an HT1 code, so the leaf does not count.",
			wantBatchCode(accepted, func(b *batchDraft) { b.externalAAD = codeMediaType })),
	}
}
