package enrol

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"os"
	"slices"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A Signer is a certificate together with the role that it played in a sealed file.
type Signer struct {
	Certificate *certs.Certificate
	Role        list.Role
}

// FileSigners is what a trust list must contain for one sealed file to pass.
type FileSigners struct {
	Signers        []Signer // the file's first signer comes first
	Authority      string   // the credit code in the file or in the first signer's certificate, or ""
	Types, Formats []string
}

// ReadSigners surveys a single file as SurveyFiles does. If the file does not count as a sample, it
// returns nil and the reason.
func ReadSigners(ctx context.Context, path string) (*FileSigners, phrase.Text) {
	sample, reason := readSample(path, nil, budget.New(verdict.MaxWork, ctx.Done()))
	if sample == nil {
		return nil, reason
	}

	survey := &Survey{statsBySigner: map[signerID]*signerStats{}}
	survey.addSample(sample, "")

	signers := &FileSigners{Signers: []Signer{{sample.chain[0], list.RoleIssuer}}}
	for signer, stats := range survey.statsBySigner {
		if !stats.isFirstSigner {
			signers.Signers = append(signers.Signers, Signer{stats.certificate, signer.role})
			continue
		}

		signers.Authority = signer.authority
		signers.Types = slices.Sorted(maps.Keys(stats.types))
		signers.Formats = slices.Sorted(maps.Keys(stats.formats))
	}

	slices.SortFunc(signers.Signers[1:], func(a, b Signer) int {
		return cmp.Or(cmp.Compare(a.Role, b.Role), bytes.Compare(a.Certificate.Raw, b.Certificate.Raw))
	})

	return signers, phrase.Text{}
}

// CertificateFiles returns the files below a folder that SurveyFiles treats as certificate files.
// If path is not a folder, it returns path itself, whatever its extension.
func CertificateFiles(ctx context.Context, path string) (files []string, _ error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}

	if !info.IsDir() {
		return []string{path}, nil
	}

	err = walkFiles(ctx, []string{path}, true, func(file string) { files = append(files, file) })
	return files, err
}
