//go:build integration

package operate

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
)

// Only the members of a configuration are rewritten. The operator's comments stay.
func TestRefreshMembersKeepsComments(t *testing.T) {
	before, err := os.ReadFile("../../../../configs/node.yaml")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "node.yaml")
	if err := os.WriteFile(file, before, 0o600); err != nil {
		t.Fatal(err)
	}
	nodes := []api.ClusterNode{{ID: "shanghai-1", Address: "10.31.0.1:7100"}, {ID: "shanghai-4", Address: "10.31.0.4:7100"}}
	if err := refreshMembers(file, nodes); err != nil {
		t.Fatal(err)
	}
	after, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Count(string(after), "# "), strings.Count(string(before), "# "); got != want {
		t.Errorf("%d comments after refreshMembers, want %d:\n%s", got, want, after)
	}
	was, err := config.Parse(before)
	if err != nil {
		t.Fatal(err)
	}
	is, err := config.Parse(after)
	if err != nil {
		t.Fatal(err)
	}
	if m := is.Cluster.Members; len(m) != 2 || m[0].ID != "shanghai-4" || m[0].Address != nodes[1].Address || m[1] != was.Self() {
		t.Errorf("members = %+v, want shanghai-4 and shanghai-1 as it was", m)
	}
	is.Cluster.Members = was.Cluster.Members
	if !reflect.DeepEqual(is, was) {
		t.Errorf("the configuration became %+v, was %+v", is, was)
	}
}
