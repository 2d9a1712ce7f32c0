// Package sealedfile checks whether a sealed OFD or PDF file is intact, without a node. It gives the
// same answers as `hutong verify` without a node:
//
//	result, err := sealedfile.Check(ctx, data, sealedfile.Options{Roots: roots})
//	if err == nil && result.Outcome == sealedfile.Intact {
//		fmt.Println("sealed by", result.Signers[0].Name)
//	}
//
// Intact does not mean valid. The package does not use the network, so it knows nothing about
// revocations or who may issue a credential. Without [Options.Roots], anybody can create an intact
// file under any name.
//
// The package reads OFD (GB/T 33190) and PDF (ISO 32000) files that carry electronic seals
// (GB/T 38540, GM/T 0031) or signed messages (GB/T 35275, RFC 5652).
package sealedfile

import (
	"context"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/verdict"
)

// MaxSize is the size of the largest file that [Check] reads, in bytes.
const MaxSize = formats.MaxFileSize

// Options are the optional inputs of [Check].
type Options struct {
	// Roots must confirm the first signer. If Roots is nil, the signer's identity is not checked.
	Roots *Roots
	// Now is compared with the dates that the file states. The default is the current time.
	Now time.Time
	// Extension is the extension of the file's name, such as "pdf" or ".pdf". Set it if people will
	// open the file under that name: content that a viewer would take for something else is then
	// NotRead. With "zip", "eml" or "json", only the sealed file inside the container is checked.
	Extension string
	// Disclose adds the signed fields, which are personal data, to the verdict.
	Disclose bool
}

// A Result is what a file shows by itself. Only the Outcome decides; the other fields explain it.
type Result struct {
	Outcome Outcome
	// Signers lists the first signer, and then those who may have changed the content afterwards. It is
	// empty unless their signatures match the whole content. An Intact file has exactly one.
	Signers []Signer
	// NotChecked lists what could still make the file unacceptable, even if it is Intact.
	NotChecked []Aspect

	// Verdict has the reasons, in Chinese and English. Its result is never verdict.Valid.
	Verdict *verdict.Verdict
	// Report is nil unless the input is a sealed file with a readable signature.
	Report *Report
}

// Check checks the content of an untrusted OFD or PDF file. It is safe for concurrent use, and does not
// modify or retain a byte slice.
//
// A bad file is a result, not an error. That includes a file that is larger than [MaxSize] or needs
// more work than [verdict.MaxWork]. The only error is that of ctx, which comes with the zero Result.
func Check[Bytes ~[]byte | ~string](ctx context.Context, content Bytes, opts Options) (Result, error) {
	if opts.Now.IsZero() {
		opts.Now = time.Now()
	}

	input := verdict.Input{
		Request: verdict.Request{As: strings.TrimPrefix(opts.Extension, "."), Disclose: opts.Disclose},
		Now:     trust.TimeOf(opts.Now),
		Budget:  budget.New(verdict.MaxWork, ctx.Done()),
	}
	parsed, readErr := parse(content, input)
	v, report := inspect(parsed, readErr, input, opts.Roots)
	if err := ctx.Err(); err != nil {
		return Result{}, err
	}

	result := Result{
		Outcome:    outcomeOf(v, report),
		NotChecked: uncheckedAspects(v, report),
		Verdict:    v,
		Report:     report,
	}
	if report != nil && report.IsCoveredByAnySigner() {
		result.Signers = distinctSigners(parsed.Signer, report.laterCerts)
	}

	return result, nil
}

func parse[Bytes ~[]byte | ~string](content Bytes, input verdict.Input) (*credential.Credential, error) {
	if len(content) > MaxSize {
		return nil, trust.Refuse(trust.TooLarge, "the credential exceeds %d bytes", MaxSize)
	}

	return formats.ReadAs(string(content), input.As, input.Budget)
}
