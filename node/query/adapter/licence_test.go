package adapter

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The expected results in this file follow docs/formats/adapter.md.

const (
	titleType   = "11100000MB03271699001"
	otherType   = "11100000MB03271699002"
	issuer      = "11440000MB2D02159E"
	otherIssuer = "11310000002420084Y"
)

var (
	owner    = query.Holder{Name: "示例甲", Number: "990000199001010017"}
	coOwner  = query.Holder{Name: "示例乙", Number: "E00000001", NumberType: "414"}
	stranger = query.Holder{Name: "示例丙", Number: "990000199001010025"}
)

func identifierOf(serial string) string {
	return trusttest.Must(identifier.NewLicence(titleType, issuer, serial, 1)).Text()
}

// newLicence returns a licence with both numbers. Its default holders are owner and coOwner.
func newLicence(serial string, holders ...query.Holder) Licence {
	if holders == nil {
		holders = []query.Holder{owner, coOwner}
	}

	return Licence{
		Identifier:  identifierOf(serial),
		LocalNumber: "L" + serial,
		Authority:   issuer,
		Type:        titleType,
		Holders:     holders,
		Fields:      map[string]string{"certificateName": "不动产权证书"},
		Status:      "active",
	}
}

// assertBlames checks that err is an ErrBadResponse about the member, or nil if member is empty.
func assertBlames(t *testing.T, name string, err error, member string) {
	t.Helper()
	if member == "" {
		if err != nil {
			t.Errorf("%s: Check() = %v, want nil", name, err)
		}

		return
	}

	if !errors.Is(err, ErrBadResponse) || !strings.Contains(err.Error(), ": "+member+": ") {
		t.Errorf("%s: Check() = %v, want ErrBadResponse about %s", name, err, member)
	}
}

func TestLicenceCheck(t *testing.T) {
	const (
		numbers         = "identifier, localNumber"
		numberOrIssuer  = "identifier, localNumber, authority"
		identifierField = "fields.certificateIdentifier"
	)

	withFields := func(count int) func(*Licence) {
		return func(l *Licence) {
			for i := range count - len(l.Fields) {
				l.Fields[fmt.Sprint("field", i)] = "x"
			}
		}
	}

	for _, test := range []struct {
		name       string
		change     func(*Licence)
		wantMember string
	}{
		{"both numbers", func(*Licence) {}, ""},
		{"only an identifier", func(l *Licence) { l.LocalNumber = "" }, ""},
		{"only a local number", func(l *Licence) { l.Identifier = "" }, ""},
		{"blanks and lower case", func(l *Licence) { l.Identifier = " " + strings.ToLower(l.Identifier) + " " }, ""},
		{"no number", func(l *Licence) { l.Identifier, l.LocalNumber = "", "" }, numberOrIssuer},
		{"a local number without an issuer", func(l *Licence) { l.Identifier, l.Authority = "", "" }, numberOrIssuer},
		{"a made-up identifier", func(l *Licence) { l.Identifier = "0001" }, numbers},
		{"a printed number as the local number", func(l *Licence) { l.LocalNumber = "粤(2020)第1号" }, numbers},
		{"a local name as the identifier", func(l *Licence) { l.Identifier = l.LocalName() }, numbers},
		{"an identifier of a different type", func(l *Licence) { l.Type = otherType }, numbers},
		{"an identifier of a different issuer", func(l *Licence) { l.Authority = otherIssuer }, numbers},

		{"the fields repeat the identifier", func(l *Licence) { l.Fields["certificateIdentifier"] = l.Identifier }, ""},
		{
			"the fields have a different identifier",
			func(l *Licence) { l.Fields["certificateIdentifier"] = identifierOf("2") },
			identifierField,
		},
		{
			"the fields pass off the local name as an identifier",
			func(l *Licence) {
				l.Identifier = ""
				l.Fields["certificateIdentifier"] = l.LocalName()
			},
			identifierField,
		},
		{"256 fields", withFields(256), ""},
		{"257 fields", withFields(257), "fields"},

		{"revoked", func(l *Licence) { l.Status = "revoked" }, ""},
		{"the store does not know the status", func(l *Licence) { l.Status = "unknown" }, ""},
		{"no status", func(l *Licence) { l.Status = "" }, "status"},
		{"the store's own word for the status", func(l *Licence) { l.Status = "有效" }, "status"},

		{"a holder without a number", func(l *Licence) { l.Holders[0].Number = "" }, ""},
		{"64 holders", func(l *Licence) { l.Holders = slices.Repeat(l.Holders[:1], 64) }, ""},
		{"65 holders", func(l *Licence) { l.Holders = slices.Repeat(l.Holders[:1], 65) }, "holders"},
		{"no holder", func(l *Licence) { l.Holders = nil }, "holders"},
		{"an empty holder", func(l *Licence) { l.Holders[1] = query.Holder{} }, "holders"},
		{"an endless name", func(l *Licence) { l.Holders[1].Name = strings.Repeat("名", 10_000) }, "holders"},
	} {
		l := newLicence("1")
		test.change(&l)
		assertBlames(t, test.name, l.Check(), test.wantMember)
	}
}

func TestResolutionCheck(t *testing.T) {
	heldBy := func(holders ...query.Holder) (licences []Licence) {
		for i, h := range holders {
			licences = append(licences, newLicence(fmt.Sprint(i+1), h))
		}

		return licences
	}

	maskedName := query.Holder{Name: "示*甲", Number: owner.Number}
	maskedNumber := query.Holder{Name: owner.Name, Number: "990000********0017"}
	onlyName := query.Holder{Name: owner.Name}

	for _, test := range []struct {
		name       string
		state      CodeState
		licences   []Licence
		wantMember string
	}{
		{"a good code", "good", heldBy(owner), ""},
		{"a used code", "used", nil, ""},
		{"an undefined state", "ok", nil, "state"},
		{"a good code without a licence", "good", nil, "licences"},
		{"an expired code with a licence", "expired", heldBy(owner), "licences"},
		{"an invalid licence", "good", heldBy(query.Holder{}), "holders"},
		{"one licence twice", "good", []Licence{newLicence("1"), newLicence("1")}, "licences"},
		{"256 licences", "good", heldBy(slices.Repeat([]query.Holder{owner}, 256)...), ""},
		{"257 licences", "good", heldBy(slices.Repeat([]query.Holder{owner}, 257)...), "licences"},
		{"one licence with a masked number", "good", heldBy(maskedNumber), ""},
		{"a co-owner's two licences", "good", []Licence{newLicence("1"), newLicence("2", coOwner)}, ""},
		{"one number with a masked name", "good", heldBy(owner, maskedName), ""},
		{"licences of two people", "good", heldBy(owner, stranger), "holders"},
		{"one number with two names", "good", heldBy(owner, query.Holder{Name: "某人", Number: owner.Number}), "holders"},
		{"one name with masked numbers", "good", heldBy(maskedNumber, maskedNumber), "holders"},
		{"one name without numbers", "good", heldBy(onlyName, onlyName), "holders"},
	} {
		r := Resolution{State: test.state, Licences: test.licences}
		assertBlames(t, test.name, r.Check(), test.wantMember)
	}
}

func TestFindResponseCheck(t *testing.T) {
	found := []Licence{newLicence("1")}
	byHolder := func(h query.Holder) FindRequest { return FindRequest{Type: titleType, Holder: h} }

	for _, test := range []struct {
		name       string
		request    FindRequest
		licences   []Licence
		wantMember string
	}{
		{"by identifier", FindRequest{Type: titleType, Identifier: identifierOf("1")}, found, ""},
		{"by local number", FindRequest{Type: titleType, Authority: issuer, LocalNumber: "l1"}, found, ""},
		{"by a co-owner", byHolder(coOwner), found, ""},
		{"the store does not filter by name", byHolder(query.Holder{Name: "某人", Number: owner.Number}), found, ""},
		{"there is none", byHolder(owner), []Licence{}, ""},
		{"null in place of a list", byHolder(owner), nil, "licences"},
		{"one licence twice", byHolder(owner), slices.Repeat(found, 2), "licences"},
		{"a different identifier", FindRequest{Type: titleType, Identifier: identifierOf("2")}, found, "licences"},
		{"a different local number", FindRequest{Type: titleType, LocalNumber: "L01"}, found, "licences"},
		{"a different type", FindRequest{Type: otherType, LocalNumber: "L1"}, found, "licences"},
		{
			"a different issuer",
			FindRequest{Type: titleType, Authority: otherIssuer, LocalNumber: "L1"},
			found,
			"licences",
		},
		{"somebody else's licence", byHolder(stranger), found, "holders"},
		{
			"a different type of number",
			byHolder(query.Holder{Number: coOwner.Number, NumberType: "111"}),
			found,
			"holders",
		},
		{"a masked number", byHolder(owner), []Licence{newLicence("1", query.Holder{Number: "9900**"})}, "holders"},
	} {
		response := FindResponse{Licences: test.licences}
		assertBlames(t, test.name, response.Check(&test.request), test.wantMember)
	}
}

func TestCheckLocalNumbers(t *testing.T) {
	licences := []Licence{newLicence("1"), newLicence("2")}
	assertBlames(t, "all have local numbers", CheckLocalNumbers(licences, true), "")

	licences[1].LocalNumber = ""
	assertBlames(t, "the store has no local numbers", CheckLocalNumbers(licences, false), "")
	assertBlames(t, "the store omits a local number", CheckLocalNumbers(licences, true), "localNumber")
	if got := licences[1].LocalName(); got != "" {
		t.Errorf("LocalName() without a local number = %q, want none", got)
	}
}

func TestCopyResponseCheck(t *testing.T) {
	file := make([]byte, 8<<20+1)
	assertBlames(t, "8 MiB", (&CopyResponse{File: file[1:]}).Check(), "")
	assertBlames(t, "more than 8 MiB", (&CopyResponse{File: file}).Check(), "file")
}

func TestCopyRequestNamesTheLicenceOnce(t *testing.T) {
	q := &query.Query{Format: "pdf"}
	l := newLicence("1")
	got := NewCopyRequest(q, &l)
	want := CopyRequest{Format: "pdf", Cause: got.Cause, Identifier: l.Identifier}
	if got != want {
		t.Errorf("NewCopyRequest(both numbers) = %+v, want %+v", got, want)
	}

	l.Identifier = ""
	want = CopyRequest{Format: "pdf", Cause: got.Cause, Type: titleType, Authority: issuer, LocalNumber: "L1"}
	if got := NewCopyRequest(q, &l); got != want {
		t.Errorf("NewCopyRequest(only a local number) = %+v, want %+v", got, want)
	}
}

func TestCompare(t *testing.T) {
	type fields = map[string]string

	l := newLicence("1")
	for _, test := range []struct {
		name   string
		holder query.Holder
		fields fields
		want   query.Match
	}{
		{"a co-owner", coOwner, nil, query.Same},
		{"a stranger", stranger, nil, query.Different},
		{
			"the name of one and the number of the other",
			query.Holder{Name: "示例乙", Number: owner.Number},
			nil,
			query.Different,
		},
		{"the right issuer", owner, fields{"certificateIssuingAuthorityCode": issuer}, query.Same},
		{"a wrong issuer", owner, fields{"certificateIssuingAuthorityCode": otherIssuer}, query.Different},
		{"a field that the store does not have", owner, fields{"area": "90"}, query.CannotTell},
		{"the number has been compared already", owner, fields{"certificateIdentifier": "L1"}, query.Same},
	} {
		if got := l.Compare(test.holder, test.fields); got != test.want {
			t.Errorf("%s: Compare() = %s, want %s", test.name, got, test.want)
		}
	}
}

func TestAllFieldsOmitsEmptyValues(t *testing.T) {
	l := newLicence("1", query.Holder{Name: "示例甲"}, query.Holder{Name: "示例乙"})
	fields := l.AllFields()
	if got, want := fields["certificateHolderName"], "示例甲,示例乙"; got != want {
		t.Errorf("certificateHolderName = %q, want %q", got, want)
	}

	if got, ok := fields["certificateHolderCode"]; ok {
		t.Errorf("certificateHolderCode = %q, want no such field", got)
	}
}
