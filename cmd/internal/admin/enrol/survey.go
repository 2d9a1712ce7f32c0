package enrol

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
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
	Files, Licences int        // all files that were read, and the licences among them that count
	Skipped         []*Skipped // by reason

	certificates []*certs.Certificate // from files of certificates, and the chains that credentials carry
	seen         map[sightingKey]*sighting
}

// Skipped counts the files that contribute nothing for one reason.
type Skipped struct {
	Reason  phrase.Text `json:"reason"`
	Files   int         `json:"files"`
	Example string      `json:"example"` // the first path in alphabetical order
}

// A sightingKey includes the authority that the licences name, so a licence that names another adds
// nothing to a signer's row.
type sightingKey struct {
	certificate trust.Digest
	role        list.Role
	authority   string
}

// A sighting sums up the samples of one row.
type sighting struct {
	certificate    *certs.Certificate
	claimed        bool // the samples name the authority
	signedFirst    bool // it is the issuer of a sample, and not only a further signer
	samples        int
	first, last    trust.Time
	types, formats map[string]bool
	late           bool                 // of a seal maker: it made a seal after its certificate had expired
	vouchers       map[sightingKey]bool // of a seal maker: the signers whose signatures cover its seals
}

// A sample is a licence whose signature verifies.
type sample struct {
	*credential.Credential
	chain   []*certs.Certificate
	parties []credential.Party
}

var certificateExtensions = []string{".pem", ".cer", ".crt", ".der", ".p7b", ".p7c"}

// Read surveys the files at and below paths. Files of certificates are known by their extension,
// and every other file is read as a credential. It calls progress after each file, never
// concurrently. It fails if a directory cannot be read.
func Read(ctx context.Context, paths []string, progress func(done, total uint64)) (*Survey, error) {
	var total uint64
	for _, certificates := range []bool{true, false} {
		if err := walk(ctx, paths, certificates, func(string) { total++ }); err != nil {
			return nil, err
		}
	}

	s := &Survey{seen: map[sightingKey]*sighting{}}
	err := walk(ctx, paths, true, func(path string) {
		s.Files++
		all, err := keydir.ParseFile(path, certs.ParseFile)
		if err != nil {
			s.skip(path, phrase.New("no readable certificate"))
		}

		s.addCertificates(all)
		progress(uint64(s.Files), total)
	})
	if err != nil {
		return nil, err
	}

	known := slices.Clone(s.certificates)
	files := make(chan string)
	var workers sync.WaitGroup
	var mu sync.Mutex // guards s
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for path := range files {
				x, why := readSample(path, known, budget.New(verdict.MaxWork, ctx.Done()))
				mu.Lock()
				s.Files++
				if x == nil {
					s.skip(path, why)
				} else {
					s.add(x)
				}

				progress(uint64(s.Files), total)
				mu.Unlock()
			}
		})
	}

	err = walk(ctx, paths, false, func(path string) { files <- path })
	close(files)
	workers.Wait()
	if err == nil && len(s.seen) >= maxRows {
		err = errTooManyRows
	}

	slices.SortFunc(s.Skipped, func(a, b *Skipped) int { return strings.Compare(a.Reason.Format, b.Reason.Format) })
	return s, err
}

// walk visits either the files of certificates or the others. It follows links to files, and to the
// directories in paths.
func walk(ctx context.Context, paths []string, certificates bool, visit func(path string)) error {
	for _, root := range paths {
		if info, err := os.Stat(root); err == nil && info.IsDir() {
			root += string(filepath.Separator)
		}

		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil ||
				slices.Contains(certificateExtensions, strings.ToLower(filepath.Ext(path))) != certificates {
				return err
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

// readSample returns the licence in a file, or why it does not count.
func readSample(path string, known []*certs.Certificate, work *budget.Budget) (*sample, phrase.Text) {
	file, err := keydir.Read(path)
	if err != nil {
		return nil, phrase.New("the file cannot be read")
	}

	c, err := formats.ReadAs(string(file), strings.TrimPrefix(filepath.Ext(path), "."), work)
	if err == nil && c.File != nil {
		err = c.File.SignatureErr
	}

	if errors.Is(err, credential.ErrRewritten) {
		return nil, phrase.New("a PDF that was saved anew; use the file as it was issued")
	} else if errors.As(err, new(credential.UnacceptedFormError)) {
		return nil, phrase.New("signed or packed in a form that is not accepted")
	} else if err != nil {
		return nil, phrase.New("not a signed credential in a known format")
	}

	x := &sample{Credential: c}
	for _, der := range c.Chain {
		carried, err := certs.Parse(der)
		if err != nil {
			break
		}

		x.chain = append(x.chain, carried)
	}

	if len(x.chain) == 0 {
		return nil, phrase.New("the credential carries no certificate")
	}

	intact := x.chain[0].Verify(certs.Algorithm(c.Algorithm), c.Message, c.Signature)
	if intact && c.SealedDocument != nil {
		x.parties, intact = c.SealedDocument.Parties(known)
	}

	switch {
	case c.HasUnacceptedAlgorithm:
		return nil, phrase.New("signed with an algorithm that is not accepted, such as SHA-1")
	case !intact:
		return nil, phrase.New("a signature does not verify, or does not cover the data")
	case c.IsCopy():
		return nil, phrase.New("an annotated copy, which its issuer may not have sealed")
	case !c.IssuedAt.IsZero() && !x.chain[0].InForce(c.IssuedAt):
		return nil, phrase.New("signed while its certificate was not in force")
	}

	return x, phrase.Text{}
}

func (s *Survey) skip(path string, why phrase.Text) {
	at := slices.IndexFunc(s.Skipped, func(k *Skipped) bool { return k.Reason.Format == why.Format })
	if at < 0 {
		at = len(s.Skipped)
		s.Skipped = append(s.Skipped, &Skipped{Reason: why, Example: path})
	}

	s.Skipped[at].Files++
	s.Skipped[at].Example = min(s.Skipped[at].Example, path)
}

func (s *Survey) addCertificates(all []*certs.Certificate) {
	for _, c := range all {
		if len(s.certificates) < maxRows &&
			!slices.ContainsFunc(s.certificates, func(k *certs.Certificate) bool { return k.Digest() == c.Digest() }) {
			s.certificates = append(s.certificates, c)
		}
	}
}

// add counts a sample. Only its issuer gains a type.
func (s *Survey) add(x *sample) {
	s.Licences++
	s.addCertificates(x.chain[1:])
	claimed := x.Authority
	if licence, _, err := identifier.ParseLicence(x.Identifier); err == nil && claimed == "" {
		claimed = licence.Issuer
	}

	issuerKey, issuer := s.sight(x, x.chain[0], list.RoleIssuer, claimed)
	issuer.signedFirst = true
	if national.IsValidType(x.Type) && len(issuer.types) < list.MaxCredentialTypes {
		issuer.types[x.Type] = true
	}

	for _, p := range x.parties {
		switch p.Role {
		case credential.RoleSealMaker:
			_, maker := s.sight(x, p.Certificate, list.RoleSealMaker, "")
			maker.late = maker.late || p.MadeAfterExpiry
			if p.IsCovered {
				maker.vouchers[issuerKey] = true
			}
		case credential.RoleTimestamper:
			s.sight(x, p.Certificate, list.RoleTimestamp, "")
		case credential.RoleCosigner:
			// Names do not tell an authority's second key from a holder's, so a person decides.
			s.sight(x, p.Certificate, list.RoleIssuer, "")
		}
	}
}

// sight counts x for the row of c in a role. If claimed is no credit code, the authority is the one
// that c names.
func (s *Survey) sight(x *sample, c *certs.Certificate, role list.Role, claimed string) (sightingKey, *sighting) {
	key := sightingKey{certificate: c.Digest(), role: role}
	if review.IsCreditCode(claimed) {
		key.authority = claimed
	} else if code := review.OwnerOf(c).Code; review.IsCreditCode(code) {
		key.authority = code
	}

	seen := s.seen[key]
	if seen == nil {
		seen = &sighting{
			certificate: c,
			types:       map[string]bool{},
			formats:     map[string]bool{},
			vouchers:    map[sightingKey]bool{},
		}
		if len(s.seen) < maxRows { // otherwise Read fails
			s.seen[key] = seen
		}
	}

	seen.samples++
	seen.claimed = seen.claimed || review.IsCreditCode(claimed)
	seen.formats[x.Format] = true
	seen.last = max(seen.last, x.IssuedAt)
	if seen.first.IsZero() || (!x.IssuedAt.IsZero() && x.IssuedAt < seen.first) {
		seen.first = x.IssuedAt
	}

	return key, seen
}
