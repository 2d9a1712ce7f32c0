package node

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// docs/reference/metrics.md must list the metrics in the code.
func TestMetricsAreDocumented(t *testing.T) {
	code, err := os.ReadFile("../federation/metrics.go")
	if err != nil {
		t.Fatal(err)
	}

	page, err := os.ReadFile("../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}

	names := regexp.MustCompile(`newCounter\(\s*"([a-z_]+)"`).FindAllStringSubmatch(string(code), -1)
	if len(names) == 0 {
		t.Fatal("found no metric in federation/metrics.go: the test looks for the wrong thing")
	}

	recordsCode, err := os.ReadFile("records/metrics.go")
	if err != nil {
		t.Fatal(err)
	}

	recordsNames := regexp.MustCompile(`"(hutong_use_[a-z_]+)"`).FindAllStringSubmatch(string(recordsCode), -1)
	if len(recordsNames) == 0 {
		t.Fatal("found no metric in records/metrics.go: the test looks for the wrong thing")
	}

	for _, name := range append(recordsNames, []string{"", "hutong_clock_offset_seconds"}) {
		if !strings.Contains(string(page), "`"+name[1]+"`") {
			t.Errorf("docs/reference/metrics.md does not list %s", name[1])
		}
	}

	if !strings.Contains(string(page), "`hutong_verdicts_total`") {
		t.Error("docs/reference/metrics.md does not list hutong_verdicts_total")
	}

	if !strings.Contains(string(page), "`hutong_subject_keys_missing`") {
		t.Error("docs/reference/metrics.md does not list hutong_subject_keys_missing")
	}

	for _, name := range names {
		if !strings.Contains(string(page), "`hutong_federation_"+name[1]+"`") {
			t.Errorf("docs/reference/metrics.md does not list hutong_federation_%s", name[1])
		}
	}
}
