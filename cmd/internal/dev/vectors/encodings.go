package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const malformed = trust.Malformed

func encodingVectors() []definition {
	return slices.Concat(
		jsonSyntax(),
		jsonForms(),
		addressForms(),
		cborEncoding(),
		formatVersions(),
		documentExtensions(),
	)
}

func surround(prefix, suffix string) edit {
	return editBytes(func(text []byte) []byte { return slices.Concat([]byte(prefix), text, []byte(suffix)) })
}

func jsonSyntax() []definition {
	return []definition{
		firstNational(accepted, "J1-white-space",
			"The payload and the envelope have white space around and between their tokens.",
			surround(" \t\r\n", "\n"), replace(`,"sequence":`, " ,\n \"sequence\" : "),
			inEnvelope(surround("\n", " \r\n"))),
		firstNational(accepted, "J1-escapes", "A text has escapes, among them a whole surrogate pair.",
			set("operator", literal(`"\u4e2d\/\ud840\udc00"`))),
		firstNational(malformed, "J1-byte-order-mark", "The payload begins with a byte order mark.",
			surround("\ufeff", "")),
		firstNational(malformed, "J1-bad-utf8", "A text has an overlong UTF-8 sequence.",
			set("operator", literal("\"a\xc1\x81\""))),
		firstNational(malformed, "J1-half-surrogate", "A keyid that no key has is an escaped half of a surrogate pair.",
			inEnvelope(set("signatures.2", literal(`{"keyid":"\ud840","sig":"AA=="}`)))),
		firstNational(malformed, "J1-second-value", "A second value follows the payload's object.", surround("", "{}")),
		firstNational(malformed, "J1-form-feed", "A form feed, which is no white space of JSON, follows the envelope.",
			inEnvelope(surround("", "\f"))),

		firstHead(accepted, "J2-any-order", "The members of a head are in another order, and one name is escaped.",
			drop("formatVersion"), set("formatVersion", 1), replace(`"epoch"`, `"\u0065poch"`)),
		firstList(accepted, "J2-zero-allowed", "The optional lastTrustedIndex is 0, which its form allows.",
			setAnchor("compromisedSince", start), setAnchor("lastTrustedIndex", 0)),
		firstHead(malformed, "J2-unknown-member", "A head has a member that its table does not name.",
			set("note", "x")),
		firstHead(malformed, "J2-unknown-inner-member", "The log state of a head has a further member.",
			set("log.note", "x")),
		firstNational(malformed, "J2-unknown-envelope-member", "An envelope has a further member.",
			inEnvelope(set("note", "x"))),
		firstNational(malformed, "J2-letter-case", "The name of a member has another letter case.",
			replace(`"operator"`, `"Operator"`)),
		firstNational(malformed, "J2-duplicate", "A member occurs twice with the same value.",
			replace(`"threshold":2`, `"threshold":2,"threshold":2`)),
		firstNational(malformed, "J2-duplicate-escaped", "A member occurs twice, once with an escaped name.",
			replace(`"threshold":2`, `"threshold":2,"\u0074hreshold":2`)),
		firstNational(malformed, "J2-missing", "An entry lacks the required member peers, whose value may be empty.",
			drop("provinces.0.peers")),
		firstNational(malformed, "J2-null", "An optional member is null.", setEntry("clocks", literal("null"))),
		firstNational(malformed, "J2-empty-string", "An optional reason is empty.", setEntry("reason", "")),
		firstList(malformed, "J2-empty-array", "The optional completeTypes is empty.",
			set("completeTypes", literal("[]"))),
		firstList(malformed, "J2-zero", "The optional approvalAbove is 0.", set("approvalAbove", 0)),
	}
}

func jsonForms() []definition {
	withNumber := func(text string) edit { return set("operatorStatusKeys.0.from", literal(text)) }
	return []definition{
		firstList(accepted, "J3-largest-number", "A number is 2^53 − 1.", withNumber("9007199254740991")),
		firstList(malformed, "J3-number-too-large", "A number is 2^53.", withNumber("9007199254740992")),
		firstList(malformed, "J3-minus-zero", "A number is -0.", withNumber("-0")),
		firstNational(malformed, "J3-fraction", "A number is 2.0.", set("threshold", literal("2.0"))),
		firstNational(malformed, "J3-exponent", "A number is 6e1.", set("policy.skew", literal("6e1"))),
		firstNational(malformed, "J3-true-for-number", "A number is true.", set("policy.skew", true)),
		firstNational(accepted, "J3-base64", "Bytes have the characters + and /, and padding.",
			setEntry("caCertificate", "+/+/AQ==")),
		firstNational(malformed, "J3-base64-url", "Bytes are in the alphabet for URLs.",
			setEntry("caCertificate", "-_-_AQ==")),
		firstNational(malformed, "J3-base64-unpadded", "Bytes lack their padding.", setEntry("caCertificate", "AQ")),
		firstNational(malformed, "J3-base64-unused-bits", "Bytes have unused bits that are not zero.",
			setEntry("caCertificate", "AR==")),
		firstNational(malformed, "J3-base64-line-break", "Bytes have a line break.",
			setEntry("caCertificate", "AQID\nAQID")),
		firstNational(accepted, "J3-earliest-time", "A time is the first second after 1970 began.",
			setEntry("since", "1970-01-01T00:00:01Z")),
		firstNational(malformed, "J3-time-zero", "A time is 1970-01-01T00:00:00Z.",
			setEntry("since", "1970-01-01T00:00:00Z")),
		firstNational(malformed, "J3-time-offset", "A time has an offset.",
			setEntry("since", "2026-01-01T08:00:00+08:00")),
		firstNational(malformed, "J3-time-fraction", "A time has a fraction of a second.",
			setEntry("since", "2026-01-01T00:00:00.0Z")),
		firstNational(malformed, "J3-no-such-day", "A time is on 29 February 2026.",
			setEntry("since", "2026-02-29T00:00:00Z")),
		firstList(malformed, "J3-digest-upper-case", "A digest has upper-case digits.",
			set("subjectKeyDigest", strings.Repeat("AB", 32))),
		firstList(malformed, "J3-digest-zero", "A digest is all zero.",
			set("subjectKeyDigest", strings.Repeat("00", 32))),
		firstHead(malformed, "J3-province", "A province code does not end in 0000.", set("province", "310100")),
		firstList(accepted, "J3-longest-type", "A type has 128 characters.",
			setAnchor("credentialTypes.1", strings.Repeat("T", 128))),
		firstList(malformed, "J3-type-with-star", "A type has a star.", setAnchor("credentialTypes.1", "111*")),
		firstNational(malformed, "J3-pattern", "A pattern has its star in the middle.", setEntry("types.1", "11*01")),
		firstNational(accepted, "J3-longest-text", "A text has 128 characters of four bytes each.",
			set("operator", strings.Repeat("𠀀", 128))),
		firstNational(malformed, "J3-text-too-long", "A text has 129 characters.",
			set("operator", strings.Repeat("a", 129))),

		firstNational(accepted, "J4-allowed",
			"A text has inner spaces, the neighbours of excluded ranges, and an unassigned code point.",
			set("operator", "a b\u3000c\u00a1\u2010\uf900\U0003fffd\U000e0100")),
		firstNational(malformed, "J4-leading-space", "A text begins with U+0020.", set("operator", " coordinator")),
		firstNational(malformed, "J4-trailing-ideographic-space", "A text ends with U+3000.",
			setEntry("nameZh", "上海\u3000")),
		firstNational(malformed, "J4-direction-mark", "A text has U+202E.", set("operator", "a\u202eb")),
		firstNational(malformed, "J4-private-use", "A text has U+E000.", set("operator", "a\ue000b")),
		firstList(malformed, "J4-hangul-filler", "An anchor's name has U+3164.", setAnchor("name", "公安\u3164局")),
	}
}

func addressForms() []definition {
	supplyPoints := func(addresses ...string) edit { return set("supplyPoints", addresses) }
	peer := func(id string, addrs ...string) edit { return setEntry("peers.0", national.Peer{ID: id, Addrs: addrs}) }
	longestURL := "https://example.cn/" + strings.Repeat("a", 493)
	return []definition{
		firstList(
			accepted,
			"J5-addresses",
			"Addresses have each kind of host, the highest port, a query and the greatest length.",
			supplyPoints("https://a-1.example.cn:65535/a%2Fb?c=d&e",
				"https://192.0.2.255", "https://[2001:db8::1]:8443/", longestURL),
		),
		firstList(malformed, "J5-too-long", "An address has 513 bytes.", supplyPoints(longestURL+"a")),
		firstList(malformed, "J5-http", "An address has the scheme http.", supplyPoints("http://example.cn")),
		firstList(malformed, "J5-user", "An address has a user.", supplyPoints("https://user@example.cn")),
		firstList(malformed, "J5-fragment", "An address has a fragment.", supplyPoints("https://example.cn/#a")),
		firstList(malformed, "J5-numeric-label", "The last label of a host is numeric.",
			supplyPoints("https://192.0.2.256")),
		firstList(malformed, "J5-port", "A port is 65,536.", supplyPoints("https://example.cn:65536")),
		firstList(malformed, "J5-ipv4-in-ipv6", "An IPv6 address has an IPv4 part.",
			supplyPoints("https://[::ffff:192.0.2.1]")),
		firstNational(accepted, "J5-peer", "A peer has an id and a multiaddress.",
			peer("12D3KooWExample", "/ip4/192.0.2.1/tcp/4001")),
		firstNational(malformed, "J5-peer-id", "A peer id has a hyphen.", peer("12D3-KooW")),
		firstNational(malformed, "J5-peer-in-address", "A multiaddress contains /p2p/.",
			peer("12D3KooWExample", "/ip4/192.0.2.1/tcp/4001/p2p/12D3KooWExample")),
	}
}

// firstBatch defines a vector that edits a batch that revokes the credential, and offers it with
// the first head.
func firstBatch(code trust.RefusalCode, name, description string, f func(*batchDraft)) definition {
	return defineCase(code, name, description, func(w *world) {
		w.offerNational(accepted)
		w.Append(start, signBatch(w.draftBatch(event(statuslog.StatusRevoked, start)), w.StatusKey(), f))
		w.offerHead(code)
		if code == accepted {
			w.wantStatus("revoked", start, "fresh")
		} else {
			w.wantUnavailable()
		}
	})
}

func cborEncoding() []definition {
	editPayload := func(f func(payload []byte) []byte) func(*batchDraft) {
		return func(b *batchDraft) { b.rewrite = f }
	}

	replaceBytes := func(old, replacement string) func(*batchDraft) {
		return editPayload(func(payload []byte) []byte { return mustReplace(payload, old, replacement) })
	}

	return []definition{
		firstBatch(accepted, "J6-deterministic", "A batch with a reason in Chinese is in the deterministic encoding.",
			func(b *batchDraft) { b.event(0)[6] = "吊销" }),
		firstBatch(malformed, "J6-long-integer", "The number of a batch is not in its shortest form.",
			replaceBytes("\x04\x01\x05", "\x04\x18\x01\x05")),
		firstBatch(malformed, "J6-indefinite-length", "The map of a batch has an indefinite length.",
			editPayload(func(payload []byte) []byte { return slices.Concat([]byte{0xbf}, payload[1:], []byte{0xff}) })),
		firstBatch(malformed, "J6-key-order", "Key 6 of a batch comes before key 4.", func(b *batchDraft) {
			delete(b.payload, uint64(6))
			b.rewrite = func(payload []byte) []byte {
				payload[0]++ // the number of keys
				return mustReplace(payload, "\x04\x01\x05", "\x06\xf4\x04\x01\x05")
			}
		}),
		firstBatch(malformed, "J6-tag", "The time of a batch has the tag 1.",
			replaceBytes("\x04\x01\x05", "\x04\x01\x05\xc1")),
		firstBatch(malformed, "J6-trailing-byte", "A byte follows the map of a batch.",
			editPayload(func(payload []byte) []byte { return append(payload, 0) })),
		firstBatch(malformed, "J6-unknown-key", "An event has the key 12.", func(b *batchDraft) { b.event(0)[12] = 1 }),
		firstBatch(malformed, "J6-bad-utf8", "The reason of an event is not UTF-8.", func(b *batchDraft) {
			b.event(0)[6] = "a\xff"
		}),
		firstBatch(malformed, "J6-optional-zero", "The optional expiry of an event is 0.", func(b *batchDraft) {
			b.event(0)[5] = 0
		}),
	}
}

func formatVersions() []definition {
	const unsupported = trust.UnsupportedVersion
	version2 := combine(set("formatVersion", 2), set("later", literal(`[null,-1.5]`)))
	return []definition{
		firstBatch(accepted, "J7-version-1", "Both lists, the head and a batch have version 1.", func(*batchDraft) {}),
		firstNational(unsupported, "J7-later-national-list", "A national list has version 2 and an unknown member.",
			version2),
		firstList(unsupported, "J7-later-trust-list", "A trust list has version 2 and an unknown member.", version2),
		firstHead(unsupported, "J7-later-head",
			"A head has version 2, which follows an unknown member, and lacks its log.",
			version2, drop("log"), drop("formatVersion"), set("formatVersion", 2)),
		firstBatch(unsupported, "J7-later-batch", "A batch has version 2 and an unknown key.", func(b *batchDraft) {
			b.payload[uint64(1)] = 2
			b.payload[9] = "x"
		}),
		refused("J7-later-evidence", "An evidence file has version 2 and an unknown member.", func(w *world) {
			w.offerDefaults()
			w.offerEvidence(unsupported, nil, version2)
			w.wantStanding("fresh")
		}),
		firstNational(malformed, "J7-zero", "A national list has version 0.", set("formatVersion", 0)),
		firstBatch(malformed, "J7-zero-in-batch", "A batch has version 0.", func(b *batchDraft) {
			b.payload[uint64(1)] = 0
		}),
	}
}

func documentExtensions() []definition {
	makeExtensions := func(n int) map[string][]byte {
		e := map[string][]byte{}
		for i := range n {
			e[fmt.Sprint("example.", i)] = []byte{1}
		}

		return e
	}

	withExtension := func(name string, size int) edit {
		return set("extensions", map[string][]byte{name: make([]byte, size)})
	}

	return []definition{
		firstNational(accepted, "J8-eight", "A national list has 8 extensions.", set("extensions", makeExtensions(8))),
		firstList(accepted, "J8-longest-name", "A trust list has an extension whose name has 64 characters.",
			withExtension(strings.Repeat("a.-9", 16), 1)),
		firstHead(accepted, "J8-longest-value", "A head has an extension of 512 bytes.", withExtension("a", 512)),
		firstBatch(accepted, "J8-batch", "A batch with extensions counts.", func(b *batchDraft) {
			b.payload[8] = map[string][]byte{"b": {1}, "aa": {2}}
		}),
		firstNational(malformed, "J8-nine", "A national list has 9 extensions.", set("extensions", makeExtensions(9))),
		firstNational(malformed, "J8-none", "The extensions of a national list are empty.",
			set("extensions", makeExtensions(0))),
		firstNational(malformed, "J8-upper-case", "The name of an extension has an upper-case letter.",
			withExtension("A", 1)),
		firstList(malformed, "J8-name-too-long", "The name of an extension has 65 characters.",
			withExtension(strings.Repeat("a", 65), 1)),
		firstHead(malformed, "J8-value-too-long", "An extension has 513 bytes.", withExtension("a", 513)),
		firstBatch(malformed, "J8-empty-value", "An extension of a batch has no bytes.", func(b *batchDraft) {
			b.payload[8] = map[string][]byte{"a": {}}
		}),
	}
}
