//go:build release

// Package kubernetes tests the manifest.
package kubernetes

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/google/jsonschema-go/jsonschema"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// The module is only downloaded, for its api/openapi-spec.
const schemaModule, schemaSum = "k8s.io/kubernetes@v1.34.1", "h1:F3p8dtpv+i8zQoebZeK5zBqM1g9x1aIdnA5vthvcuUk="

var (
	manifest        = string(trusttest.Must(os.ReadFile("hutong.yaml")))
	mirrorDocuments = strings.Split(string(trusttest.Must(os.ReadFile("mirror.yaml"))), "\n---\n")
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s%s", program, args, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// binary is the program under test.
var binary string

func hutong(t *testing.T, line string) string {
	t.Helper()
	return run(t, binary, strings.Fields(line)...)
}

func decode(t *testing.T, text string, v any) {
	t.Helper()
	must(t, json.Unmarshal(trusttest.Must(yaml.YAMLToJSON([]byte(text))), v))
}

type secret struct {
	Metadata struct{ Name string }
	Data     map[string][]byte
}

func TestKubernetes(t *testing.T) {
	binary = tier.Program(t)
	deploy := trusttest.Must(filepath.Abs(".."))
	t.Chdir(t.TempDir())
	t.Setenv("HUTONG_PASSPHRASE", "a passphrase for tests")
	must(t, os.WriteFile("hutong.yaml", []byte(manifest), 0o600))
	for _, line := range []string{
		"national init --dir national test",
		"province init --dir shanghai --code 310000 --host a.example,b.example,c.example",
		"national admit --dir national shanghai/request.json",
		"national sign --dir national --key national/keys/national-1.pem --yes",
		"national sign --dir national --key national/keys/national-2.pem --yes",
		"province nodes --dir shanghai --national national/national.json",
		"province list sign --dir shanghai --key shanghai/keys/list-1.pem --yes",
		"province pack --dir shanghai --out out --allow 0.0.0.0/0 --kubernetes hutong.yaml",
		"province pack --dir shanghai --out compose --allow 0.0.0.0/0 --container --cluster-host 10.0.0.1,10.0.0.2,10.0.0.3", // as in up.sh
	} {
		hutong(t, line)
	}
	var secrets struct{ Items []secret }
	var raw struct{ Items []json.RawMessage }
	text := trusttest.Must(os.ReadFile("out/secrets.json"))
	must(t, json.Unmarshal(text, &secrets))
	must(t, json.Unmarshal(text, &raw))
	passphrase := secret{Data: map[string][]byte{"passphrase": []byte(hutong(t, "province node-passphrase --dir shanghai"))}}
	passphrase.Metadata.Name = "hutong-passphrase"
	for _, s := range secrets.Items {
		for name, content := range s.Data {
			if strings.Contains(string(content), string(passphrase.Data["passphrase"])) || strings.Contains(string(content), os.Getenv("HUTONG_PASSPHRASE")) {
				t.Errorf("%s in the Secret %s has a passphrase", name, s.Metadata.Name)
			}
		}
	}
	secrets.Items = append(secrets.Items, passphrase)
	documents := strings.Split(manifest, "\n---\n")
	var set workload
	decode(t, documents[0], &set)

	t.Run("published schemas", func(t *testing.T) {
		validate := schemas(t)
		for _, d := range slices.Concat(documents, mirrorDocuments, []string{string(raw.Items[0])}) {
			must(t, validate(d))
		}
		for from, to := range map[string]string{"fsGroup:": "fsgroup:", "replicas: 3": "replicas: three", ", mountPath: /var/lib/hutong": "", "apps/v1": "apps/v2"} {
			if validate(strings.Replace(documents[0], from, to, 1)) == nil {
				t.Errorf("the schemas accept %q in place of %q", to, from)
			}
		}
	})
	t.Run("the same as Compose", func(t *testing.T) {
		for i, node := range []string{"node-1", "node-2", "node-3"} {
			compareFiles(t, secrets.Items[i], filepath.Join("compose", node))
		}
		var compose struct {
			Services map[string]struct {
				Command     []string
				Healthcheck struct{ Test []string }
			}
		}
		decode(t, string(trusttest.Must(os.ReadFile(deploy+"/compose/compose.yaml"))), &compose)
		want, got := compose.Services["shanghai-1"], set.Spec.Template.Spec.Containers[0]
		if strings.Replace(strings.Join(got.Args, " "), "/$(POD)", "", 1) != strings.Join(want.Command, " ") || !reflect.DeepEqual(got.ReadinessProbe.Exec.Command, want.Healthcheck.Test[1:]) {
			t.Errorf("the pod runs %+v, Compose runs %+v", got, want)
		}
	})
	t.Run("pods", func(t *testing.T) { testPods(t, set, secrets.Items, deploy+"/Dockerfile") })
}

// compareFiles allows only the cluster's addresses and the encrypted keys, which are salted, to differ.
func compareFiles(t *testing.T, s secret, dir string) {
	files := trusttest.Must(os.ReadDir(dir))
	if len(files) != len(s.Data) {
		t.Errorf("%s has %d files, the Secret has %d", dir, len(files), len(s.Data))
	}
	comparable := func(name string, content []byte) any {
		if p := keyfile.ProtectionOf(content); p != keyfile.InClear {
			return p
		}
		if name != "node.yaml" {
			return content
		}
		c := trusttest.Must(config.Parse(content))
		c.Cluster.Listen = ""
		for i, m := range c.Cluster.Members {
			_, c.Cluster.Members[i].Address, _ = strings.Cut(m.Address, ":")
		}
		return c
	}
	for _, f := range files {
		name := f.Name()
		if !reflect.DeepEqual(comparable(name, s.Data[name]), comparable(name, trusttest.Must(os.ReadFile(filepath.Join(dir, name))))) {
			t.Errorf("%s differs between %s and the Secret", name, dir)
		}
	}
}

// schemas returns a validator that also rejects unknown fields, like kubectl's strict validation.
func schemas(t *testing.T) func(document string) error {
	var module struct{ Dir, Sum string }
	must(t, json.Unmarshal([]byte(run(t, "go", "mod", "download", "-json", schemaModule)), &module))
	if module.Sum != schemaSum {
		t.Fatalf("%s has the checksum %s, want %s", schemaModule, module.Sum, schemaSum)
	}
	var api struct{ Definitions map[string]*jsonschema.Schema }
	must(t, json.Unmarshal(trusttest.Must(os.ReadFile(module.Dir+"/api/openapi-spec/swagger.json")), &api))
	for _, s := range api.Definitions {
		if s.Properties != nil {
			s.AdditionalProperties = &jsonschema.Schema{Not: &jsonschema.Schema{}}
		}
		if s.Format == "int-or-string" {
			s.Type, s.Types = "", []string{"integer", "string"}
		}
	}
	return func(document string) error {
		var o map[string]any
		decode(t, document, &o)
		group := strings.Replace(o["apiVersion"].(string), "/", ".", 1)
		if group == "v1" {
			group = "core.v1"
		}
		root := jsonschema.Schema{Definitions: api.Definitions, Ref: "#/definitions/io.k8s.api." + group + "." + o["kind"].(string)}
		resolved, err := root.Resolve(nil)
		if err != nil {
			return err
		}
		return resolved.Validate(o)
	}
}
