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
// file under any name. With them, so can any customer of your CAs under their own name, so also
// compare the signer with the issuer that you expect.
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
	// NotRead.
	Extension string
	// OpenContainers checks the sealed file inside an archive, e-mail or JSON document, if Extension is
	// "zip", "eml" or "json". The outcome then says nothing about the rest of the container.
	OpenContainers bool
	// Disclose adds the signed fields, which are personal data, to the verdict.
	Disclose bool
}

// declaredKind returns the argument for formats.ReadAs, which opens any container that is declared.
// Whoever uploads a file chooses its extension, so the extension alone must not do that.
func (o Options) declaredKind() string {
	kind := strings.ToLower(strings.TrimPrefix(o.Extension, "."))
	isContainer := kind == formats.AsZip || kind == formats.AsMail || kind == formats.AsJSON
	if isContainer && !o.OpenContainers {
		return ""
	}

	return kind
}

// A Result is what a file shows by itself.
type Result struct {
	Outcome Outcome
	// Signers lists the first signer, and then those who may have changed the content afterwards. It is
	// empty unless their signatures match the whole content. An Intact file has exactly one, because
	// co-signers are omitted if the first signer signed again after them.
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
		Request: verdict.Request{As: opts.declaredKind(), Disclose: opts.Disclose},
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
