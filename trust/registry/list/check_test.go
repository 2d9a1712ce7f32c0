package list_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func TestListsThatArePermitted(t *testing.T) {
	for _, test := range []struct {
		name   string
		change func(*list.List)
	}{
		{"as it is", func(*list.List) {}},
		{"empty", func(l *list.List) {
			l.Anchors = nil
			l.OperatorStatusKeys = nil
			l.SupplyPoints = nil
			l.Peers = nil
		}},
		{"subject keys", func(l *list.List) {
			l.SubjectKeyDigest = trust.Digest{3}
			l.EarlierSubjectKeys = []trust.Digest{{1}, {2}}
		}},
		{"number skipped", func(l *list.List) {
			l.Number = 9
			l.Previous = trust.Digest{1}
		}},
		{"certificate that cannot be read", func(l *list.List) { l.Anchors[0].Certificate = []byte{1, 2} }},
		{"no certificate", func(l *list.List) { l.Anchors[0].Certificate = nil }},
		{"withdrawn and compromised", func(l *list.List) {
			a := &l.Anchors[2]
			a.History = []list.Period{{Status: list.Granted, Since: a.Since}}
			a.Status = list.Withdrawn
			a.Since = start
			a.Reason = "key lost"
			a.CompromisedSince = start - day
			a.LastTrustedIndex = new(uint64(0))
		}},
		{"not covered", func(l *list.List) { l.Anchors[0].StatusCoverage = list.Coverage{Kind: list.CoverageNone} }},
		{"grants nothing", func(l *list.List) {
			l.Anchors[0].CredentialTypes = nil
			l.Anchors[0].Formats = nil
		}},
		{"begins later", func(l *list.List) { l.Anchors[0].Since = start + 90*day }},
	} {
		l := newFirstList()
		test.change(l)
		if _, err := l.Payload(); err != nil {
			t.Errorf("%s: Payload() = %v, want no error", test.name, err)
		}
	}
}

// Each case breaks a valid list with the anchors ca, ca.sub and leaf. Key 20 is the operator's
// status key, and leaf has key 21 before position 100 and key 22 from then on.
func TestListsThatAreRefused(t *testing.T) {
	const (
		malformed     = trust.Malformed
		contradiction = trust.Contradiction
	)
	for _, test := range []struct {
		name       string
		want       trust.RefusalCode
		wantDetail string // expected in the refusal
		change     func(*list.List)
	}{
		{"unknown version", trust.UnsupportedVersion, "format version is 2", func(l *list.List) { l.Version = 2 }},
		{"no province", malformed, "province", func(l *list.List) { l.Province = "" }},
		{"epoch 0", malformed, "epoch", func(l *list.List) { l.Epoch = 0 }},
		{"version 0", malformed, "version", func(l *list.List) { l.Number = 0 }},
		{"version above 2^53-1", malformed, "version", func(l *list.List) {
			l.Number = 1 << 53
			l.Previous = trust.Digest{1}
		}},
		{"first list with a previous", contradiction, "previous", func(l *list.List) { l.Previous = trust.Digest{1} }},
		{"later list without one", contradiction, "previous", func(l *list.List) { l.Number = 2 }},
		{"no issue time", malformed, "issued", func(l *list.List) { l.Issued = 0 }},
		{"ends as it is issued", contradiction, "nextUpdate", func(l *list.List) { l.NextUpdate = l.Issued }},
		{"earlier subject keys alone", contradiction, "earlierSubjectKeys", func(l *list.List) {
			l.EarlierSubjectKeys = []trust.Digest{{1}}
		}},
		{"subject key twice", malformed, "earlierSubjectKeys", func(l *list.List) {
			l.SubjectKeyDigest = trust.Digest{1}
			l.EarlierSubjectKeys = []trust.Digest{{1}}
		}},
		{"earlier subject key twice", malformed, "earlierSubjectKeys", func(l *list.List) {
			l.SubjectKeyDigest = trust.Digest{1}
			l.EarlierSubjectKeys = []trust.Digest{{2}, {2}}
		}},
		{"earlier subject key that is none", malformed, "earlierSubjectKeys", func(l *list.List) {
			l.SubjectKeyDigest = trust.Digest{1}
			l.EarlierSubjectKeys = []trust.Digest{{}}
		}},
		{"too many earlier subject keys", malformed, "earlierSubjectKeys", func(l *list.List) {
			l.SubjectKeyDigest = trust.Digest{0xff}
			for i := range list.MaxEarlierSubjectKeys + 1 {
				l.EarlierSubjectKeys = append(l.EarlierSubjectKeys, trust.Digest{byte(i + 1)})
			}
		}},
		{"plain http", malformed, "supplyPoints[0]", func(l *list.List) { l.SupplyPoints[0] = "http://trust.example" }},
		{"address with a password", malformed, "supplyPoints[0]", func(l *list.List) {
			l.SupplyPoints[0] = "https://a:b@trust.example"
		}},
		// net/url accepts this address under some toolchain settings, which would make nodes disagree.
		{"IPv6 address without brackets", malformed, "supplyPoints[0]", func(l *list.List) {
			l.SupplyPoints[0] = "https://2001:db8::1/"
		}},
		{"address twice", malformed, "supplyPoints[1]", func(l *list.List) {
			l.SupplyPoints = append(l.SupplyPoints, l.SupplyPoints[0])
		}},
		{"address too long", malformed, "supplyPoints[0]", func(l *list.List) {
			l.SupplyPoints[0] = "https://" + strings.Repeat("a", list.MaxURLBytes)
		}},
		{"peer twice", malformed, "peers[1]", func(l *list.List) { l.Peers = append(l.Peers, l.Peers[0]) }},

		{"unordered anchors", malformed, "anchor ca", func(l *list.List) {
			l.Anchors[0], l.Anchors[1] = l.Anchors[1], l.Anchors[0]
		}},
		{"id twice", malformed, "anchor ca", func(l *list.List) { l.Anchors[1].ID = "ca" }},
		{"capital in an id", malformed, "id", func(l *list.List) { l.Anchors[0].ID = "CA" }},
		{"no id", malformed, "id", func(l *list.List) { l.Anchors[0].ID = "" }},
		{"id too long", malformed, "id", func(l *list.List) {
			l.Anchors[0].ID = strings.Repeat("a", list.MaxIDBytes+1)
		}},
		{"no name", malformed, "name", func(l *list.List) { l.Anchors[0].Name = "" }},
		{"line break in a name", malformed, "name", func(l *list.List) { l.Anchors[0].Name = "a\nb" }},
		{"no authority", malformed, "authority", func(l *list.List) { l.Anchors[0].Authority = "" }},
		{"no role", malformed, "roles", func(l *list.List) { l.Anchors[0].Roles = nil }},
		{"unknown role", malformed, "roles", func(l *list.List) { l.Anchors[0].Roles = []list.Role{"Issuer"} }},
		{"role twice", malformed, "roles", func(l *list.List) {
			l.Anchors[0].Roles = []list.Role{list.RoleIssuer, list.RoleIssuer}
		}},
		{"copy maker with another role", malformed, "roles", func(l *list.List) {
			l.Anchors[0].Roles = []list.Role{list.RoleSealMaker, list.RoleCopyMaker}
		}},
		{"copy maker with a say in statuses", trust.Contradiction, "copyMaker", func(l *list.List) {
			l.Anchors[0].Roles = []list.Role{list.RoleCopyMaker}
		}},
		{"subject with other characters", malformed, "subjects", func(l *list.List) {
			l.Anchors[0].Subjects = []string{"a b"}
		}},
		{"subject twice", malformed, "subjects", func(l *list.List) { l.Anchors[0].Subjects = []string{"A", "A"} }},
		{"pattern of types", malformed, "credentialTypes", func(l *list.List) {
			l.Anchors[0].CredentialTypes = []string{"111*"}
		}},
		{"type twice", malformed, "credentialTypes", func(l *list.List) {
			l.Anchors[0].CredentialTypes = []string{"a", "a"}
		}},
		{"empty format", malformed, "formats", func(l *list.List) { l.Anchors[0].Formats = []string{""} }},

		{"unknown status", malformed, "status", func(l *list.List) { l.Anchors[0].Status = "valid" }},
		{"no since", malformed, "since", func(l *list.List) { l.Anchors[0].Since = 0 }},
		{"history that does not end before", contradiction, "must start after", func(l *list.List) {
			l.Anchors[0].History = []list.Period{{Status: list.Suspended, Since: l.Anchors[0].Since}}
		}},
		{"history newest first", contradiction, "must start after", func(l *list.List) {
			s := l.Anchors[0].Since
			l.Anchors[0].History = []list.Period{
				{Status: list.Suspended, Since: s - 1},
				{Status: list.Granted, Since: s - 2},
			}
		}},
		{"compromised without an index", contradiction, "lastTrustedIndex", func(l *list.List) {
			l.Anchors[0].CompromisedSince = start
		}},
		{"index without a compromise", contradiction, "compromisedSince", func(l *list.List) {
			l.Anchors[0].LastTrustedIndex = new(uint64(1))
		}},
		{"unknown signer", malformed, "statusSigner", func(l *list.List) { l.Anchors[0].StatusSigner = "" }},
		{"unknown coverage", malformed, "statusCoverage", func(l *list.List) { l.Anchors[0].StatusCoverage.Kind = "" }},
		{"CRL over ftp", malformed, "crls[0]", func(l *list.List) {
			l.Anchors[0].CRLs = []string{"ftp://a.example/1"}
		}},
		{"CRL twice", malformed, "crls[1]", func(l *list.List) {
			l.Anchors[0].CRLs = []string{"ldap://a.example", "ldap://a.example"}
		}},
		{"many CRLs", malformed, "crls", func(l *list.List) {
			for i := range list.MaxCRLs + 1 {
				l.Anchors[0].CRLs = append(l.Anchors[0].CRLs, fmt.Sprintf("http://a.example/%d", i))
			}
		}},
		{"coverage without a begin", contradiction, "statusCoverage", func(l *list.List) {
			l.Anchors[0].StatusCoverage.Since = 0
		}},
		{"no coverage with a begin", contradiction, "statusCoverage", func(l *list.List) {
			l.Anchors[0].StatusCoverage.Kind = list.CoverageNone
		}},

		{"empty span", contradiction, "statusKeys[0]", func(l *list.List) { l.Anchors[2].StatusKeys[0].From = 100 }},
		{"status key not set", malformed, "key", func(l *list.List) { l.Anchors[2].StatusKeys[0].Key = nil }},
		{"status key twice in an anchor", contradiction, "statusKeys[1]", func(l *list.List) {
			l.Anchors[2].StatusKeys[1].Key = testKey(21).Public()
		}},
		{"status key in two anchors", contradiction, "statusKeys[1]", func(l *list.List) {
			l.Anchors[0].StatusKeys = []list.StatusKey{{Key: testKey(22).Public()}}
		}},
		{"status key that is the operator's too", contradiction, "statusKeys[0]", func(l *list.List) {
			l.Anchors[0].StatusKeys = []list.StatusKey{{Key: testKey(20).Public()}}
		}},
		{"too many status keys", malformed, "statusKeys", func(l *list.List) {
			l.Anchors[0].StatusKeys = make([]list.StatusKey, list.MaxStatusKeys+1)
			for i := range l.Anchors[0].StatusKeys {
				l.Anchors[0].StatusKeys[i].Key = testKey(23).Public()
			}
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

func signEnvelope(payloadType, payload string) []byte {
	e := dsse.New(payloadType, []byte(payload))
	for _, n := range []int{0, 1} {
		if err := e.Sign(testKey(n)); err != nil {
			panic(err)
		}
	}

	return must(e.Marshal())
}

func TestReadIsStrict(t *testing.T) {
	payload := string(must(newFirstList().Payload()))
	replace := func(old, new string) []byte {
		if strings.Count(payload, old) == 0 {
			t.Fatalf("the payload is missing %q, want it there to be replaced", old)
		}

		return signEnvelope(list.PayloadType, strings.Replace(payload, old, new, 1))
	}

	for _, test := range []struct {
		name string
		raw  []byte
		want trust.RefusalCode
	}{
		{"as it is", signEnvelope(list.PayloadType, payload), ""},
		{"nothing", nil, trust.Malformed},
		{"too large", make([]byte, list.MaxBytes+1), trust.TooLarge},
		{"another payload type", signEnvelope(national.PayloadType, payload), trust.Malformed},
		{"text after the payload", signEnvelope(list.PayloadType, payload+"{}"), trust.Malformed},
		{"unknown field", replace(`"epoch"`, `"custom":1,"epoch"`), trust.Malformed},
		{"unknown field of an anchor", replace(`"authority"`, `"custom":1,"authority"`), trust.Malformed},
		{"missing member", replace(`"epoch":1,`, ``), trust.Malformed},
		{"missing member of an anchor", replace(`"statusSigner":"self",`, ``), trust.Malformed},
		{"member twice", replace(`"epoch":1`, `"epoch":1,"epoch":1`), trust.Malformed},
		{"other letter case", replace(`"epoch"`, `"Epoch"`), trust.Malformed},
		{"null", replace(`"history":[]`, `"history":null`), trust.Malformed},
		{"negative", replace(`"epoch":1`, `"epoch":-1`), trust.Malformed},
		{"certificate in PEM", replace(`"certificate":"`, `"certificate":"-----BEGIN`), trust.Malformed},
	} {
		if _, err := list.Read(test.raw); refusalCode(err) != test.want {
			t.Errorf("%s: Read() = %v, want %q", test.name, err, test.want)
		}
	}
}

func TestRoundTrip(t *testing.T) {
	payload := must(newFirstList().Payload())
	d := signWithQuorum(t, newFirstList())
	if again := must(d.List.Payload()); !bytes.Equal(again, payload) {
		t.Errorf("Payload() of what Read returned = %s, want %s", again, payload)
	}
}

func FuzzRead(f *testing.F) {
	l := newFirstList()
	l.Anchors = l.Anchors[2:]
	f.Add(must(l.Payload()))
	l.Extensions = trust.Extensions{"x": {1}}
	f.Add(must(l.Payload()))
	f.Add([]byte(`{}`))
	f.Fuzz(func(t *testing.T, payload []byte) {
		if len(payload) == 0 {
			return
		}

		for _, raw := range [][]byte{payload, must(dsse.New(list.PayloadType, payload).Marshal())} {
			d, err := list.Read(raw)
			if err != nil {
				if refusalCode(err) == "error" {
					t.Errorf("Read() = %v, want a refusal", err)
				}

				continue
			}

			if _, err := d.Payload(); err != nil {
				t.Errorf("Payload() of what Read took = %v, want no error", err)
			}

			e := list.Evaluate(d, newNationalEntry(), nil)
			if got := len(e.Anchors) + len(e.RefusedAnchors); got != len(d.List.Anchors) {
				t.Errorf("Evaluate() = %d anchors counted or refused, want all %d", got, len(d.List.Anchors))
			}
		}
	})
}
