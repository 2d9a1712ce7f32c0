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

// MaxSealListBytes is the size limit of a list of ended seals, in bytes: about half a million rows.
const MaxSealListBytes = 64 << 20

// An EndedSeal is one row of the national status system's list of ended seals (docs/issue/revoke.md).
type EndedSeal struct {
	RowNumber int // counted from 1, excluding the header line
	Event     statuslog.Event
	Err       error // why the row is unusable; Event is then zero
}

// IsReasonMissing reports whether the row does not say why the seal ended. Such a seal is treated
// as lost.
func (s *EndedSeal) IsReasonMissing() bool { return s.Err == nil && s.Event.SourceStatusCode == "" }

// ReadSealList parses a list of ended seals: a JSON array, or CSV with a header line, in UTF-8 or
// GB 18030. It ignores unknown members and columns. An error concerns the whole file.
func ReadSealList(data []byte) ([]EndedSeal, error) {
	if len(data) > MaxSealListBytes {
		return nil, trust.Refuse(trust.TooLarge, "the seal list exceeds %d MiB; split it", MaxSealListBytes>>20)
	}

	text, ok := charset.Guess(data).Decode(data)
	if !ok {
		return nil, trust.Refuse(trust.Malformed, "the seal list must be encoded in UTF-8 or GB 18030")
	}

	parseRows := parseCSVSealRows
	if text = strings.TrimSpace(strings.TrimPrefix(text, "\ufeff")); strings.HasPrefix(text, "[") {
		parseRows = parseJSONSealRows
	}

	rows, err := parseRows(text)
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "reading the seal list: %v", err)
	}

	seals := make([]EndedSeal, len(rows))
	for i, r := range rows {
		seals[i].RowNumber = i + 1
		seals[i].Event, seals[i].Err = r.toEvent()
	}

	return seals, nil
}

type sealRow struct {
	Code sealCell `json:"sealCode"`
	Name sealCell `json:"sealName"`
	Time sealCell `json:"revocationTime"`
	Type sealCell `json:"invalidType"`
}

// A sealCell is a JSON string, or the text of any other value. JSON null becomes the empty string.
type sealCell string

func (c *sealCell) UnmarshalJSON(text []byte) error {
	if !bytes.HasPrefix(text, []byte(`"`)) && string(text) != "null" {
		*c = sealCell(text)
		return nil
	}

	return json.Unmarshal(text, (*string)(c))
}

func parseJSONSealRows(text string) (rows []sealRow, err error) {
	err = json.Unmarshal([]byte(text), &rows)
	return rows, err
}

func parseCSVSealRows(text string) (rows []sealRow, _ error) {
	lines, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if parseErr, ok := errors.AsType[*csv.ParseError](err); ok && parseErr.StartLine > 1 {
		return nil, fmt.Errorf("line %d has a stray quote or a different number of cells from the first line; export the list again",
			parseErr.StartLine)
	}

	if len(lines) == 0 || !slices.Contains(lines[0], "sealCode") || !slices.Contains(lines[0], "revocationTime") {
		return nil, errors.New("expected a JSON array, or CSV with the columns sealCode and revocationTime")
	}

	for _, line := range lines[1:] {
		cell := func(name string) sealCell {
			if i := slices.Index(lines[0], name); i >= 0 {
				return sealCell(line[i])
			}

			return ""
		}

		rows = append(rows, sealRow{cell("sealCode"), cell("sealName"), cell("revocationTime"), cell("invalidType")})
	}

	return rows, nil
}

// roundedNumberPattern matches a seal code that a spreadsheet has rounded, such as 5.00112E+13.
var roundedNumberPattern = regexp.MustCompile(`^\s*\d(\.\d+)?[eE]\+\d+\s*$`)

func (r sealRow) toEvent() (zero statuslog.Event, err error) {
	event := statuslog.Event{Kind: statuslog.KindSeal, SourceStatusCode: strings.TrimSpace(string(r.Type))}
	if roundedNumberPattern.MatchString(string(r.Code)) {
		return zero, errors.New("a spreadsheet has rounded sealCode; export the column as text")
	}

	if event.Subject, err = statuslog.ParseSealSubject(string(r.Code), string(r.Name)); err != nil {
		return zero, err
	}

	switch event.SourceStatusCode {
	case "", "0", "吊销", "2", "挂失": // only 撤销 rules out that somebody else has the seal
		event.Status = statuslog.StatusRevoked
	case "1", "撤销":
		event.Status = statuslog.StatusRescinded
	default:
		return zero, fmt.Errorf("unknown invalidType %.20q, must be 0, 1, 2 or empty", event.SourceStatusCode)
	}

	for _, layout := range []string{time.DateTime, time.RFC3339, "2006/1/2 15:04:05", "2006/1/2 15:04", time.DateOnly} {
		t, err := time.ParseInLocation(layout, strings.TrimSpace(string(r.Time)), trust.ChinaZone)
		if err == nil && t.Year() > 1970 {
			event.Effective = trust.TimeOf(t)
			return event, nil
		}
	}

	return zero, fmt.Errorf("invalid revocationTime %.40q, expected a time such as 2026-11-22 16:00:00", string(r.Time))
}
