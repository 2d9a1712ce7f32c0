package sharing

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestOpenAPIHasEveryOperation(t *testing.T) {
	raw, err := os.ReadFile("../../server/httpapi/openapi.json")
	if err != nil {
		t.Fatal(err)
	}

	paths := slices.AppendSeq([]string{strings.ToLower(linkPath), kioskOperation}, maps.Keys(certShareOperations))
	for name := range nationalOperations {
		paths = append(paths, DefaultPrefix+"/"+name)
	}

	described := strings.ToLower(string(raw))
	for _, path := range paths {
		if !strings.Contains(described, path+`": {`) {
			t.Errorf("%s is not described; add it to sharingDocs in node/server/httpapi/openapi_sharing_test.go", path)
		}
	}
}
