package samples

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/review"
	"github.com/hutong-project/hutong/trust/sealedfile"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A sealedFile is an intact file that can serve as a sample.
type sealedFile struct {
	content                []byte
	format                 string
	authority, licenceType string // as the file states them; either may be empty
	// combination is the same for all files that need the same anchors and grants.
	combination trust.Digest
}

// readSealedFile returns nil unless path is a regular file whose whole content is sealed and intact.
// It also refuses what an enrolment would skip, so that such a file does not take a good one's place.
func readSealedFile(ctx context.Context, path string) *sealedFile {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // opening a pipe would hang
		return nil
	}

	content, err := userfile.Read(path, sealedfile.MaxSize)
	if err != nil {
		return nil
	}

	cred, err := formats.ReadAs(string(content), "", budget.New(verdict.MaxWork, ctx.Done()))
	if err != nil || cred.IsCopy() || !isIntact(ctx, content, cred.Format) {
		return nil
	}

	file := &sealedFile{content: content, format: cred.Format, licenceType: cred.Type}
	licence, _, _ := identifier.ParseLicence(cred.Identifier)
	for _, code := range []string{licence.Issuer, cred.Authority} {
		if review.IsCreditCode(code) {
			file.authority = code
		}
	}

	description := fmt.Appendf(nil, "%q %q %q %x", file.format, file.licenceType, file.authority, cred.Chain)
	if cred.SealedDocument != nil {
		parties, areIntact := cred.SealedDocument.Parties(nil)
		if !areIntact {
			return nil
		}

		for _, party := range parties {
			description = fmt.Appendf(description, " %v %s", party.Role, party.Certificate.Digest())
		}
	}

	file.combination = sm3.Sum(description)
	return file
}

func isIntact(ctx context.Context, content []byte, format string) bool {
	result, err := sealedfile.Check(ctx, content, sealedfile.Options{Extension: strings.ToLower(format)})
	if err != nil || result.Outcome != sealedfile.Intact {
		return false
	}

	return !slices.Contains(result.NotChecked, sealedfile.SurroundingContent) &&
		!slices.Contains(result.NotChecked, sealedfile.CertificatePeriod)
}

// A folder receives the samples. Its root refuses any link that leads outside. It is safe for
// concurrent use.
type folder struct {
	root *os.Root
	mu   sync.Mutex // held from the test for a sample's name until the sample is written
}

// addSample writes a file unless the folder has its combination. The original name is not kept,
// because files are often named after their holders. authority may be empty.
func (f *folder) addSample(authority string, file *sealedFile) (isNew bool, _ error) {
	name := filepath.Join(authority, fmt.Sprintf("%x.%s", file.combination[:12], strings.ToLower(file.format)))
	f.mu.Lock()
	defer f.mu.Unlock()

	if _, err := f.root.Lstat(name); err == nil {
		return false, nil
	}

	if err := f.root.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return false, err
	}

	return true, f.write(name, file.content)
}

// write gives a file its name only once it is complete, because a later run would not replace it.
func (f *folder) write(name string, content []byte) error {
	temporaryName := ".incomplete-" + rand.Text()
	err := f.root.WriteFile(temporaryName, content, 0o600)
	if err == nil {
		err = f.root.Rename(temporaryName, name)
	}

	return errors.Join(err, f.root.RemoveAll(temporaryName))
}
