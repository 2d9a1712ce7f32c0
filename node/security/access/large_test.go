//go:build integration

package access

import (
	"fmt"
	"path/filepath"
	"testing"
)

// A large province has 10,000 authorities, with several officers and a connector each.
func TestTokenFileOfLargeProvince(t *testing.T) {
	principals := make([]Principal, 40_000)
	for i := range principals {
		principals[i] = Principal{Name: fmt.Sprintf("officer-%d", i), Authority: fmt.Sprintf("11310000%010d", i/4)}
	}

	path := filepath.Join(t.TempDir(), "access.yaml")
	if err := AddPrincipals(path, principals, func(Principal, string) error { return nil }); err != nil {
		t.Fatal(err)
	}

	if got, err := ListPrincipals(path); err != nil || len(got) != len(principals) {
		t.Errorf("ListPrincipals() = %d entries, %v, want %d", len(got), err, len(principals))
	}
}
