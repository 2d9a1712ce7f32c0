//go:build release

// Package kubernetes tests the manifest.
package kubernetes

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/google/jsonschema-go/jsonschema"

	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// The module is only downloaded, for its api/openapi-spec.
const (
	schemaModule = "k8s.io/kubernetes@v1.34.1"
	schemaSum    = "h1:F3p8dtpv+i8zQoebZeK5zBqM1g9x1aIdnA5vthvcuUk="
)

var (
	serviceHosts    = []string{"a.example", "b.example", "c.example"} // of the Services hutong-N
	manifest        = string(trusttest.Must(os.ReadFile("hutong.yaml")))
	mirrorDocuments = strings.Split(string(trusttest.Must(os.ReadFile("mirror.yaml"))), "\n---\n")
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func runCommand(t *testing.T, program string, args ...string) string {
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

// hutongBinary is the program under test.
var hutongBinary string

func runHutong(t *testing.T, line string) string {
	t.Helper()
	return runCommand(t, hutongBinary, strings.Fields(line)...)
}

func decodeYAML(t *testing.T, text string, v any) {
	t.Helper()
	must(t, json.Unmarshal(trusttest.Must(yaml.YAMLToJSON([]byte(text))), v))
}

type secret struct {
	Metadata struct{ Name string }
	Data     map[string][]byte
}

// A province is packed for the example manifest. The Secrets equal the bundles and contain no
// passphrase, the manifests match the Kubernetes schemas and the Compose file, and the pods run.
func TestKubernetes(t *testing.T) {
	hutongBinary = tier.HutongBinary(t)
	deploy := trusttest.Must(filepath.Abs(".."))
	t.Chdir(t.TempDir())
	t.Setenv("HUTONG_PASSPHRASE", "a passphrase for tests")
	must(t, os.WriteFile("hutong.yaml", []byte(manifest), 0o600))
	for _, line := range []string{
		"national init --dir national test",
		"province init 310000 --dir shanghai --host " + strings.Join(serviceHosts, ",") + " --allow 0.0.0.0/0",
		"national admit --dir national shanghai/request.json",
		"national sign --dir national --key national/keys/national-1.pem --yes",
		"national sign --dir national --key national/keys/national-2.pem --yes",
		"province join --dir shanghai national/national.json",
		"province node add --dir shanghai pudong https://pudong.example:8100 --mirror",
		"province pack --dir shanghai --kubernetes hutong.yaml",
	} {
		runHutong(t, line)
	}

	var secrets struct{ Items []secret }
	var raw struct{ Items []json.RawMessage }
	text := trusttest.Must(os.ReadFile("shanghai/secrets.json"))
	must(t, json.Unmarshal(text, &secrets))
	must(t, json.Unmarshal(text, &raw))
	passphrases := []secret{
		newPassphraseSecret(t, "hutong-passphrase", ""),
		newPassphraseSecret(t, "hutong-passphrase-pudong", "pudong"),
	}
	for _, s := range secrets.Items {
		for name, content := range s.Data {
			for _, p := range [][]byte{
				passphrases[0].Data["passphrase"],
				passphrases[1].Data["passphrase"],
				[]byte(os.Getenv("HUTONG_PASSPHRASE")),
			} {
				if bytes.Contains(content, bytes.TrimSpace(p)) {
					t.Errorf("%s in the Secret %s has a passphrase", name, s.Metadata.Name)
				}
			}
		}
	}

	documents := strings.Split(manifest, "\n---\n")
	var statefulSet workload
	decodeYAML(t, documents[0], &statefulSet)

	t.Run("published schemas", func(t *testing.T) {
		validate := newSchemaValidator(t)
		for _, d := range slices.Concat(documents, mirrorDocuments, []string{string(raw.Items[0])}) {
			must(t, validate(d))
		}

		for from, to := range map[string]string{
			"fsGroup:":                     "fsgroup:",
			"replicas: 3":                  "replicas: three",
			", mountPath: /var/lib/hutong": "",
			"apps/v1":                      "apps/v2",
		} {
			if validate(strings.Replace(documents[0], from, to, 1)) == nil {
				t.Errorf("the schemas accept %q in place of %q", to, from)
			}
		}
	})

	t.Run("the Secrets are the bundles", func(t *testing.T) {
		for i, name := range []string{"node-1", "node-2", "node-3", "pudong"} {
			dir := t.TempDir()
			files := map[string][]byte{}
			runCommand(t, "tar", "-xf", "shanghai/"+name+".tar", "-C", dir)
			for _, f := range trusttest.Must(os.ReadDir(dir)) {
				files[f.Name()] = trusttest.Must(os.ReadFile(filepath.Join(dir, f.Name())))
			}

			if s := secrets.Items[i]; !maps.EqualFunc(s.Data, files, bytes.Equal) {
				t.Errorf("the Secret %s differs from %s.tar", s.Metadata.Name, name)
			}
		}
	})

	t.Run("the same as Compose", func(t *testing.T) {
		var compose struct {
			Services map[string]struct {
				Command     []string
				Healthcheck struct{ Test []string }
			}
		}
		decodeYAML(t, string(trusttest.Must(os.ReadFile(deploy+"/compose/compose.yaml"))), &compose)
		want := compose.Services["shanghai-1"]
		got := statefulSet.Spec.Template.Spec.Containers[0]
		if strings.Replace(strings.Join(got.Args, " "), "/$(POD)", "", 1) != strings.Join(want.Command, " ") {
			t.Errorf("the pod's arguments = %q, want those of Compose: %q", got.Args, want.Command)
		}

		if !reflect.DeepEqual(got.ReadinessProbe.Exec.Command, want.Healthcheck.Test[1:]) {
			t.Errorf("the readiness probe = %q, want that of Compose: %q",
				got.ReadinessProbe.Exec.Command, want.Healthcheck.Test[1:])
		}
	})

	t.Run("pods", func(t *testing.T) {
		allSecrets := slices.Concat(secrets.Items, passphrases)
		assertPodsAreReadyAndSurviveReplacement(t, statefulSet, allSecrets, deploy+"/Dockerfile")
	})
}

// newPassphraseSecret returns a Secret with the passphrase of a mirror, or else of the nodes.
func newPassphraseSecret(t *testing.T, name, mirror string) secret {
	s := secret{
		Data: map[string][]byte{
			"passphrase": []byte(runHutong(t, "province pack --dir shanghai --show-passphrase "+mirror) + "\n"),
		},
	}
	s.Metadata.Name = name
	return s
}

// newSchemaValidator returns a validator that also rejects unknown fields, like kubectl's strict validation.
func newSchemaValidator(t *testing.T) func(document string) error {
	var module struct{ Dir, Sum string }
	must(t, json.Unmarshal([]byte(runCommand(t, "go", "mod", "download", "-json", schemaModule)), &module))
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
			s.Type = ""
			s.Types = []string{"integer", "string"}
		}
	}

	return func(document string) error {
		var o map[string]any
		decodeYAML(t, document, &o)
		group := strings.Replace(o["apiVersion"].(string), "/", ".", 1)
		if group == "v1" {
			group = "core.v1"
		}

		root := jsonschema.Schema{
			Definitions: api.Definitions,
			Ref:         "#/definitions/io.k8s.api." + group + "." + o["kind"].(string),
		}
		resolved, err := root.Resolve(nil)
		if err != nil {
			return err
		}

		return resolved.Validate(o)
	}
}
