package auditlog

import (
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/trust"
)

// A FindingCode names a kind of tampering.
type FindingCode string

// The codes. Each has a text in explanations.
const (
	LineRemoved        FindingCode = "line-removed"
	LineChanged        FindingCode = "line-changed"
	LinesReordered     FindingCode = "lines-reordered"
	SegmentRemoved     FindingCode = "segment-removed"
	StartTruncated     FindingCode = "start-truncated"
	EndTruncated       FindingCode = "end-truncated"
	Rewritten          FindingCode = "rewritten"
	UntrustedSignature FindingCode = "untrusted-signature"
	RetiredKey         FindingCode = "retired-key"
	ExpiredEarly       FindingCode = "expired-early"
	WitnessMissing     FindingCode = "witness-missing"
	OtherLog           FindingCode = "other-log"
	OtherCheckpoint    FindingCode = "other-checkpoint"
)

var explanations = map[FindingCode]string{
	LineRemoved:        "a line was removed from the audit log",
	LineChanged:        "a line of the audit log was changed or inserted",
	LinesReordered:     "lines of the audit log were reordered or repeated",
	SegmentRemoved:     "a segment of the audit log was removed",
	StartTruncated:     "the audit log is missing earlier lines that cannot have expired",
	EndTruncated:       "the end of the audit log was truncated",
	Rewritten:          "the audit log differs from what its witness saw",
	UntrustedSignature: "a segment of the audit log is not signed by a trusted key",
	RetiredKey:         "the audit log was signed by a retired key after that key's successor had signed it",
	ExpiredEarly:       "segments of the audit log were deleted before they were 180 days old",
	WitnessMissing:     "the node started without a witness of its audit log",
	OtherLog:           "a segment belongs to the audit log of another node",
	OtherCheckpoint:    "a checkpoint belongs to the audit log of another node",
}

// A Finding locates tampering.
type Finding struct {
	Code    FindingCode `json:"code"`
	Segment uint64      `json:"segment"`
	Line    uint64      `json:"line"`
}

// A LineRange is a range of lines, both ends included.
type LineRange struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
}

// A Crash is a start that was not preceded by a clean stop. The lookups from the last few seconds
// before the crash may be missing.
type Crash struct {
	Line           uint64     `json:"line"` // the first line after the crash
	Restarted      trust.Time `json:"restarted"`
	DiscardedBytes uint64     `json:"discardedBytes"` // of an interrupted write
}

// A Report is the result of Verify.
type Report struct {
	Log        string     `json:"log"`
	Since      trust.Time `json:"since,omitzero"` // of the oldest segment
	Lines      LineRange  `json:"lines"`
	Segments   uint64     `json:"segments"`
	Entries    uint64     `json:"entries"`
	Signatures uint64     `json:"signatures"`
	// Witnessed is the last line that a witness confirms, or 0 if there is none.
	Witnessed uint64 `json:"witnessed"`
	// ExpiredCheckpoints counts the checkpoints whose lines are gone and that were fetched at least
	// MinRetention ago.
	ExpiredCheckpoints uint64 `json:"expiredCheckpoints"`

	// Findings lists the first finding in each segment, and any about the start or end of the log.
	Findings []Finding `json:"findings,omitempty"`
	Crashes  []Crash   `json:"crashes,omitempty"`
	// Unsigned lists the lines that their process never signed. Anyone could have written them.
	Unsigned []LineRange `json:"unsigned,omitempty"`
	// TornBytes is the size of an interrupted write at the end of the log.
	TornBytes uint64 `json:"tornBytes,omitzero"`
}

// Err returns a trust.Refusal for each of the first 20 findings, or nil if there are none.
func (r *Report) Err() error {
	var errs []error
	for _, f := range r.Findings[:min(len(r.Findings), 20)] {
		errs = append(
			errs,
			fmt.Errorf("segment %d, line %d: %w",
				f.Segment, f.Line, trust.Refuse(trust.RefusalCode(f.Code), "%s", explanations[f.Code])),
		)
	}

	return errors.Join(errs...)
}

// IsProven reports whether the log has no findings, is signed throughout, and agrees with at least
// one witness.
func (r *Report) IsProven() bool {
	return r.Findings == nil && r.Unsigned == nil && r.TornBytes == 0 && r.Witnessed > 0
}
