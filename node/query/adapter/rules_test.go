package adapter

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const liveCode = "a live code"

// A fakeStore is an adapter with one licence. It follows the contract unless an error or a hook is set.
type fakeStore struct {
	licence    Licence
	file       []byte
	isCodeUsed bool

	err          error                                  // fails every call
	afterFind    func(FindRequest, *FindResponse) error // may edit the response
	afterResolve func(*Resolution) error                // may edit the response
}

func (s *fakeStore) Find(_ context.Context, r FindRequest) (FindResponse, error) {
	if s.err != nil {
		return FindResponse{}, s.err
	}

	l := s.licence
	hasIdentifier := r.Identifier != "" && r.Identifier == l.Identifier
	hasLocalNumber := r.LocalNumber != "" && r.LocalNumber == l.LocalNumber
	isMatch := hasIdentifier || hasLocalNumber || slices.Contains(l.Holders, r.Holder)
	response := FindResponse{Licences: []Licence{}}
	if isMatch && r.Type == l.Type {
		response.Licences = []Licence{l}
	}

	if s.afterFind == nil {
		return response, nil
	}

	err := s.afterFind(r, &response)
	return response, err
}

func (s *fakeStore) Resolve(_ context.Context, r ResolveRequest) (Resolution, error) {
	response := Resolution{State: CodeUsed}
	if string(r.Code) != liveCode {
		response.State = CodeUnknown
	} else if !s.isCodeUsed {
		s.isCodeUsed = true
		response = Resolution{State: CodeGood, Licences: []Licence{s.licence}}
	}

	if s.afterResolve == nil {
		return response, s.err
	}

	err := s.afterResolve(&response)
	return response, err
}

func (s *fakeStore) Copy(context.Context, CopyRequest) (CopyResponse, error) {
	if s.file == nil {
		return CopyResponse{}, ErrNotOffered
	}

	return CopyResponse{File: s.file}, s.err
}

// The rules and their names are those of "Checking an adapter" in docs/formats/adapter.md.
func TestProbeRules(t *testing.T) {
	const passed, failed, notOffered, skipped = "passed", "failed", "not offered", "skipped"

	type outcomes = map[string]string

	allRules := []string{
		"token", "find", "other-number", "holders", "absent", "unknown-code", "good-code", "used-code", "file",
	}
	findFails := outcomes{"find": failed}
	for _, rule := range allRules[2:] {
		findFails[rule] = skipped
	}

	sealedPDF := signPDF(t, ofdtest.NewRootCA(t, "Authority"))
	sample := newLicence("1")
	localName := trusttest.Must(identifier.ParseName(sample.LocalName()))

	for _, test := range []struct {
		name   string
		change func(*fakeStore, *Probe)
		want   outcomes // all other rules pass
	}{
		{"a correct adapter", func(*fakeStore, *Probe) {}, nil},
		{"the sample is named by its local number", func(_ *fakeStore, p *Probe) { p.Sample = localName }, nil},
		{
			"the sample has one number",
			func(s *fakeStore, _ *Probe) { s.licence.LocalNumber = "" },
			outcomes{"other-number": skipped},
		},
		{
			"the province has no codes",
			func(_ *fakeStore, p *Probe) { p.PatternID, p.Code = "", nil },
			outcomes{"unknown-code": skipped, "good-code": skipped, "used-code": skipped},
		},
		{"any token is accepted", func(s *fakeStore, p *Probe) { p.WrongTokenAdapter = s }, outcomes{"token": failed}},
		{"the sample is missing", func(s *fakeStore, _ *Probe) { s.licence = newLicence("2") }, findFails},
		{"find is not offered", func(s *fakeStore, _ *Probe) { s.err = ErrNotOffered }, findFails},
		{
			"only identifiers can be looked up",
			func(s *fakeStore, _ *Probe) {
				s.afterFind = func(r FindRequest, _ *FindResponse) error {
					return errorUnless(r.Identifier != "", ErrNotOffered)
				}
			},
			outcomes{"other-number": notOffered, "holders": notOffered},
		},
		{
			"other searches give an outdated status",
			func(s *fakeStore, _ *Probe) {
				s.afterFind = func(r FindRequest, response *FindResponse) error {
					if r.Identifier == "" {
						response.Licences[0].Status = "revoked"
					}

					return nil
				}
			},
			outcomes{"other-number": failed, "holders": failed},
		},
		{
			"a search by local number omits the identifier",
			func(s *fakeStore, _ *Probe) {
				s.afterFind = func(r FindRequest, response *FindResponse) error {
					if r.LocalNumber != "" {
						response.Licences[0].Identifier = ""
					}

					return nil
				}
			},
			outcomes{"other-number": failed},
		},
		{
			"a co-owner does not find the licence",
			func(s *fakeStore, _ *Probe) {
				s.afterFind = func(r FindRequest, response *FindResponse) error {
					if r.Holder == coOwner {
						response.Licences = []Licence{}
					}

					return nil
				}
			},
			outcomes{"holders": failed},
		},
		{
			"a holder's name is masked",
			func(s *fakeStore, _ *Probe) { s.licence.Holders[0].Name = "示*甲" },
			outcomes{"holders": failed},
		},
		{
			"a holder has no number",
			func(s *fakeStore, _ *Probe) { s.licence.Holders[0].Number = "" },
			outcomes{"holders": failed},
		},
		{
			"an unknown number is an error",
			func(s *fakeStore, _ *Probe) {
				s.afterFind = func(_ FindRequest, r *FindResponse) error {
					return errorUnless(len(r.Licences) > 0, ErrNotOffered)
				}
			},
			outcomes{"absent": failed},
		},
		{
			"a local number is found under any type",
			func(s *fakeStore, p *Probe) {
				p.Sample = localName
				s.afterFind = func(r FindRequest, response *FindResponse) error {
					if r.LocalNumber == sample.LocalNumber {
						response.Licences = []Licence{sample}
					}

					return nil
				}
			},
			outcomes{"absent": failed},
		},
		{
			"codes are not offered",
			func(s *fakeStore, _ *Probe) { s.afterResolve = func(*Resolution) error { return ErrNotOffered } },
			outcomes{"unknown-code": failed, "good-code": failed, "used-code": failed},
		},
		{
			"a code works twice",
			func(s *fakeStore, _ *Probe) {
				s.afterResolve = func(*Resolution) error {
					s.isCodeUsed = false
					return nil
				}
			},
			outcomes{"used-code": failed},
		},
		{
			"the code shows a different licence",
			func(s *fakeStore, _ *Probe) {
				s.afterResolve = func(r *Resolution) error {
					if r.State == CodeGood {
						r.Licences = []Licence{newLicence("2")}
					}

					return nil
				}
			},
			outcomes{"good-code": failed},
		},
		{"the store has no files", func(s *fakeStore, _ *Probe) { s.file = nil }, outcomes{"file": notOffered}},
		{
			"the file was altered",
			func(s *fakeStore, _ *Probe) { s.file = pdftest.AlterPageText(slices.Clone(sealedPDF)) },
			outcomes{"file": failed},
		},
	} {
		store := &fakeStore{licence: newLicence("1"), file: sealedPDF}
		probe := Probe{
			Adapter:           store,
			WrongTokenAdapter: &fakeStore{err: ErrTokenRejected},
			Usage:             UsageOf(&query.Query{From: "310000", Authority: otherIssuer}),
			Sample:            trusttest.Must(identifier.ParseName(sample.Identifier)),
			PatternID:         "app-code",
			Code:              []byte(liveCode),
		}
		test.change(store, &probe)

		got, want := outcomes{}, outcomes{}
		for _, rule := range allRules {
			got[rule] = skipped
			want[rule] = passed
		}

		maps.Copy(want, test.want)
		for _, finding := range probe.Run(t.Context()) {
			switch {
			case finding.Err == nil:
				got[finding.Rule] = passed
			case errors.Is(finding.Err, ErrNotOffered):
				got[finding.Rule] = notOffered
			default:
				got[finding.Rule] = failed
			}
		}

		if !maps.Equal(got, want) {
			t.Errorf("%s: Run() = %v, want %v", test.name, got, want)
		}
	}
}
