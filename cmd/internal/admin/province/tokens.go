package province

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// WithoutToken returns the sorted codes of the imported authorities that can state statuses and
// have no entry for a program in access.yaml. An officer's entry does not count, unless it has the
// name that AddProfiles would use.
func (p *Province) WithoutToken(i *Import) (authorities []string, err error) {
	entries, err := access.List(p.TokensFile())
	if err != nil {
		return nil, err
	}

	for _, r := range i.Results {
		a := &r.Anchor
		states := a.StatusSigner == list.SignerOperator || a.StatusCoverage.Kind == list.CoverageLog
		hasToken := slices.ContainsFunc(entries, func(e access.Principal) bool {
			return e.Authority == a.Authority && (e.Machine || e.Name == a.Authority)
		})
		if states && a.Status == list.Granted && review.IsCreditCode(a.Authority) && !hasToken {
			authorities = append(authorities, a.Authority)
		}
	}

	slices.Sort(authorities)
	return slices.Compact(authorities), nil
}

// AddProfiles creates a machine's token for each authority, in dir/CODE.profile. The files are
// durable before access.yaml names their digests, so the caller can repeat the call after a crash.
// It never reuses a file, whose token may have been removed after a leak.
func (p *Province) AddProfiles(dir string, authorities []string) error {
	if len(authorities) == 0 {
		return nil
	}

	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("creating a directory: %w", err)
	}

	all := make([]access.Principal, len(authorities))
	for i, code := range authorities {
		all[i] = access.Principal{Name: code, Authority: code, Machine: true}
	}

	return access.AddAll(p.TokensFile(), all, func(who access.Principal, token string) error {
		return p.WriteProfile(filepath.Join(dir, who.Authority+".profile"), who.Name, token)
	})
}

// WriteProfile writes a profile for the province's nodes, with a token unless that is empty.
func (p *Province) WriteProfile(path, name, token string) error {
	made, err := p.Profile(name, token)
	if err != nil {
		return err
	}

	return profile.Write(path, made)
}

// ProfileInUse reports whether there is a file at path that a new profile must not replace. It may
// replace a profile of this province whose token the draft lacks: that token was removed, or an
// interrupted command never added it.
func (p *Province) ProfileInUse(path string) bool {
	old, err := profile.Read(path)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}

	all, err := access.List(p.TokensFile())
	digest := sm3.Sum([]byte(old.Token)).String()
	return err != nil ||
		old.Province != p.Code ||
		slices.ContainsFunc(all, func(e access.Principal) bool { return e.Digest == digest })
}

// LeftProfiles returns the profiles with a token that lie in the key directory or one level below
// it, as paths relative to it. It omits the operator's own, and files that it cannot read.
func (p *Province) LeftProfiles() (left []string) {
	for _, pattern := range []string{"*.profile", "*/*.profile"} {
		names, _ := fs.Glob(os.DirFS(p.path(".")), pattern) // fails only for a malformed pattern
		for _, name := range names {
			found, err := profile.Read(p.path(name))
			if err == nil && found.Token != "" && name != profile.File {
				left = append(left, name)
			}
		}
	}

	return left
}
