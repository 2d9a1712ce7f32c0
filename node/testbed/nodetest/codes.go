package nodetest

import (
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/tools/licencestore"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// CodePatterns returns the patterns of the live codes of a province with ClusterPlan.LiveCodes. The
// first is the province's own address. The second is a bare number, which all such provinces share.
func CodePatterns(province trust.Province) []pattern.Pattern {
	newPattern := func(id, name, start string) pattern.Pattern {
		n := len(start) + licencestore.CodeDigits
		return pattern.Pattern{
			ID:        id,
			Name:      name,
			Start:     start,
			MinLength: n,
			MaxLength: n,
			Alphabet:  pattern.Hex,
			Kind:      pattern.Live,
		}
	}

	return []pattern.Pattern{
		newPattern("app", "示例码", "https://app-"+string(province)+".example/"),
		newPattern("bare", "示例证照码", ""),
	}
}

// ResolvingStoreConfig returns the setting that makes a node resolve the codes of CodePatterns
// through the store in dir, which serves at url.
func ResolvingStoreConfig(dir, url string) config.Store {
	s := licencestore.NodeConfig(dir, url, config.AdapterDialect)[0]
	s.Patterns = []string{"app", "bare"}
	return s
}

// NewLiveCode returns a live code for one holder's licences, as the holder's app would.
func (s *Store) NewLiveCode(p pattern.Pattern, identifiers ...string) (string, error) {
	code, err := s.licences.IssueCode(licencestore.CodeRequest{Start: p.Start, Identifiers: identifiers})
	return code.Code, err
}
