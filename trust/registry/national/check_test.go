package national_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// entryOf returns a province's entry in l, for a test to change.
func entryOf(l *national.List, code trust.Province) *national.Province {
	for i := range l.Provinces {
		if l.Provinces[i].Code == code {
			return &l.Provinces[i]
		}
	}

	panic("no entry " + code)
}

func withdraw(e *national.Province, since trust.Time) {
	e.History = append(e.History, national.Period{Status: e.Status, Since: e.Since, Reason: e.Reason})
	e.Status = national.Withdrawn
	e.Since = since
	e.Reason = "merged"
	e.LastHead = &national.HeadRef{Epoch: e.Epoch, Sequence: 7, Digest: trust.Digest{1}}
}

// withAPI returns a change that gives a province an HTTP API.
func withAPI(cas [][]byte, urls ...string) func(*national.List) {
	return func(l *national.List) { entryOf(l, "310000").API = &national.API{URLs: urls, CAs: cas} }
}

// withRetiredKeys returns a change that gives a province these retired head keys, by their numbers.
func withRetiredKeys(numbers ...int) func(*national.List) {
	return func(l *national.List) {
		e := entryOf(l, "310000")
		e.RetiredHeadKeys = []national.RetiredKey{}
		for _, n := range numbers {
			e.RetiredHeadKeys = append(e.RetiredHeadKeys, national.RetiredKey{Key: testKey(n).Public(), Until: start})
		}
	}
}

func TestListsThatArePermitted(t *testing.T) {
	for _, test := range []struct {
		name   string
		change func(*national.List)
	}{
		{"as it is", func(*national.List) {}},
		{"no province yet", func(l *national.List) { l.Provinces = nil }},
		{"suspended", func(l *national.List) {
			e := entryOf(l, "310000")
			e.History = []national.Period{{Status: national.Admitted, Since: e.Since}}
			e.Status = national.Suspended
			e.Since = start
			e.Reason = "audit under way"
		}},
		{"withdrawn", func(l *national.List) { withdraw(entryOf(l, "330000"), start) }},
		{"a later epoch", func(l *national.List) {
			e := entryOf(l, "310000")
			e.Epoch = 2
			e.LogState = &national.LogState{Size: 9, Root: trust.Digest{9}}
		}},
		{"a later epoch of an empty log", func(l *national.List) {
			e := entryOf(l, "310000")
			e.Epoch = 2
			e.LogState = &national.LogState{Root: sm3.Sum()}
		}},
		{"an API", withAPI([][]byte{make([]byte, 4096)}, "https://10.31.0.1:8100", "http://[::1]:8100")},
		{"a CA certificate", func(l *national.List) { entryOf(l, "310000").CACertificate = make([]byte, 4096) }},
		{"retired head keys", withRetiredKeys(40, 41)},
		{"own clocks", func(l *national.List) {
			entryOf(l, "310000").Clocks = &national.Clocks{HeadInterval: 1, MaxHeadAge: 2}
		}},
		// The result must not depend on the toolchain's Unicode version.
		{"a name with Han characters that Unicode added lately, and one not yet there", func(l *national.List) {
			entryOf(l, "310000").NameZH = "\U000323b0\U00033479\U0003fffd县"
		}},
		// An old node must be able to learn that a newer version is in force.
		{"a format version that no program knows yet", func(l *national.List) {
			l.Policy.FormatVersion = national.NewestFormatVersion + 1
		}},
		{"the longest name", func(l *national.List) { l.Operator = strings.Repeat("国", national.MaxTextRunes) }},
	} {
		l := newFirstList()
		test.change(l)
		if _, err := l.Payload(); err != nil {
			t.Errorf("%s: Payload() = %v, want no error", test.name, err)
		}
	}
}

// Each case breaks a valid list. Keys 0 to 2 are the coordinator's, 10 and 11 are the list keys of
// 310000, 12 is its head key, and 40 is unused.
func TestListsThatAreRefused(t *testing.T) {
	const (
		malformed     = trust.Malformed
		contradiction = trust.Contradiction
	)
	for _, test := range []struct {
		name       string
		want       trust.RefusalCode
		wantDetail string // expected in the refusal
		change     func(*national.List)
	}{
		{"unknown version", trust.UnsupportedVersion, "format version is 2", func(l *national.List) { l.Version = 2 }},
		{"sequence 0", malformed, "sequence", func(l *national.List) { l.Sequence = 0 }},
		{"sequence above 2^53-1", malformed, "sequence", func(l *national.List) {
			l.Sequence = 1 << 53
			l.Previous = trust.Digest{1}
		}},
		{"first list with a previous", contradiction, "previous", func(l *national.List) {
			l.Previous = trust.Digest{1}
		}},
		{"later list without one", contradiction, "previous", func(l *national.List) { l.Sequence = 2 }},
		{"no issue time", malformed, "issued", func(l *national.List) { l.Issued = 0 }},
		{"ends as it is issued", contradiction, "nextUpdate", func(l *national.List) { l.NextUpdate = l.Issued }},
		{"no operator", malformed, "operator", func(l *national.List) { l.Operator = "" }},
		{"name too long", malformed, "operator", func(l *national.List) {
			l.Operator = strings.Repeat("国", national.MaxTextRunes+1)
		}},
		{
			"line break in a name",
			malformed,
			"nameEn",
			func(l *national.List) { entryOf(l, "310000").NameEN = "Shang\nhai" },
		},
		{"direction mark in a name", malformed, "nameZh", func(l *national.List) {
			entryOf(l, "310000").NameZH = "上\u202e海"
		}},
		{
			"space at the end of a name",
			malformed,
			"nameZh",
			func(l *national.List) { entryOf(l, "310000").NameZH = "上海 " },
		},
		{"reason too long", malformed, "reason", func(l *national.List) {
			entryOf(l, "310000").Reason = strings.Repeat("x", national.MaxReasonRunes+1)
		}},

		{"no keys", malformed, "keys", func(l *national.List) { l.Keys = nil }},
		{"too many keys", malformed, "keys", func(l *national.List) {
			for len(l.Keys) <= national.MaxKeys {
				l.Keys = append(l.Keys, l.Keys[0])
			}
		}},
		{"threshold 0", contradiction, "keys", func(l *national.List) { l.Threshold = 0 }},
		{"threshold that cannot be met", contradiction, "keys", func(l *national.List) { l.Threshold = 4 }},
		{"negative threshold", malformed, "threshold", func(l *national.List) { l.Threshold = -1 }},
		{"a key that is not set", malformed, "keys[1].key", func(l *national.List) { l.Keys[1].Key = nil }},
		{"one key twice", contradiction, "keys[2]", func(l *national.List) { l.Keys[2] = l.Keys[0] }},
		{"one key in two roles", contradiction, "headKeys[0]", func(l *national.List) {
			entryOf(l, "310000").HeadKeys = []national.Key{newProvedKey(10, national.RoleHead, "310000")}
		}},
		{"one key in two provinces", contradiction, "330000.headKeys[0]", func(l *national.List) {
			entryOf(l, "330000").HeadKeys = []national.Key{newProvedKey(12, national.RoleHead, "330000")}
		}},
		{"coordinator key in a province", contradiction, "310000.listKeys[0]", func(l *national.List) {
			entryOf(l, "310000").ListKeys[0] = newProvedKey(0, national.RoleList, "310000")
		}},
		{"an empty array of retired keys", malformed, "retiredHeadKeys", withRetiredKeys()},
		{
			"too many retired keys",
			malformed,
			"retiredHeadKeys",
			withRetiredKeys(slices.Repeat([]int{40}, national.MaxRetiredKeys+1)...),
		},
		{"a key retired twice", contradiction, "retiredHeadKeys[1]", withRetiredKeys(40, 40)},
		{"a retired key that is a head key", contradiction, "retiredHeadKeys[0]", withRetiredKeys(12)},
		{"a retired key that is the coordinator's", contradiction, "retiredHeadKeys[0]", withRetiredKeys(0)},
		{"key without its holder's proof", trust.BadSignature, "keys[0]", func(l *national.List) {
			l.Keys[0].Proof = l.Keys[1].Proof
		}},
		{"empty proof", trust.BadSignature, "keys[0]", func(l *national.List) { l.Keys[0].Proof = nil }},
		{"key proved for another province", trust.BadSignature, "headKeys[0]", func(l *national.List) {
			entryOf(l, "310000").HeadKeys = []national.Key{newProvedKey(40, national.RoleHead, "330000")}
		}},
		{"key proved for another role", trust.BadSignature, "headKeys[0]", func(l *national.List) {
			entryOf(l, "310000").HeadKeys = []national.Key{newProvedKey(40, national.RoleList, "310000")}
		}},
		{"list threshold that cannot be met", contradiction, "listKeys", func(l *national.List) {
			entryOf(l, "310000").ListThreshold = 3
		}},
		{"no list key", malformed, "listKeys", func(l *national.List) { entryOf(l, "310000").ListKeys = nil }},
		{"no head key", malformed, "headKeys", func(l *national.List) { entryOf(l, "310000").HeadKeys = nil }},

		{"root is not a certificate", malformed, "roots[0]", func(l *national.List) { l.Roots[0] = []byte{0x30, 0} }},
		{"root twice", malformed, "roots[1]", func(l *national.List) { l.Roots = append(l.Roots, l.Roots[0]) }},
		{"too many roots", malformed, "roots", func(l *national.List) {
			l.Roots = make([][]byte, l.Limits().Roots+1)
		}},
		{"provinces without roots", contradiction, "roots", func(l *national.List) { l.Roots = nil }},

		{"unordered provinces", malformed, "province 310000", func(l *national.List) {
			l.Provinces[0], l.Provinces[1] = l.Provinces[1], l.Provinces[0]
		}},
		{"a province twice", malformed, "province 310000", func(l *national.List) {
			l.Provinces[1] = newProvince("310000", 50)
		}},
		{"too many provinces", malformed, "provinces", func(l *national.List) {
			l.Provinces = nil
			for i := range national.MaxProvinces + 1 {
				e := newProvince("310000", 10)
				e.Code = trust.Province(strconv.Itoa(100000 + i))
				l.Provinces = append(l.Provinces, e)
			}
		}},
		{"a code of no known form", malformed, "code", func(l *national.List) { entryOf(l, "330000").Code = "330100" }},

		{"unknown status", malformed, "status", func(l *national.List) { entryOf(l, "310000").Status = "Admitted" }},
		{"no since", malformed, "since", func(l *national.List) { entryOf(l, "310000").Since = 0 }},
		{"history that does not end before", contradiction, "must start after", func(l *national.List) {
			e := entryOf(l, "310000")
			e.History = []national.Period{{Status: national.Suspended, Since: e.Since}}
		}},
		{"history newest first", contradiction, "must start after", func(l *national.List) {
			e := entryOf(l, "310000")
			e.History = []national.Period{
				{Status: national.Suspended, Since: e.Since - 1},
				{Status: national.Admitted, Since: e.Since - 2},
			}
		}},
		{"unknown status in the history", malformed, "status", func(l *national.List) {
			e := entryOf(l, "310000")
			e.History = []national.Period{{Status: "", Since: e.Since - 1}}
		}},
		{"admitted after a withdrawal", contradiction, "history", func(l *national.List) {
			e := entryOf(l, "310000")
			e.History = []national.Period{{Status: national.Withdrawn, Since: e.Since - 1}}
		}},
		{"withdrawn without lastHead", contradiction, "lastHead", func(l *national.List) {
			withdraw(entryOf(l, "330000"), start)
			entryOf(l, "330000").LastHead = nil
		}},
		{"lastHead while admitted", contradiction, "lastHead", func(l *national.List) {
			entryOf(l, "330000").LastHead = &national.HeadRef{Epoch: 1, Sequence: 1, Digest: trust.Digest{1}}
		}},
		{"lastHead of another epoch", contradiction, "lastHead", func(l *national.List) {
			withdraw(entryOf(l, "330000"), start)
			entryOf(l, "330000").LastHead.Epoch = 2
		}},
		{"lastHead that names no head", malformed, "lastHead", func(l *national.List) {
			withdraw(entryOf(l, "330000"), start)
			entryOf(l, "330000").LastHead.Digest = trust.Digest{}
		}},
		{"withdrawn in the future", contradiction, "the withdrawal (", func(l *national.List) {
			withdraw(entryOf(l, "330000"), start+1)
		}},

		{"epoch 0", malformed, "epoch", func(l *national.List) { entryOf(l, "310000").Epoch = 0 }},
		{"later epoch without logState", contradiction, "logState", func(l *national.List) {
			entryOf(l, "310000").Epoch = 2
		}},
		{"root of an empty log that is not the SM3 of nothing", contradiction, "logState", func(l *national.List) {
			entryOf(l, "310000").LogState = &national.LogState{Root: trust.Digest{1}}
		}},
		{"root of nothing for a log of some", contradiction, "logState", func(l *national.List) {
			entryOf(l, "310000").LogState = &national.LogState{Size: 1, Root: sm3.Sum()}
		}},
		{"no root", malformed, "logState", func(l *national.List) {
			entryOf(l, "310000").LogState = &national.LogState{Size: 1}
		}},

		{"peer in two provinces", contradiction, "peers", func(l *national.List) {
			entryOf(l, "330000").Peers = entryOf(l, "310000").Peers
		}},
		{"peer twice", malformed, "peers[1]", func(l *national.List) {
			e := entryOf(l, "310000")
			e.Peers = append(e.Peers, e.Peers[0])
		}},
		{"peer id with other characters", malformed, "peers[0].id", func(l *national.List) {
			entryOf(l, "310000").Peers[0].ID = "12D3/KooW"
		}},
		{"too many peers", malformed, "peers", func(l *national.List) {
			e := entryOf(l, "310000")
			e.Peers = nil
			for i := range national.MaxPeers + 1 {
				e.Peers = append(e.Peers, national.Peer{ID: fmt.Sprintf("peer%d", i)})
			}
		}},
		{"address too long", malformed, "addrs[0]", func(l *national.List) {
			entryOf(l, "310000").Peers[0].Addrs = []string{"/dns4/" + strings.Repeat("a", national.MaxAddressBytes)}
		}},
		{"address that is none", malformed, "addrs[0]", func(l *national.List) {
			entryOf(l, "310000").Peers[0].Addrs = []string{"node.example:4001"}
		}},
		{"address with a peer id", malformed, "addrs[0]", func(l *national.List) {
			entryOf(l, "310000").Peers[0].Addrs = []string{"/ip4/10.0.0.1/tcp/4001/p2p/12D3KooWX"}
		}},

		{"unknown algorithm", malformed, "algorithms", func(l *national.List) {
			entryOf(l, "820000").Algorithms = []string{"RS1"}
		}},
		{"no algorithm", malformed, "algorithms", func(l *national.List) { entryOf(l, "820000").Algorithms = nil }},
		{"an algorithm twice", malformed, "algorithms", func(l *national.List) {
			entryOf(l, "820000").Algorithms = []string{"SM2", "SM2"}
		}},
		{"star inside a pattern", malformed, "types", func(l *national.List) {
			entryOf(l, "310000").Types = []string{"11*01"}
		}},
		{"two stars", malformed, "types", func(l *national.List) { entryOf(l, "310000").Types = []string{"11**"} }},
		{"empty pattern", malformed, "types", func(l *national.List) { entryOf(l, "310000").Types = []string{""} }},
		{
			"pattern twice",
			malformed,
			"types",
			func(l *national.List) { entryOf(l, "310000").Types = []string{"11*", "11*"} },
		},

		{"authorities of several regions", malformed, "authorities", func(l *national.List) {
			entryOf(l, "310000").Authorities = []string{"11*"}
		}},
		{"authority without a place", malformed, "authorities", func(l *national.List) {
			entryOf(l, "310000").Authorities = []string{"11990000MB0000000A"}
		}},
		{"authority in lower case", malformed, "authorities", func(l *national.List) {
			entryOf(l, "310000").Authorities = []string{"11330000mb0000000a"}
		}},
		{"authority twice", malformed, "authorities", func(l *national.List) {
			entryOf(l, "310000").Authorities = []string{"330000", "330000"}
		}},
		{"authorities, none", malformed, "authorities", func(l *national.List) {
			entryOf(l, "310000").Authorities = []string{}
		}},

		{"API without an address", malformed, "310000.api.urls", withAPI(nil)},
		{
			"API with too many addresses",
			malformed,
			"api.urls",
			withAPI(nil, slices.Repeat([]string{"https://a"}, national.MaxPeers+1)...),
		},
		{"API of another scheme", malformed, "api.urls", withAPI(nil, "file://a")},
		{"API without a host", malformed, "api.urls", withAPI(nil, "https://")},
		{"API with a path", malformed, "api.urls", withAPI(nil, "https://a/v1")},
		{"API with a user", malformed, "api.urls", withAPI(nil, "https://a@b")},
		{"API with two hosts in one address", malformed, "api.urls", withAPI(nil, "https://a,b")},
		{"API outside ASCII", malformed, "api.urls", withAPI(nil, "https://上海")},
		{
			"API with a long address",
			malformed,
			"api.urls",
			withAPI(nil, "https://"+strings.Repeat("a", national.MaxAddressBytes)),
		},
		{"API with CAs, none", malformed, "api.cas", withAPI([][]byte{}, "https://a")},
		{"API with an empty CA", malformed, "api.cas", withAPI([][]byte{{}}, "https://a")},
		{"API with a large CA", malformed, "api.cas", withAPI([][]byte{make([]byte, 4097)}, "https://a")},
		{"API with too many CAs", malformed, "api.cas", withAPI(slices.Repeat([][]byte{{1}}, 17), "https://a")},
		{"empty CA certificate", malformed, "caCertificate", func(l *national.List) {
			entryOf(l, "310000").CACertificate = []byte{}
		}},
		{"large CA certificate", malformed, "caCertificate", func(l *national.List) {
			entryOf(l, "310000").CACertificate = make([]byte, 4097)
		}},
		{"CA certificate beside a CA key", contradiction, "caKey and caCertificate", func(l *national.List) {
			e := entryOf(l, "310000")
			e.CACertificate = []byte{1}
			e.CAKey = newProvedKey(99, national.RoleHead, "310000").Key
		}},

		{"policy without a format version", malformed, "policy.formatVersion", func(l *national.List) {
			l.Policy.FormatVersion = 0
		}},
		{"policy of a format version beyond reason", malformed, "policy.formatVersion", func(l *national.List) {
			l.Policy.FormatVersion = 1001
		}},
		{"no skew", malformed, "policy.skew", func(l *national.List) { l.Policy.Skew = 0 }},
		{"no head interval", malformed, "headInterval", func(l *national.List) { l.Policy.Clocks.HeadInterval = 0 }},
		{"heads that are stale before the next", contradiction, "maxHeadAge", func(l *national.List) {
			l.Policy.Clocks.MaxHeadAge = 30
		}},
		{"grace of years", malformed, "grace", func(l *national.List) { l.Policy.Clocks.Grace = 1 << 40 }},
		{"clocks of a province", contradiction, "310000.clocks", func(l *national.List) {
			entryOf(l, "310000").Clocks = &national.Clocks{HeadInterval: 2, MaxHeadAge: 2}
		}},
	} {
		l := newFirstList()
		test.change(l)
		_, err := l.Payload()
		if got := refusalCode(err); got != test.want || !strings.Contains(fmt.Sprint(err), test.wantDetail) {
			t.Errorf("%s: Payload() = %v, want %s about %q", test.name, err, test.want, test.wantDetail)
		}
	}
}
