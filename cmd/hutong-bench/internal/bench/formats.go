package bench

import (
	"compress/flate"
	"context"
	"fmt"
	"io"
	"runtime"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Formats lists the measured formats in report order. pdf-z is a PDF sealed in the way that the
// patent office seals its files.
var Formats = []string{"qr", "ofd", "pdf", "pdf-z"}

// FormatFigures is the result for one format.
type FormatFigures struct {
	Raw     float64 `json:"raw_per_second"`     // only the operations that no verdict can avoid
	Verdict float64 `json:"verdict_per_second"` // from the bytes to the verdict
	P50     float64 `json:"p50_us"`
	P99     float64 `json:"p99_us"`

	Bytes        int `json:"bytes"`     // of the first document
	Hashed       int `json:"sm3_bytes"` // in addition to the signed messages
	Uncompressed int `json:"unpacked_bytes,omitzero"`
}

func (r *VerifyReport) printFormats(w io.Writer) {
	fmt.Fprintf(w, "\n%-24s %9s %9s %8s %9s %9s\n",
		"verdicts by format", "raw /s", "verdict/s", "ratio", "p50 µs", "p99 µs")
	printRow := func(name string, f FormatFigures, ratio float64) {
		if f.Bytes > 0 {
			fmt.Fprintf(w, "%-24s %9.0f %9.0f %8.3f %9.0f %9.0f\n", name, f.Raw, f.Verdict, ratio, f.P50, f.P99)
		}
	}

	for _, format := range Formats {
		f := r.Figures.Formats[format]
		printRow(fmt.Sprintf("%s, %d bytes", format, f.Bytes), f, r.Ratios.VerdictOverRaw[format])
	}

	for _, mix := range licenceMixes {
		printRow("ofd licences, "+string(mix), r.Figures.Licences[mix], *r.Ratios.forMix(mix))
	}

	fmt.Fprintln(w, "raw: the document's own SM2 verification, SM3 and decompression.")
	if r.Figures.OFDMemory > 0 {
		fmt.Fprintf(w, "Parsing an OFD file allocates %.2f times its uncompressed size.\n", r.Figures.OFDMemory)
	}
}

// allocationRatio returns the median ratio of the bytes allocated for parsing a document to its
// uncompressed size. The allocated bytes are an upper bound of the peak usage.
func allocationRatio(documents []*document) float64 {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	var ratios []float64
	for _, d := range documents {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		d.parse()
		runtime.ReadMemStats(&after)
		ratios = append(ratios, float64(after.TotalAlloc-before.TotalAlloc)/float64(d.uncompressedSize))
	}

	return round(median(ratios), 3)
}

func (r *VerifyReport) measureFormats(
	ctx context.Context,
	fix *fixture,
	documents map[string][]*document,
	duration time.Duration,
) (err error) {
	r.Figures.Formats = map[string]FormatFigures{}
	r.Ratios.VerdictOverRaw = map[string]float64{}
	for _, format := range Formats {
		if formatDocuments := documents[format]; formatDocuments != nil {
			r.Figures.Formats[format], r.Ratios.VerdictOverRaw[format], err = fix.measureDocuments(
				ctx,
				formatDocuments,
				duration,
			)
			if err != nil {
				return fmt.Errorf("measuring %s: %w", format, err)
			}
		}
	}

	r.Figures.OFDMemory = allocationRatio(documents["ofd"])
	return nil
}

// measureDocuments measures verdicts on documents, and the ratio of their rate to that of the raw
// operations.
func (f *fixture) measureDocuments(
	ctx context.Context,
	documents []*document,
	duration time.Duration,
) (result FormatFigures, ratio float64, err error) {
	firstDoc := documents[0]
	forgery := firstDoc.parse()
	forgery.Signature = withFlippedBit(forgery.Signature)
	if err := expectInvalid(f.judge(forgery), verdict.SignatureInvalid); err != nil {
		return result, 0, fmt.Errorf("testing the checks: %w", err)
	}

	raw := newRawWorkload(documents)
	verdicts := newPerCoreWorkload(documents, f.verifyDocument)
	if err := runAlternately(ctx, duration, raw, verdicts); err != nil {
		return result, 0, err
	}

	result = FormatFigures{
		Raw:          raw.rate(),
		Verdict:      verdicts.rate(),
		Bytes:        len(firstDoc.text),
		Uncompressed: firstDoc.uncompressedSize,
	}
	result.Hashed = len(firstDoc.hashedData)
	for _, part := range firstDoc.deflatedParts {
		result.Hashed += part.hashedSize
	}

	result.P50, result.P99 = verdicts.latencies().percentiles(time.Microsecond, 0)
	return result, verdicts.ratioTo(raw), nil
}

// newRawWorkload returns a workload that performs only the operations that no verdict can avoid:
// decompression, SM3 over referenced data, and the document's own SM2 verification. It calls the
// libraries directly and reuses buffers. Certificate chains and seal makers are excluded, because
// all documents of an issuer share them.
func newRawWorkload(documents []*document) *workload {
	return newWorkload(coreCount(), 1, func(worker int) func() error {
		var source strings.Reader
		inflater := flate.NewReader(&source)
		buffer := make([]byte, 64<<10)
		return cycle(documents, worker*workerStride, func(doc *document) error {
			for _, part := range doc.deflatedParts {
				source.Reset(part.data)
				hash := sm3.New()
				err := inflater.(flate.Resetter).Reset(&source, nil)
				for err == nil {
					var n int
					n, err = inflater.Read(buffer)
					if part.hashedSize > 0 {
						hash.Write(buffer[:n])
					}
				}

				if err != io.EOF {
					return err
				}

				if part.hashedSize > 0 {
					hash.Sum(buffer[:0])
				}
			}

			if doc.hashedData != nil {
				buffer[0] ^= sm3.Sum(doc.hashedData)[0]
			}

			return doc.signature.verifyWithLibrary()
		})
	})
}
