package main

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust/credential/qrcode/qrcodetest"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func resultVectors() []definition { return slices.Concat(resultOrder(), codeLayers(), codeClaims()) }

func resultOrder() []definition {
	return []definition{
		passes("V1-valid", "All steps pass.", wantValid(func(*scenario) {})),
		passes("V1-notes-by-step", "The note of step 5 precedes that of step 9.", wantNote("note", func(s *scenario) {
			s.code.authority = "310000-01"
			s.query.AcceptStale = true
			s.publish()
			s.clock += hour
		})),
		refused(
			"V1-failed-first",
			"A failed step 8 precedes an unknown step 5, and decides although the data has expired.",
			wantInvalid("credential-revoked", func(s *scenario) {
				s.anchor().Formats = []string{"OFD"}
				s.log(event(statusRevoked, start))
				s.publish()
				s.clock += 2 * day
			}),
		),
		refused(
			"V1-failed-by-step",
			"Of two failed steps, the reason of step 7 precedes that of step 8.",
			wantInvalid("expired", func(s *scenario) {
				s.code.expiresAt = start - 1
				s.log(event(statusRevoked, start))
			}),
		),
		refused(
			"V1-unknown-before-note",
			"An unknown step 9 precedes a note of step 5.",
			wantUnknown("stale-data", func(s *scenario) {
				s.code.authority = "310000-01"
				s.publish()
				s.clock += hour
			}),
		),
		refused(
			"V1-no-national-list",
			"The reader has no national list.",
			wantUnknown("verifier-not-ready", func(s *scenario) {
				s.isPublished = true
				s.vector.Pin = sm3.Sum([]byte("a list that has not arrived"))
			}),
		),
		refused(
			"V1-version-2-in-force",
			"The national list has put version 2 in force.",
			wantUnknown("verifier-not-ready", func(s *scenario) {
				s.publish()
				s.offerNational(accepted, set("policy.formatVersion", 2))
			}),
		),
	}
}

// codeLayers covers the encoding layers that wrap the claims, as described in
// docs/formats/qrcode.md.
func codeLayers() []definition {
	notRead := func(reason string, encode func(cose []byte) []byte) func(*world) {
		return wantVerdict("not-read", reason, func(s *scenario) { s.query.Credential = encode(s.code.sign()) })
	}

	corruptStream := func(edit func(stream []byte) []byte) func(*world) {
		return notRead("scan-incomplete", func(cose []byte) []byte { return codeText(edit(storedBlock(cose))) })
	}

	return []definition{
		passes("V1-ht1-deflated", "The zlib stream is compressed.", wantValid(func(s *scenario) {
			s.addField("备注", strings.Repeat("a", 200))
			s.query.Credential = []byte(qrcodetest.Pack(s.code.sign()))
		})),
		refused("V1-ht1-long-text", "The text has 8,193 bytes.", notRead("too-large", func([]byte) []byte {
			return []byte("HT1:" + strings.Repeat("0", 8189))
		})),
		refused("V1-ht1-inflates", "The data has 16,385 bytes after decompression.",
			notRead("too-large", func([]byte) []byte { return []byte(qrcodetest.Pack(make([]byte, 16385))) })),
		refused("V1-ht1-no-prefix", "The text has no prefix.", notRead("not-a-credential", func([]byte) []byte {
			return []byte("A LICENCE")
		})),
		refused("V1-ht1-other-prefix", "The prefix is HT2.",
			notRead("not-a-credential", func(cose []byte) []byte {
				return bytes.Replace(codeText(storedBlock(cose)), []byte("HT1"), []byte("HT2"), 1)
			})),
		refused("V1-ht1-base45-group", "A group of base45 is above 65,535.",
			notRead("scan-incomplete", func(cose []byte) []byte {
				return slices.Replace(codeText(storedBlock(cose)), 40, 43, []byte("GGW")...)
			})),
		refused("V1-ht1-checksum", "The Adler-32 is wrong.", corruptStream(func(b []byte) []byte {
			b[len(b)-1] ^= 1
			return b
		})),
		refused("V1-ht1-after-stream", "A byte follows the zlib stream.", corruptStream(func(b []byte) []byte {
			return append(b, 0)
		})),
		refused(
			"V1-ht1-padding-bits",
			"A padding bit of the stored block is set.",
			corruptStream(func(b []byte) []byte {
				b[2] |= 0x80
				return b
			}),
		),
		refused("V1-ht1-no-tag", "The COSE_Sign1 lacks its tag.", notRead("unreadable", func(cose []byte) []byte {
			return codeText(storedBlock(cose[1:]))
		})),
		refused("V1-ht1-long-head", "The array's length is not in its shortest form.",
			notRead("unreadable", func(cose []byte) []byte {
				return codeText(storedBlock(slices.Replace(cose, 1, 2, 0x98, 4)))
			})),
	}
}

func codeClaims() []definition {
	unreadable := func(steps func(*scenario)) func(*world) { return wantVerdict("not-read", "unreadable", steps) }
	withFields := func(n int) func(*scenario) {
		return func(s *scenario) {
			s.addField(strings.Repeat("n", 64), strings.Repeat("v", 256))
			for i := range n - 1 {
				s.addField(strconv.Itoa(i), "v")
			}
		}
	}

	return []definition{
		passes("V1-ht1-largest-face", "The face has 16 claims, one with a name of 64 and a value of 256 bytes.",
			wantValid(withFields(16))),
		refused("V1-ht1-17-claims", "The face has 17 claims.", unreadable(withFields(17))),
		refused("V1-ht1-unprotected", "The unprotected header is not empty.", unreadable(func(s *scenario) {
			s.code.unprotected = cborFields{4: []byte{1}}
		})),
		refused("V1-ht1-other-algorithm", "The algorithm is ES256.", unreadable(func(s *scenario) {
			s.code.protected = cborFields{1: -7}
		})),
		refused("V1-ht1-array-of-one", "The x5chain is an array of one certificate.",
			unreadable(func(s *scenario) { s.code.protected = cborFields{33: [][]byte{s.authority.Certificate.Raw}} })),
		refused("V1-ht1-unknown-claim", "The payload has the key 2.", unreadable(func(s *scenario) {
			s.code.payload = cborFields{2: "张三"}
		})),
		refused("V1-ht1-version-2", "The claims have the version 2.", unreadable(func(s *scenario) {
			s.code.version = 2
		})),
		refused("V1-ht1-zero-handle", "The handle is all zero.", unreadable(func(s *scenario) {
			s.code.handle = trusttest.Handle{}
		})),
		refused("V1-ht1-exp-at-iat", "The exp is not after the iat.", unreadable(func(s *scenario) {
			s.code.expiresAt = timeOfIssue
		})),
		refused("V1-ht1-long-presentation", "A presentation lasts a second more than 24 hours.",
			unreadable(func(s *scenario) {
				s.code.kind = 1
				s.code.issuedAt = start - day
				s.code.expiresAt = start + 1
			})),
		refused("V1-ht1-direction-mark", "A face claim has U+202E.", unreadable(func(s *scenario) {
			s.addField("姓名", "张\u202e三")
		})),
		refused("V1-ht1-two-identifiers", "Two face claims state different identifiers.", unreadable(func(s *scenario) {
			s.addIdentifier(defaultIdentifier)
			s.addField("ZZBS", identifierOf(trusttest.AuthorityCode(shanghai, 2)))
		})),
	}
}
