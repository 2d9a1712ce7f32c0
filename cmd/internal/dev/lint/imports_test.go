package lint

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/hutong-project/hutong"

// repository is the working directory of each test. TestMain must not change to it: the cache of go
// test would miss that, watch the wrong files, and repeat an old "ok".
const repository = "../../../.."

// layers maps each top-level directory to those it may import. Imports run one way:
// cmd → node → {consensus, federation} → trust; consensus and federation do not import each other.
var layers = map[string][]string{
	"trust":      {"trust"},
	"consensus":  {"consensus", "trust"},
	"federation": {"federation", "trust"},
	"node":       {"node", "consensus", "federation", "trust"},
	"cmd":        {"cmd", "node", "consensus", "federation", "trust"},
	"configs":    {"configs", "node", "trust"},
	"docs":       {},
	"deploy":     {"deploy", "node", "trust"},
}

// nodeOrder lists the directories of node from top to bottom. "" stands for the files of node
// itself. Outside tests, a directory imports only itself and those after it.
var nodeOrder = []string{
	"testbed", "tools", "", "mirror", "coordinator", "tasks", "records", "query", "publish", "issuing", "verify",
	"server", "config", "security", "base", "api",
}

// nodeRank returns the position in nodeOrder of a package below node, or -1.
func nodeRank(dir string) int {
	group, _, _ := strings.Cut(strings.TrimPrefix(dir+"/", "node/"), "/")
	return slices.Index(nodeOrder, group)
}

const connectorDir = "node/tools/connector"

// connectorOrder lists the packages of the connector in the order in which a row meets them, after those that they
// share. "" stands for the connector itself. A package imports only those before it, even in tests.
var connectorOrder = []string{
	"rules", "spill", "state", "remote", "workers",
	"source", "snapshot", "memo", "parse", "compare", "limit", "report", "send",
	"authority", "", "samples",
}

// connectorRank returns the position of a package in connectorOrder, or -1. It reports false for a package outside
// the connector.
func connectorRank(dir string) (rank int, isConnector bool) {
	name, isConnector := strings.CutPrefix(dir+"/", connectorDir+"/")
	return slices.Index(connectorOrder, strings.TrimSuffix(name, "/")), isConnector
}

// checkConnectorImport reports an import from the file at path of a later package of the connector.
func checkConnectorImport(t *testing.T, path, dir, importedDir string) {
	rank, isConnector := connectorRank(dir)
	importedRank, importsConnector := connectorRank(importedDir)
	switch {
	case !isConnector:
	case rank < 0:
		t.Errorf("%s: its directory is not in connectorOrder; see docs/architecture.md", path)
	case importsConnector && importedRank > rank:
		t.Errorf("%s imports %s, which comes after it; see docs/architecture.md", path, importedDir)
	}
}

// importers maps a restricted library to the directories that may import it, tests included.
var importers = map[string][]string{
	"github.com/emmansun/gmsm": {
		"trust/crypto/sm3",
		"trust/crypto/sm4",
		"trust/crypto/sm2sig",
		"trust/crypto/certs",
		"node/security/keys/keyfile",
		"node/security/tlcp",
	},
	"github.com/hashicorp/raft":           {"consensus"},
	"github.com/hashicorp/raft-autopilot": {"consensus"},
	"github.com/cockroachdb/pebble": {
		"consensus",
		"node/records",
		"node/tools/licencestore",
		"node/tools/connector/state",
		"node/testbed/nodetest",
		"node/testbed/model",
		"cmd/hutong", // its tests open the frozen mirrors on faulty disks
	},
	"github.com/jackc/pgx": {
		"node/records/postgres",
		"node/security/dbtls",
		"node/tools/connector/source",
		"node/testbed/servers",
	},
	"github.com/go-sql-driver/mysql": {"node/tools/connector/source", "node/testbed/servers"},
	"go.etcd.io/bbolt":               {"consensus"},
	"github.com/klauspost/compress": {
		"consensus",
		"federation/listpatch", // its tests build hostile frames
		"federation/zstdframe",
		"node/testbed/nodetest",
		"trust/credential/ofd",
		"trust/registry/list",
	},
	"github.com/libp2p/go-libp2p":         {"federation", "node"},
	"github.com/transparency-dev/merkle":  {"trust/status/statuslog"},
	"github.com/veraison/go-cose":         {"trust"},
	"github.com/makiuchi-d/gozxing":       {"trust/credential/photo"},
	"golang.org/x/image":                  {"trust/draw", "trust/credential/pdf/fonts", "trust/credential/photo"},
	"github.com/prometheus/client_golang": {"consensus", "federation", "node"},
	"github.com/chromedp":                 {"node/server/console", "node/testbed/browsertest", "cmd/internal/demo"},
	"github.com/coreos/go-oidc":           {"node/security/access/openid", "node/testbed/openidtest"},
	"github.com/go-jose/go-jose":          {"node/security/access/openid", "node/testbed/openidtest"},
	"golang.org/x/oauth2":                 {"node/security/access/openid", "node/testbed/openidtest"},
	"github.com/ebitengine/purego":        {"cmd/hutong-sdf"},
	"github.com/go-ldap/ldap":             {"node/issuing/crls", "node/testbed/servers"},
	"github.com/spf13/cobra":              {"cmd"},
	"github.com/tjfoc/gmsm":               {"node/security/tlcp"},
}

// ioPackages lists the packages that trust may import only in tests.
var ioPackages = []string{"os", "net", "net/http", "io/ioutil", "os/exec", "database/sql"}

// purePackages lists the standard packages that the connector's rules may import.
var purePackages = []string{"bytes", "cmp", "fmt", "iter", "math", "slices", "strings"}

// Every Go file imports only what the layers in docs/architecture.md allow. checkImports reports
// each violation to t.
func TestImportsRunOneWay(t *testing.T) {
	t.Chdir(repository)
	eachGoFile(t, func(path string) {
		if err := checkImports(t, path); err != nil {
			t.Fatal(err)
		}
	})
}

// eachGoFile calls visit with the slash-separated path of each Go file outside testdata.
func eachGoFile(t *testing.T, visit func(path string)) {
	files := 0
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		if d.IsDir() {
			if name := d.Name(); path != "." && (strings.HasPrefix(name, ".") || name == "testdata") {
				return filepath.SkipDir
			}

			return nil
		}

		if !strings.HasSuffix(path, ".go") {
			return nil
		}

		files++
		visit(filepath.ToSlash(path))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	if files < 10 {
		t.Fatalf("walked %d Go files: the test looks in the wrong place", files)
	}
}

func checkImports(t *testing.T, path string) error {
	parsed, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
	if err != nil {
		return err
	}

	dir := filepath.ToSlash(filepath.Dir(path))
	layer, _, _ := strings.Cut(dir, "/")
	allowed, known := layers[layer]
	if !known {
		t.Errorf("%s: %q is not a known top-level directory; see docs/architecture.md", path, layer)
		return nil
	}

	if layer == "node" && nodeRank(dir) < 0 {
		t.Errorf("%s: its directory is not in nodeOrder; see docs/architecture.md", path)
	}

	for _, imp := range parsed.Imports {
		name, err := strconv.Unquote(imp.Path.Value)
		if err != nil {
			return err
		}

		isPure := strings.HasPrefix(name, module+"/trust") || slices.Contains(purePackages, name)
		if dir == connectorDir+"/rules" && !isPure && !strings.HasSuffix(path, "_test.go") {
			t.Errorf("%s imports %s: the connector's rules use no storage, network or clock", path, name)
		}

		if rest, own := strings.CutPrefix(name, module+"/"); own {
			if dir == "node/testbed/model" && !strings.HasSuffix(path, "_test.go") {
				t.Errorf("%s imports %s: the reference model shares no code with the product", path, name)
			}

			checkConnectorImport(t, path, dir, rest)

			target, _, _ := strings.Cut(rest, "/")
			if !slices.Contains(allowed, target) {
				t.Errorf("%s imports %s: %s may import %v", path, name, layer, allowed)
			}

			if layer == "node" &&
				target == "node" &&
				!strings.HasSuffix(path, "_test.go") &&
				nodeRank(rest) < nodeRank(dir) {
				t.Errorf("%s imports %s, which stands above it; see docs/architecture.md", path, name)
			}

			continue
		}

		checkLibrary(t, path, dir, name)
	}

	return nil
}

func checkLibrary(t *testing.T, path, dir, name string) {
	for library, owners := range importers {
		if name != library && !strings.HasPrefix(name, library+"/") {
			continue
		}

		isAllowed := false
		for _, owner := range owners {
			isAllowed = isAllowed || dir == owner || strings.HasPrefix(dir, owner+"/")
		}

		if !isAllowed {
			t.Errorf("%s imports %s: only %v may", path, name, owners)
		}
	}

	inTest := strings.HasSuffix(path, "_test.go") || strings.HasPrefix(dir, "trust/trusttest")
	if strings.HasPrefix(dir, "trust") && !inTest && slices.Contains(ioPackages, name) {
		t.Errorf("%s imports %s: trust does no I/O", path, name)
	}
}

// TestWhatShips checks that the program imports no test helpers, benchmarks or unused transports.
// libp2p.New would add QUIC and WebRTC.
func TestWhatShips(t *testing.T) {
	t.Chdir(repository)
	out, err := exec.Command(
		"go", "list", "-deps", "-f", `{{.ImportPath}} {{join .Imports " "}}`, "./cmd/hutong",
	).Output()
	if err != nil {
		t.Fatal(err)
	}

	packages := strings.Split(strings.TrimSpace(string(out)), "\n")
	if len(packages) < 100 {
		t.Fatalf("go list -deps names %d packages: the test looks for the wrong thing", len(packages))
	}

	unwanted := []string{"github.com/quic-go/", "github.com/pion/", "go.uber.org/fx", "github.com/tjfoc/"}
	for _, part := range []string{
		"node/testbed/chaos",
		"node/testbed/netlab",
		"node/testbed/sample",
		"node/testbed/model",
		"trust/trusttest/costly",
	} {
		unwanted = append(unwanted, module+"/"+part)
	}

	for _, line := range packages {
		name, imports, _ := strings.Cut(line, " ")
		for _, prefix := range unwanted {
			if strings.HasPrefix(name, prefix) {
				t.Errorf("the program imports %s", name)
			}
		}

		own := strings.HasPrefix(name, module+"/")
		if own && (strings.HasSuffix(name, "test") || slices.Contains(strings.Fields(imports), "testing")) {
			t.Errorf("the program imports %s, which is for tests", name)
		}
	}
}

// TestDirectDependenciesAreDocumented checks that docs/dependencies.md lists each direct dependency.
func TestDirectDependenciesAreDocumented(t *testing.T) {
	t.Chdir(repository)
	mod, err := os.ReadFile("go.mod")
	if err != nil {
		t.Fatal(err)
	}

	page, err := os.ReadFile("docs/dependencies.md")
	if err != nil {
		t.Fatal(err)
	}

	direct := regexp.MustCompile(`(?m)^\t(\S+) (v\S+)$`).FindAllStringSubmatch(string(mod), -1)
	if len(direct) < 10 {
		t.Fatalf("found %d direct dependencies in go.mod: the test looks for the wrong thing", len(direct))
	}

	for _, d := range direct {
		line := "| " + d[1] + " |"
		if !strings.Contains(string(page), line) {
			t.Errorf("docs/dependencies.md has no line that starts %q", line)
		}
	}
}
