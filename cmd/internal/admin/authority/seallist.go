package authority

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/charset"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// MaxSealList is the size limit of a list of ended seals, in bytes: about half a million rows.
const MaxSealList = 64 << 20

// An EndedSeal is one row of the national status system's list of ended seals (docs/issue/revoke.md).
type EndedSeal struct {
	Row   int // from 1, without a header line
	Event statuslog.Event
	Fault error // why the row is unusable; Event is then zero
}

// Untyped reports whether the row does not say why the seal ended. It then counts as lost.
func (s *EndedSeal) Untyped() bool { return s.Fault == nil && s.Event.SourceStatusCode == "" }

// ReadSealList parses a list of ended seals: a JSON array, or CSV with a header line, in UTF-8 or
// GB 18030. It ignores unknown members and columns. An error concerns the whole file.
func ReadSealList(data []byte) ([]EndedSeal, error) {
	if len(data) > MaxSealList {
		return nil, trust.Refuse(trust.TooLarge, "the list has more than %d MiB; split it", MaxSealList>>20)
	}

	text, ok := charset.Guess(data).Decode(data)
	if !ok {
		return nil, trust.Refuse(trust.Malformed, "the list is neither UTF-8 nor GB 18030")
	}

	read := sealRowsOfCSV
	if text = strings.TrimSpace(strings.TrimPrefix(text, "\ufeff")); strings.HasPrefix(text, "[") {
		read = sealRowsOfJSON
	}

	rows, err := read(text)
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "reading the list: %v", err)
	}

	seals := make([]EndedSeal, len(rows))
	for i, r := range rows {
		seals[i].Row = i + 1
		seals[i].Event, seals[i].Fault = r.event()
	}

	return seals, nil
}

type sealRow struct {
	Code sealValue `json:"sealCode"`
	Name sealValue `json:"sealName"`
	Time sealValue `json:"revocationTime"`
	Type sealValue `json:"invalidType"`
}

// A sealValue is a JSON string, or the text of any other value. null is empty.
type sealValue string

func (v *sealValue) UnmarshalJSON(text []byte) error {
	if !bytes.HasPrefix(text, []byte(`"`)) && string(text) != "null" {
		*v = sealValue(text)
		return nil
	}

	return json.Unmarshal(text, (*string)(v))
}

func sealRowsOfJSON(text string) (rows []sealRow, err error) {
	err = json.Unmarshal([]byte(text), &rows)
	return rows, err
}

func sealRowsOfCSV(text string) (rows []sealRow, _ error) {
	lines, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if bad, ok := errors.AsType[*csv.ParseError](err); ok && bad.StartLine > 1 {
		return nil, fmt.Errorf("line %d has a stray quote, or not as many cells as the first; export the list again",
			bad.StartLine)
	}

	if len(lines) == 0 || !slices.Contains(lines[0], "sealCode") || !slices.Contains(lines[0], "revocationTime") {
		return nil, errors.New("want a JSON array, or CSV with the columns sealCode and revocationTime")
	}

	for _, line := range lines[1:] {
		cell := func(name string) sealValue {
			if i := slices.Index(lines[0], name); i >= 0 {
				return sealValue(line[i])
			}

			return ""
		}

		rows = append(rows, sealRow{cell("sealCode"), cell("sealName"), cell("revocationTime"), cell("invalidType")})
	}

	return rows, nil
}

// roundedNumber matches what a spreadsheet makes of a seal code, such as 5.00112E+13.
var roundedNumber = regexp.MustCompile(`^\s*\d(\.\d+)?[eE]\+\d+\s*$`)

func (r sealRow) event() (none statuslog.Event, err error) {
	e := statuslog.Event{Kind: statuslog.KindSeal, SourceStatusCode: strings.TrimSpace(string(r.Type))}
	if roundedNumber.MatchString(string(r.Code)) {
		return none, errors.New("a spreadsheet has rounded sealCode; export the column as text")
	}

	if e.Subject, err = statuslog.ParseSealSubject(string(r.Code), string(r.Name)); err != nil {
		return none, err
	}

	switch e.SourceStatusCode {
	case "", "0", "吊销", "2", "挂失": // only 撤销 rules out that somebody else has the seal
		e.Status = statuslog.StatusRevoked
	case "1", "撤销":
		e.Status = statuslog.StatusRescinded
	default:
		return none, fmt.Errorf("invalidType %.20q, want 0, 1, 2 or none", e.SourceStatusCode)
	}

	for _, layout := range []string{time.DateTime, time.RFC3339, "2006/1/2 15:04:05", "2006/1/2 15:04", time.DateOnly} {
		t, err := time.ParseInLocation(layout, strings.TrimSpace(string(r.Time)), trust.ChinaZone)
		if err == nil && t.Year() > 1970 {
			e.Effective = trust.TimeOf(t)
			return e, nil
		}
	}

	return none, fmt.Errorf("revocationTime %.40q, want a time such as 2026-11-22 16:00:00", string(r.Time))
}
