package enrol

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/tools/connector/samples"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/review"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A Survey is what a set of files says about a province's signers.
type Survey struct {
	// The number of files read, and of the licences among them that count as samples.
	FileCount, LicenceCount int
	SkipGroups              []*SkipGroup // the skipped files, grouped by reason
	Register                *Register    // may be nil

	certificates     []*certs.Certificate // from certificate files, and from the chains that credentials carry
	bareCertificates []*certs.Certificate // from certificate files, without the CAs
	statsBySigner    map[signerID]*signerStats
}

// A SkipGroup counts the files that were skipped for the same reason.
type SkipGroup struct {
	Reason  phrase.Text `json:"reason"`
	Files   int         `json:"files"`
	Example string      `json:"example"` // the first path in alphabetical order
	Paths   []string    `json:"paths"`   // all the paths, sorted
}

// A signerID identifies a signer's row. It includes the authority that the licences name, so a
// licence that names a different authority adds nothing to the row.
type signerID struct {
	certDigest trust.Digest
	role       list.Role
	authority  string
}

// signerStats summarises the samples of one row.
type signerStats struct {
	certificate                 *certs.Certificate
	isAuthorityClaimed          bool // the samples name the authority
	isAuthoritySealed           bool // some sample names it under its seal, and not only by its folder
	isFirstSigner               bool // the signer issued a sample, and is not just an additional signer
	sampleCount                 int
	firstSignedAt, lastSignedAt trust.Time
	types, formats              map[string]bool
	seals                       map[trust.Subject]bool // for an issuer: the seals that it used
	madeSealAfterExpiry         bool                   // a seal maker used its expired certificate
	sealUsers                   map[signerID]bool      // for a seal maker: the signers whose signatures cover its seals
}

// A sample is a licence whose signature verifies.
type sample struct {
	*credential.Credential
	chain   []*certs.Certificate
	parties []credential.Party
}

var certificateExtensions = []string{".pem", ".cer", ".crt", ".der", ".p7b", ".p7c"}

// SurveyFiles surveys the files at and below paths. Certificate files are recognised by their
// extension, and every other file is read as a credential. It calls progress after each file, never
// concurrently. It fails if a directory cannot be read.
//
// register may be nil. With one, a licence that names no authority belongs to the authority after
// whose code its folder is named.
func SurveyFiles(
	ctx context.Context,
	paths []string,
	register *Register,
	progress func(done, total uint64),
) (*Survey, error) {
	var totalFiles uint64
	for _, wantCertificates := range []bool{true, false} {
		if err := walkFiles(ctx, paths, wantCertificates, func(string) { totalFiles++ }); err != nil {
			return nil, err
		}
	}

	survey := &Survey{Register: register, statsBySigner: map[signerID]*signerStats{}}
	err := walkFiles(ctx, paths, true, func(path string) {
		survey.FileCount++
		certificates, skipReason := readCertificates(path)
		if len(certificates) == 0 {
			survey.recordSkippedFile(path, skipReason)
		}

		survey.addCertificates(certificates)
		progress(uint64(survey.FileCount), totalFiles)
	})
	if err != nil {
		return nil, err
	}

	knownCerts := slices.Clone(survey.certificates)
	survey.bareCertificates = slices.DeleteFunc(slices.Clone(knownCerts), func(c *certs.Certificate) bool {
		return c.IsCA
	})

	pathCh := make(chan string)
	var workers sync.WaitGroup
	var mu sync.Mutex // guards survey
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for path := range pathCh {
				sample, skipReason := readSample(path, knownCerts, budget.New(verdict.MaxWork, ctx.Done()))
				mu.Lock()
				survey.FileCount++
				if sample == nil {
					survey.recordSkippedFile(path, skipReason)
				} else {
					survey.addSample(sample, filepath.Base(filepath.Dir(path)))
				}

				progress(uint64(survey.FileCount), totalFiles)
				mu.Unlock()
			}
		})
	}

	err = walkFiles(ctx, paths, false, func(path string) { pathCh <- path })
	close(pathCh)
	workers.Wait()
	if err == nil && len(survey.statsBySigner) >= maxRows {
		err = errTooManyRows
	}

	for _, group := range survey.SkipGroups {
		slices.Sort(group.Paths)
	}

	slices.SortFunc(
		survey.SkipGroups,
		func(a, b *SkipGroup) int { return strings.Compare(a.Reason.Format, b.Reason.Format) },
	)
	return survey, err
}

// walkFiles visits either the certificate files or all other files. It follows links to files, and
// to the directories in paths.
func walkFiles(ctx context.Context, paths []string, wantCertificates bool, visit func(path string)) error {
	for _, root := range paths {
		if info, err := os.Stat(root); err == nil && info.IsDir() {
			root += string(filepath.Separator)
		}

		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil ||
				slices.Contains(certificateExtensions, strings.ToLower(filepath.Ext(path))) != wantCertificates {
				return err
			}

			if filepath.Base(path) == samples.WantedFile { // not a sample, and nothing that needs attention
				return nil
			}

			if info, err := os.Stat(path); err != nil || info.Mode().IsRegular() {
				visit(path)
			}

			return ctx.Err()
		})
		if err != nil {
			return err
		}
	}

	return ctx.Err()
}

var (
	privateKeyExtensions = []string{".key", ".pfx", ".p12", ".jks"}
	privateKeyReason     = phrase.New("contains a private key; delete the file, and tell its owner")
)

func isPrivateKey(path string, file []byte) bool {
	return slices.Contains(privateKeyExtensions, strings.ToLower(filepath.Ext(path))) ||
		bytes.Contains(file, []byte("PRIVATE KEY-----"))
}

// explainUnreadable returns why a file is skipped, without its name, so that files with one reason form a group.
func explainUnreadable(err error) phrase.Text {
	if tooLarge, ok := errors.AsType[*userfile.TooLargeError](err); ok {
		return phrase.New("the file exceeds %d bytes", tooLarge.Limit)
	}

	return phrase.New("the file cannot be read")
}

// readCertificates returns the certificates in a file, or the reason why the file is skipped.
func readCertificates(path string) ([]*certs.Certificate, phrase.Text) {
	file, err := userfile.Read(path, userfile.MaxSmallBytes)
	if err != nil {
		return nil, explainUnreadable(err)
	}

	if isPrivateKey(path, file) {
		return nil, privateKeyReason
	}

	certificates, err := certs.ParseFile(file)
	if err != nil || len(certificates) == 0 {
		return nil, phrase.New("no readable certificate")
	}

	return certificates, phrase.Text{}
}

// readSample returns the licence in a file, or the reason why the file does not count as a sample.
func readSample(path string, knownCerts []*certs.Certificate, workBudget *budget.Budget) (*sample, phrase.Text) {
	file, err := userfile.Read(path, formats.MaxFileSize)
	if err != nil {
		return nil, explainUnreadable(err)
	}

	cred, err := formats.ReadAs(string(file), strings.TrimPrefix(filepath.Ext(path), "."), workBudget)
	if err == nil && cred.File != nil {
		err = cred.File.SignatureErr
	}

	if errors.Is(err, credential.ErrRewritten) {
		return nil, phrase.New("the PDF was re-saved; use the file as it was issued")
	} else if errors.As(err, new(credential.UnacceptedFormError)) {
		return nil, phrase.New("signed or packed in a form that is not accepted")
	} else if err != nil && isPrivateKey(path, file) {
		return nil, privateKeyReason
	} else if err != nil {
		return nil, phrase.New("not a signed credential in a known format")
	}

	licence := &sample{Credential: cred}
	for _, der := range cred.Chain {
		cert, err := certs.Parse(der)
		if err != nil {
			break
		}

		licence.chain = append(licence.chain, cert)
	}

	if len(licence.chain) == 0 {
		return nil, phrase.New("the credential carries no certificate")
	}

	isIntact := cred.VerifiesUnder(licence.chain[0])
	if isIntact && cred.SealedDocument != nil {
		licence.parties, isIntact = cred.SealedDocument.Parties(knownCerts)
	}

	switch {
	case cred.HasUnacceptedAlgorithm:
		return nil, phrase.New("signed with an algorithm that is not accepted, such as SHA-1")
	case !isIntact:
		return nil, phrase.New("a signature does not verify, or does not cover the data")
	case cred.IsCopy():
		return nil, phrase.New("an annotated copy, which its issuer may not have sealed")
	case !cred.IssuedAt.IsZero() && !licence.chain[0].InForce(cred.IssuedAt):
		return nil, phrase.New("signed while its certificate was not in force")
	}

	return licence, phrase.Text{}
}

func (s *Survey) recordSkippedFile(path string, reason phrase.Text) {
	index := slices.IndexFunc(
		s.SkipGroups,
		func(group *SkipGroup) bool { return group.Reason.Format == reason.Format },
	)
	if index < 0 {
		index = len(s.SkipGroups)
		s.SkipGroups = append(s.SkipGroups, &SkipGroup{Reason: reason, Example: path})
	}

	s.SkipGroups[index].Files++
	s.SkipGroups[index].Paths = append(s.SkipGroups[index].Paths, path)
	s.SkipGroups[index].Example = min(s.SkipGroups[index].Example, path)
}

func (s *Survey) addCertificates(certificates []*certs.Certificate) {
	for _, c := range certificates {
		if len(s.certificates) < maxRows &&
			!slices.ContainsFunc(s.certificates, func(k *certs.Certificate) bool { return k.Digest() == c.Digest() }) {
			s.certificates = append(s.certificates, c)
		}
	}
}

// addSample counts a sample. Only the sample's issuer gains its credential type.
func (s *Survey) addSample(sample *sample, folderName string) {
	s.LicenceCount++
	s.addCertificates(sample.chain[1:])
	claimedAuthority := sample.Authority
	if licence, _, err := identifier.ParseLicence(sample.Identifier); err == nil && claimedAuthority == "" {
		claimedAuthority = licence.Issuer
	}

	isAuthoritySealed := review.IsCreditCode(claimedAuthority)
	if s.Register != nil && !isAuthoritySealed {
		claimedAuthority = folderName
	}

	issuerID, issuerStats := s.recordSigner(sample, sample.chain[0], list.RoleIssuer, claimedAuthority)
	issuerStats.isFirstSigner = true
	issuerStats.isAuthoritySealed = issuerStats.isAuthoritySealed || isAuthoritySealed
	if national.IsValidType(sample.Type) && len(issuerStats.types) < list.MaxCredentialTypes {
		issuerStats.types[sample.Type] = true
	}

	for _, seal := range sample.Seals {
		if seal.Additional == nil {
			issuerStats.seals[seal.Subject] = true
		}
	}

	for _, party := range sample.parties {
		switch party.Role {
		case credential.RoleSealMaker:
			_, makerStats := s.recordSigner(sample, party.Certificate, list.RoleSealMaker, "")
			makerStats.madeSealAfterExpiry = makerStats.madeSealAfterExpiry || party.MadeSealAfterExpiry
			if party.IsCovered {
				makerStats.sealUsers[issuerID] = true
			}
		case credential.RoleTimestamper:
			s.recordSigner(sample, party.Certificate, list.RoleTimestamp, "")
		case credential.RoleCosigner:
			// Names do not distinguish an authority's second key from a holder's, so a person
			// decides.
			s.recordSigner(sample, party.Certificate, list.RoleIssuer, "")
		}
	}
}

// recordSigner counts sample towards the row of cert in the given role. If claimedAuthority is not
// a credit code, the authority is the one that cert names.
func (s *Survey) recordSigner(
	sample *sample,
	cert *certs.Certificate,
	role list.Role,
	claimedAuthority string,
) (signerID, *signerStats) {
	id := signerID{certDigest: cert.Digest(), role: role}
	if review.IsCreditCode(claimedAuthority) {
		id.authority = claimedAuthority
	} else if code := review.OwnerOf(cert).Code; review.IsCreditCode(code) {
		id.authority = code
	}

	stats := s.statsBySigner[id]
	if stats == nil {
		stats = &signerStats{
			certificate: cert,
			types:       map[string]bool{},
			formats:     map[string]bool{},
			seals:       map[trust.Subject]bool{},
			sealUsers:   map[signerID]bool{},
		}
		if len(s.statsBySigner) < maxRows { // otherwise SurveyFiles fails
			s.statsBySigner[id] = stats
		}
	}

	stats.sampleCount++
	stats.isAuthorityClaimed = stats.isAuthorityClaimed || review.IsCreditCode(claimedAuthority)
	stats.formats[sample.Format] = true
	stats.lastSignedAt = max(stats.lastSignedAt, sample.IssuedAt)
	if stats.firstSignedAt.IsZero() || (!sample.IssuedAt.IsZero() && sample.IssuedAt < stats.firstSignedAt) {
		stats.firstSignedAt = sample.IssuedAt
	}

	return id, stats
}
