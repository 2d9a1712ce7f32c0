package province_test

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
)

// docs/formats/requests.md names both payload types and every field.
func TestRequestPage(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/formats/requests.md")
	if err != nil {
		t.Fatal(err)
	}

	want := []string{authority.RequestType, province.RequestType}
	for _, form := range []reflect.Type{reflect.TypeFor[authority.Request](), reflect.TypeFor[province.Request]()} {
		for field := range form.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			want = append(want, name)
		}
	}

	for _, name := range want {
		if !strings.Contains(string(page), "`"+name+"`") {
			t.Errorf("the page does not name %s", name)
		}
	}
}
