package main

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

// A receiptKind holds the payload type of a receipt and its smallest payload. The payload names
// Shanghai, national list 1 and the time start.
type receiptKind struct{ payloadType, payload string }

var (
	verifyReceipt = receiptKind{
		"application/vnd.hutong.receipt+json",
		fmt.Sprintf(
			`{"formatVersion":1,"province":"310000","node":"node-1","evaluatedAt":"%s","validAt":"%s","result":"valid","evidence":{"nationalList":1}}`,
			start, start-day),
	}
	batchReceipt = receiptKind{
		"application/vnd.hutong.batch-receipt+json",
		fmt.Sprintf(
			`{"formatVersion":1,"province":"310000","authority":"%s","number":1,"digest":"%s","position":0,"recorded":"%s","nationalList":1}`,
			defaultAuthority, sm3.Sum([]byte("batch")), start),
	}
)

// wantReceipt expects an outcome for a receipt that is signed with Shanghai's first head key. setup
// offers the lists that the reader should have.
func wantReceipt(outcome string, kind receiptKind, setup func(*world), edits ...edit) func(*world) {
	return func(w *world) {
		setup(w)
		payload := editBytes(func([]byte) []byte { return []byte(kind.payload) })
		d := signDocument(
			kind.payloadType,
			struct{}{},
			[]*sm2sig.PrivateKey{w.HeadKey()},
			slices.Concat([]edit{payload}, edits)...,
		)
		w.want(vector.Query{Receipt: d.raw}, outcome, "")
	}
}

func receiptVectors() []definition {
	firstList := func(w *world) { w.offerNational(accepted) }
	replaceKey := func(w *world, edits ...edit) {
		w.clock += day
		w.offerNational(
			accepted,
			append(
				edits,
				set("provinces.0.headKeys.0", must(national.NewKey(key("new head key"), national.RoleHead, shanghai))),
			)...,
		)
	}

	retireKey := func(until trust.Time) func(*world) {
		return func(w *world) {
			firstList(w)
			replaceKey(w, set("provinces.0.retiredHeadKeys", []national.RetiredKey{{
				Key:   w.HeadKey().Public(),
				Until: until,
			}}))
		}
	}

	laterStatus := func(status national.Status) func(*world) {
		return func(w *world) {
			w.offerDefaults()
			w.clock += day
			w.changeMembership(status, w.clock)
		}
	}

	padTo := func(size int) edit {
		return inEnvelope(editBytes(func(text []byte) []byte {
			return fmt.Appendf(text[:len(text)-1], "%*s", size-len(text)+1, "}")
		}))
	}

	alterResult := inEnvelope(set(
		"payload",
		editedJSON(
			struct{}{},
			editBytes(func([]byte) []byte { return []byte(verifyReceipt.payload) }),
			set("result", "invalid"),
		),
	))
	allMembers := []edit{
		set("reasons", []string{"note", "a-code-of-a-later-release"}),
		set("credential", sm3.Sum([]byte("credential"))),
		set("type", "居民身份证"),
		set("issuedIn", zhejiang),
		set("issuer", "示例签发机构"),
		set(
			"home",
			literal(
				`{"query":"1","pattern":"code","compared":["name"],"match":"same","types":{"active":["`+
					credentialType+`"]}}`,
			),
		),
		set("evidence.trustList", literal(`{"epoch":1,"version":1}`)),
		set("evidence.head", literal(`{"sequence":1,"ageSeconds":0}`)),
		set("evidence.log", literal(`{"size":1,"position":0}`)),
		set("evidence.authority", literal(`{"intervalSeconds":60,"asOf":"2027-01-15T08:00:00Z","ageSeconds":0}`)),
		set("extensions", literal(`{"example":"AQ=="}`)),
	}
	return []definition{
		passes("R1-verification", "A head key has signed a verification receipt of 4 KiB.",
			wantReceipt("confirmed", verifyReceipt, firstList, padTo(4096))),
		passes("R1-all-members", "The receipt has every optional member, and an unknown reason.",
			wantReceipt("confirmed", verifyReceipt, firstList, allMembers...)),
		passes("R1-batch", "A head key has signed a batch receipt of 8 KiB.",
			wantReceipt("confirmed", batchReceipt, firstList, padTo(8192))),
		refused("R1-suspended", "The province was suspended after the receipt.",
			wantReceipt("indeterminate", verifyReceipt, laterStatus(national.Suspended))),
		refused("R1-withdrawn", "The province was withdrawn after the receipt.",
			wantReceipt("indeterminate", batchReceipt, laterStatus(national.Withdrawn))),
		refused("R1-too-large", "A verification receipt has a byte more than 4 KiB.",
			wantReceipt("not-read", verifyReceipt, firstList, padTo(4097))),
		refused("R1-batch-too-large", "A batch receipt has a byte more than 8 KiB.",
			wantReceipt("not-read", batchReceipt, firstList, padTo(8193))),
		refused("R1-other-payload-type", "A receipt is signed as a head.",
			wantReceipt("not-read", verifyReceipt, firstList, signedAs("application/vnd.hutong.head+json"))),
		refused("R1-unknown-member", "The receipt has an unknown member.",
			wantReceipt("not-read", verifyReceipt, firstList, set("holder", "张三"))),
		refused("R1-unknown-result", "The result is not one of V1.",
			wantReceipt("not-read", verifyReceipt, firstList, set("result", "genuine"))),
		refused("R1-version-2", "The receipt has the format version 2.",
			wantReceipt("not-read", verifyReceipt, firstList, set("formatVersion", 2))),
		refused("R1-batch-without-position", "A batch receipt lacks its position.",
			wantReceipt("not-read", batchReceipt, firstList, drop("position"))),

		passes("R2-at-until", "A retired key has signed, and evaluatedAt is its until.",
			wantReceipt("confirmed", verifyReceipt, retireKey(start))),
		passes("R2-batch-at-until", "A retired key has signed, and recorded is its until.",
			wantReceipt("confirmed", batchReceipt, retireKey(start))),
		refused("R2-after-until", "A retired key has signed, and evaluatedAt is a second after its until.",
			wantReceipt("indeterminate", verifyReceipt, retireKey(start-1))),
		refused("R2-batch-after-until", "A retired key has signed, and recorded is a second after its until.",
			wantReceipt("indeterminate", batchReceipt, retireKey(start-1))),
		refused(
			"R2-dropped",
			"A later list drops the retired key.",
			wantReceipt("indeterminate", verifyReceipt, func(w *world) {
				retireKey(start)(w)
				w.offerNational(accepted, drop("provinces.0.retiredHeadKeys"))
			}),
		),

		passes("R3-names-unknown-list",
			"The receipt names a national list that the reader lacks, but the list in force has its key.",
			wantReceipt("confirmed", verifyReceipt, firstList, set("evidence.nationalList", 9))),
		refused("R3-altered", "The result was changed after signing.",
			wantReceipt("refused", verifyReceipt, firstList, alterResult)),
		refused("R3-altered-under-retired-key", "A receipt under a retired key was changed after signing.",
			wantReceipt("refused", verifyReceipt, retireKey(start), alterResult)),
		refused(
			"R3-key-replaced",
			"The list that the receipt names has its key, but the list in force does not.",
			wantReceipt("indeterminate", verifyReceipt, func(w *world) {
				firstList(w)
				replaceKey(w)
			}),
		),
		refused("R3-unlisted-key", "No list has the key that signed.",
			wantReceipt("indeterminate", verifyReceipt, firstList, signedBy(key("stranger")))),
		refused(
			"R3-key-of-another-province",
			"The receipt names Zhejiang, and Shanghai's head key has signed it.",
			wantReceipt("indeterminate", verifyReceipt, func(w *world) {
				w.admitProvince(zhejiang)
				firstList(w)
			}, set("province", zhejiang)),
		),
	}
}
