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

// A Signer is a certificate in the role in which it took part in a sealed file.
type Signer struct {
	Certificate *certs.Certificate
	Role        list.Role
}

// Signers is what a trust list must contain for one sealed file to pass.
type Signers struct {
	All            []Signer // the file's first signer comes first
	Authority      string   // the credit code in the file or in the first signer's certificate, or ""
	Types, Formats []string
}

// ReadSigners surveys a single file as Read does. If the file does not count as a sample, it
// returns nil and the reason.
func ReadSigners(ctx context.Context, path string) (*Signers, phrase.Text) {
	sample, reason := readSample(path, nil, budget.New(verdict.MaxWork, ctx.Done()))
	if sample == nil {
		return nil, reason
	}

	survey := &Survey{seen: map[sightingKey]*sighting{}}
	survey.add(sample)

	signers := &Signers{All: []Signer{{sample.chain[0], list.RoleIssuer}}}
	for key, seen := range survey.seen {
		if !seen.signedFirst {
			signers.All = append(signers.All, Signer{seen.certificate, key.role})
			continue
		}

		signers.Authority = key.authority
		signers.Types = slices.Sorted(maps.Keys(seen.types))
		signers.Formats = slices.Sorted(maps.Keys(seen.formats))
	}

	slices.SortFunc(signers.All[1:], func(a, b Signer) int {
		return cmp.Or(cmp.Compare(a.Role, b.Role), bytes.Compare(a.Certificate.Raw, b.Certificate.Raw))
	})

	return signers, phrase.Text{}
}

// CertificateFiles returns the files below a folder that Read takes for certificates. If path is
// not a folder, it returns path itself, whatever its extension.
func CertificateFiles(ctx context.Context, path string) (files []string, _ error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}

	if !info.IsDir() {
		return []string{path}, nil
	}

	err = walk(ctx, []string{path}, true, func(file string) { files = append(files, file) })
	return files, err
}
