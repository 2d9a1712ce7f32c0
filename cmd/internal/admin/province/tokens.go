package province

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// WithoutToken returns the sorted codes of the imported authorities that can state statuses and have no entry in access.yaml.
func (p *Province) WithoutToken(i *Import) (authorities []string, err error) {
	entries, err := access.List(p.TokensFile())
	if err != nil {
		return nil, err
	}
	for _, r := range i.Results {
		a := &r.Anchor
		states := a.StatusSigner == list.SignerOperator || a.StatusCoverage.Kind == list.CoverageLog
		if states && a.Status == list.Granted && review.IsCreditCode(a.Authority) &&
			!slices.ContainsFunc(entries, func(e access.Principal) bool { return e.Authority == a.Authority }) {
			authorities = append(authorities, a.Authority)
		}
	}
	slices.Sort(authorities)
	return slices.Compact(authorities), nil
}

// AddTokens creates a machine's token for each authority, in dir/CODE.token. The files are durable before access.yaml names their
// digests, so the caller can repeat the call after a crash. It never reuses a file, whose token may have been removed after a leak.
func (p *Province) AddTokens(dir string, authorities []string) error {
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
		file := filepath.Join(dir, who.Authority+".token")
		if err := keydir.Remove(file); err != nil {
			return err
		}
		return keyfile.Write(file, []byte(token+"\n"))
	})
}
