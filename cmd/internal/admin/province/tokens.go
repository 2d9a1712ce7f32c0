package province

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// AuthoritiesWithoutToken returns the sorted codes of the imported authorities that can report
// statuses and have no entry for a program in access.yaml. An officer's entry does not count,
// unless it has the name that CreateAuthorityProfiles would use.
//
// A token may be absent on purpose, so renewals are ignored. So are anchors that were already in the
// draft, unless their authority is in no signed list yet: its import may have been interrupted.
func (p *Province) AuthoritiesWithoutToken(plan *ImportPlan) (authorities []string, err error) {
	principals, err := p.accessFile.Principals()
	if err != nil {
		return nil, err
	}

	hasToken := map[string]bool{}
	for _, principal := range principals {
		if principal.Machine || principal.Name == principal.Authority {
			hasToken[principal.Authority] = true
		}
	}

	isInSignedList := map[string]bool{}
	if signedList := p.TrustList.NewestSignedList(); signedList != nil {
		for i := range signedList.Anchors {
			isInSignedList[signedList.Anchors[i].Authority] = true
		}
	}

	for _, r := range plan.Results {
		if r.IsRenewal() || (!r.IsNew && isInSignedList[r.Anchor.Authority]) {
			continue
		}

		anchor := &r.Anchor
		reportsStatuses := anchor.StatusSigner == list.SignerOperator || anchor.StatusCoverage.Kind == list.CoverageLog
		if reportsStatuses && anchor.Status == list.Granted && review.IsCreditCode(anchor.Authority) &&
			!hasToken[anchor.Authority] {
			authorities = append(authorities, anchor.Authority)
		}
	}

	slices.Sort(authorities)
	return slices.Compact(authorities), nil
}

// AuthoritiesToGetToken returns those of AuthoritiesWithoutToken for which an enrolment creates a token.
//
// An authority without a heartbeat interval may still use commands or an export, so it normally gets
// one too. But a token that bypasses the second officer must not be created just in case.
func (p *Province) AuthoritiesToGetToken(plan *ImportPlan) ([]string, error) {
	authorities, err := p.AuthoritiesWithoutToken(plan)
	if err != nil {
		return nil, err
	}

	if p.TrustList.Draft.ApprovalAbove > 0 {
		return plan.WithoutBrowserOnly(authorities), nil
	}

	return authorities, nil
}

// WithoutBrowserOnly returns the authorities that do not work only in the browser: they have a
// heartbeat interval, or sign their own statuses. The others need no token for a connector.
func (p *ImportPlan) WithoutBrowserOnly(authorities []string) []string {
	usesProgram := map[string]bool{}
	for i := range p.draft.Anchors {
		a := &p.draft.Anchors[i]
		signsStatuses := a.StatusCoverage.Kind == list.CoverageLog && a.StatusSigner != list.SignerOperator
		if a.StatusCoverage.Interval > 0 || signsStatuses {
			usesProgram[a.Authority] = true
		}
	}

	return slices.DeleteFunc(slices.Clone(authorities), func(code string) bool { return !usesProgram[code] })
}

// CreateAuthorityProfiles calls CreateProfiles with a machine for each authority. It is named after
// the authority's code or, if sheetName is not empty, as by SheetPrincipal.
func (p *Province) CreateAuthorityProfiles(dir, sheetName string, authorities []string, onProgress func(int)) error {
	principals := make([]access.Principal, len(authorities))
	for i, code := range authorities {
		principals[i] = importedPrincipal(code)
		if sheetName != "" {
			principals[i] = SheetPrincipal(sheetName, code)
		}
	}

	return p.CreateProfiles(dir, principals, onProgress)
}

// CreateProfiles creates a token for each principal, in dir/NAME.profile. The
// files are durable before access.yaml names their digests, so the caller can retry after a crash.
// An existing file is never reused, because its token may have been removed after a leak.
// onProgress is called with the number of files written so far.
func (p *Province) CreateProfiles(dir string, principals []access.Principal, onProgress func(done int)) error {
	if len(principals) == 0 {
		return nil
	}

	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("creating a directory: %w", err)
	}

	writtenCount := 0
	return p.accessFile.Add(principals, func(principal access.Principal, token string) error {
		onProgress(writtenCount)
		writtenCount++
		return p.WriteProfile(filepath.Join(dir, principal.Name+".profile"), principal.Name, token)
	})
}

// importedPrincipal returns the access entry that an import creates for an authority, without a digest.
func importedPrincipal(authority string) access.Principal {
	return access.Principal{Name: authority, Authority: authority, Machine: true}
}

// SheetPrincipal returns the access entry for the program of an authority in the named spreadsheet,
// without a digest.
func SheetPrincipal(sheetName, authority string) access.Principal {
	return access.Principal{Name: sheetName + "-" + authority, Authority: authority, Machine: true}
}

// SheetNameOf returns the name of the spreadsheet for which SheetPrincipal would return entry, or "".
func SheetNameOf(entry access.Principal) string {
	sheetName := strings.TrimSuffix(entry.Name, "-"+entry.Authority)
	want := SheetPrincipal(sheetName, entry.Authority)
	want.Digest = entry.Digest
	if !entry.Equal(want) {
		return ""
	}

	return sheetName
}

// WriteProfile writes a profile for the province's nodes, including token unless it is empty.
func (p *Province) WriteProfile(path, name, token string) error {
	newProfile, err := p.NewProfile(name, token)
	if err != nil {
		return err
	}

	return profile.Write(path, newProfile)
}

// IsProfileInUse reports whether there is a file at path that a new profile must not replace. A
// profile of this province may be replaced if its token is not in the draft: that token was
// removed, or an interrupted command never added it.
func (p *Province) IsProfileInUse(path string) bool { return p.NewProfileCheck()(path) }

// NewProfileCheck returns a function like IsProfileInUse that reads the draft only once.
func (p *Province) NewProfileCheck() func(path string) bool {
	principals, listErr := p.accessFile.Principals()
	return func(path string) bool {
		oldProfile, err := profile.Read(path)
		if err != nil {
			return !errors.Is(err, fs.ErrNotExist)
		}

		digest := sm3.Sum([]byte(oldProfile.Token)).String()
		return listErr != nil ||
			oldProfile.Province != p.Code ||
			slices.ContainsFunc(principals, func(e access.Principal) bool { return e.Digest == digest })
	}
}

// LeftoverProfiles returns the relative paths of the profiles with a token in the key directory or
// one level below it. It omits the operator's own profile and any files that it cannot read.
func (p *Province) LeftoverProfiles() (paths []string) {
	for _, pattern := range []string{"*.profile", "*/*.profile"} {
		names, _ := fs.Glob(os.DirFS(p.path(".")), pattern) // fails only for a malformed pattern
		for _, name := range names {
			candidate, err := profile.Read(p.path(name))
			if err == nil && candidate.Token != "" && name != profile.FileName {
				paths = append(paths, name)
			}
		}
	}

	return paths
}
