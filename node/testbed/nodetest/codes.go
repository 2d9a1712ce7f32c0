package nodetest

import (
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/tools/licencestore"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// Patterns returns the shapes of the live codes of a province with ClusterPlan.Codes. The first is
// its own address. The second is a bare number, which all such provinces share.
func Patterns(code trust.Province) []pattern.Pattern {
	shape := func(id, name, start string) pattern.Pattern {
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
		shape("app", "示例码", "https://app-"+string(code)+".example/"),
		shape("bare", "示例证照码", ""),
	}
}

// ResolvingStore returns the setting by which a node has the store in dir, which serves at url,
// resolve the codes of Patterns.
func ResolvingStore(dir, url string) config.Store {
	s := licencestore.NodeConfig(dir, url, config.AdapterDialect)[0]
	s.Patterns = []string{"app", "bare"}
	return s
}

// Show returns a live code of one holder's licences, as her app would.
func (s *Store) Show(p pattern.Pattern, identifiers ...string) (string, error) {
	code, err := s.licences.NewCode(licencestore.CodeRequest{Start: p.Start, Identifiers: identifiers})
	return code.Code, err
}
