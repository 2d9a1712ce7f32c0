package access

import (
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestNewTokenCountsAtOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.yaml")
	if err := Create(path); err != nil {
		t.Fatal(err)
	}
	tokens := trusttest.Must(OpenTokens(path))
	if p, err := tokens.Principal(trusttest.Must(AddOperatorToken(path, "new"))); err != nil || p.Name != "new" {
		t.Errorf("Principal(new token) = %v, %v, want its owner", p, err)
	}
}
