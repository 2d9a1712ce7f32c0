package main

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const firstDay = "../../docs/start/first-day.md"

// The page's promise counts every command that names the province's directory or reads its nodes' state.
func TestFirstDayHasFewCommands(t *testing.T) {
	page, err := os.ReadFile(firstDay)
	if err != nil {
		t.Fatal(err)
	}
	typed := regexp.MustCompile(`hutong ((province|node) .*shanghai|status|crl).*`).FindAll(page, -1)
	if want := "types 13 commands"; len(typed) != 13 || !bytes.Contains(page, []byte(want)) {
		t.Errorf("the operator types %d commands, and the page must say so: want %q\n%s", len(typed), want, bytes.Join(typed, []byte("\n")))
	}
}

func TestPagesQuoteTheFirstHour(t *testing.T) {
	script, err := os.ReadFile("../../deploy/release/first-hour.sh")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"../../docs/operate/operations.md", "../../docs/zh-CN/operate/operations.md"} {
		if page, err := os.ReadFile(path); !strings.Contains(string(page), "```sh\n"+string(script)+"```\n") {
			t.Errorf("%s does not quote deploy/release/first-hour.sh as it is (%v)", path, err)
		}
	}
}

// The settings in the page's table and in the report's remedies exist. TestTextsNameWhatExists checks the commands.
func TestAssessmentNamesWhatExists(t *testing.T) {
	var text []byte
	for _, file := range append(trusttest.Must(filepath.Glob("../internal/assess/*.go")), "../internal/assess/items.txt") {
		text = append(text, trusttest.Must(os.ReadFile(file))...)
	}
	settings := regexp.MustCompile("`(\\w+\\.\\w+)`").FindAllStringSubmatch(string(text), -1)
	if len(settings) < 15 {
		t.Fatalf("found only %d settings", len(settings))
	}
	for _, m := range settings {
		section := reflect.TypeFor[config.Config]()
		for name := range strings.SplitSeq(m[1], ".") {
			field, ok := section.FieldByNameFunc(func(f string) bool { return strings.EqualFold(f, name) })
			if !ok {
				t.Fatalf("%s does not exist", m[0])
			}
			if section = field.Type; section.Kind() == reflect.Pointer {
				section = section.Elem()
			}
		}
	}
}
