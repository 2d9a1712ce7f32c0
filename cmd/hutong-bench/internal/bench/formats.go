package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"time"
)

// Formats are what VerifyFormats measures, in the order in which it tells of them.
var Formats = []string{"qr", "sd-jwt", "ofd"}

// FormatFigures is what was measured of one format.
type FormatFigures struct {
	Raw     float64 `json:"raw_per_second"`     // the operations that a verdict cannot avoid, and nothing else
	Verdict float64 `json:"verdict_per_second"` // from the bytes to the verdict
	P50     float64 `json:"p50_us"`
	P99     float64 `json:"p99_us"`

	Bytes      int `json:"bytes"`      // of the first document
	Signatures int `json:"signatures"` // SM2 verifications of it
	Hashed     int `json:"sm3_bytes"`  // beside what the signatures are over
	Unpacked   int `json:"unpacked_bytes,omitzero"`
}

// VerifyFormats measures for each format, for twice d, verdicts beside the operations that they cannot avoid: the SM2
// verifications of the document itself, SM3 over what its signatures name by digest, and unpacking. Chains of certificates and
// seals' makers recur with each document of an issuer, so they are not among them.
func VerifyFormats(ctx context.Context, d time.Duration, formats []string) (_ *VerifyReport, err error) {
	s, err := newSubject(ctx)
	if err != nil {
		return nil, fmt.Errorf("preparing the benchmark: %w", err)
	}
	defer func() { err = errors.Join(err, s.close()) }()
	r := &VerifyReport{Bench: "verify"}
	if err := s.measureFormats(ctx, r, d, formats); err != nil || !slices.Contains(formats, "ofd") {
		return r, err
	}
	return r, s.measureLicences(ctx, r, d)
}

// measureFormats adds what it measures to r.
func (s *subject) measureFormats(ctx context.Context, r *VerifyReport, d time.Duration, formats []string) error {
	r.Figures.Formats, r.Ratios.VerdictOverRaw = map[string]FormatFigures{}, map[string]float64{}
	r.Figures.Cores, r.Figures.Seconds = runtime.GOMAXPROCS(0), d.Seconds()
	made, err := s.makeDocuments(ctx, formats)
	if err != nil {
		return fmt.Errorf("making documents: %w", err)
	}
	for _, format := range formats {
		if r.Figures.Formats[format], r.Ratios.VerdictOverRaw[format], err = s.measureDocuments(ctx, made[format], d); err != nil {
			return fmt.Errorf("measuring %s: %w", format, err)
		}
	}
	if slices.Contains(formats, "ofd") {
		if r.Figures.OFDMemory, err = memoryOverUnpacked(made["ofd"]); err != nil {
			return fmt.Errorf("measuring the memory of an OFD file: %w", err)
		}
	}
	return nil
}

// measureDocuments measures verdicts on some documents, and how many there are for one time their raw operations.
func (s *subject) measureDocuments(ctx context.Context, documents []*document, d time.Duration) (f FormatFigures, ratio float64, err error) {
	first := documents[0]
	if err := s.seeDocumentFail(first); err != nil {
		return f, 0, fmt.Errorf("trying the checks: %w", err)
	}
	cores := runtime.GOMAXPROCS(0)
	raw, err := newContender("raw", cores, func(worker int) (func() error, error) { return rawOf(documents, worker), nil })
	if err != nil {
		return f, 0, err
	}
	verdicts, err := newContender("verdicts", cores, func(worker int) (func() error, error) { return s.verdictsOf(documents, worker), nil })
	if err != nil {
		return f, 0, err
	}
	measured, err := alternate(ctx, []*contender{raw, verdicts}, turnsEach, d/turnsEach)
	if err != nil {
		return f, 0, err
	}
	f = FormatFigures{
		Raw: whole(median(measured[0])), Verdict: whole(median(measured[1])),
		Bytes: len(first.text), Signatures: len(first.signed), Unpacked: first.unpacked,
	}
	for _, piece := range first.hashed {
		f.Hashed += len(piece)
	}
	for _, p := range first.packed {
		f.Hashed += p.hashed
	}
	f.P50, f.P99 = microseconds(verdicts.percentiles())
	return f, thousandths(measured.ratio(1, 0)), nil
}

// printFormats writes one line a format, of at most 80 columns.
func (r *VerifyReport) printFormats(w io.Writer) {
	if len(r.Figures.Formats) == 0 {
		return
	}
	fmt.Fprintf(w, "\n%-24s %9s %9s %8s %9s %9s\n", "verdicts by format", "raw /s", "verdict/s", "ratio", "p50 µs", "p99 µs")
	for _, format := range Formats {
		if f, measured := r.Figures.Formats[format]; measured {
			name := fmt.Sprintf("%s, %d bytes", format, f.Bytes)
			fmt.Fprintf(w, "%-24s %9.0f %9.0f %8.3f %9.0f %9.0f\n", name, f.Raw, f.Verdict, r.Ratios.VerdictOverRaw[format], f.P50, f.P99)
		}
	}
	r.printLicences(w)
	fmt.Fprintln(w, "raw: the document's own SM2 verifications, SM3 over what they name, unpacking.")
	if r.Figures.OFDMemory > 0 {
		fmt.Fprintf(w, "An OFD file takes %.2f times its unpacked size of memory.\n", r.Figures.OFDMemory)
	}
}
