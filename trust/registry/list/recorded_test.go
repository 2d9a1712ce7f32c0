package list_test

import (
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const changedFindingsAdvice = "Stored findings must mean the same in every release. " +
	"Undo the change or the dependency update, or make the check in the verdict instead " +
	"(docs/decisions/0012-lists-are-evaluated-by-the-leader.md). " +
	"Do not raise FindingsVersion, and never record a release's findings again."

// TestRecordedFindings evaluates the list of unusual certificates that .ci/record recorded with each
// release, and expects the same findings and index. Only the wording of refusals may change.
func TestRecordedFindings(t *testing.T) {
	paths := must(filepath.Glob("testdata/recorded/*/findings.gz"))
	if len(paths) == 0 {
		t.Fatal("no release has been recorded")
	}

	for _, path := range paths {
		t.Run(filepath.Base(filepath.Dir(path)), func(t *testing.T) {
			defer func() {
				if t.Failed() {
					t.Log(changedFindingsAdvice)
				}
			}()

			var recorded struct {
				List, NationalEntry, Root, Summary, Signers []byte
				Findings                                    list.Findings
			}
			must(0, cbor.NewDecoder(must(gzip.NewReader(bytes.NewReader(must(os.ReadFile(path)))))).Decode(&recorded))

			var nationalEntry national.Province
			must(0, strictjson.Unmarshal(recorded.NationalEntry, &nationalEntry))
			doc := must(list.Read(recorded.List))
			roots := []*certs.Certificate{must(certs.Parse(recorded.Root))}
			findings := list.ComputeFindings(doc, &nationalEntry, roots)

			if !bytes.Equal(must(cbor.Marshal(doc.Summary())), recorded.Summary) {
				t.Error("the list's summary has changed")
			}

			if !bytes.Equal(must(cbor.Marshal(doc.Signers())), recorded.Signers) {
				t.Error("the list's signers have changed")
			}

			if findings.InputDigest != recorded.Findings.InputDigest {
				t.Error("InputDigest has changed")
			}

			ids, err := doc.DifferingAnchors(&recorded.Findings, &findings)
			if err != nil {
				t.Fatalf("the findings have changed: %v", err)
			}

			for _, a := range doc.Anchors {
				if slices.Contains(ids, a.ID) {
					t.Errorf("anchor %s (%s) is evaluated differently", a.ID, a.Name)
				}
			}
		})
	}
}
