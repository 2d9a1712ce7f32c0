//go:build integration

package main

import (
	"encoding/xml"
	"maps"
	"os"
	"strings"
	"testing"
)

// Graphviz gives each box and arrow a title. The test compares titles and texts, because the layout
// depends on the version of Graphviz.
func TestImageShowsTheImports(t *testing.T) {
	g, err := loadGraph()
	if err != nil {
		t.Fatal(err)
	}

	data, err := os.ReadFile(imagePath)
	if err != nil {
		t.Fatal(err)
	}

	var svg struct {
		Parts []struct {
			Title string   `xml:"title"`
			Texts []string `xml:"text"`
		} `xml:"g>g"`
	}
	if err := xml.Unmarshal(data, &svg); err != nil {
		t.Fatal(err)
	}

	got := map[string]string{}
	want := map[string]string{}
	for _, part := range svg.Parts {
		got[part.Title] = strings.Join(part.Texts, " ")
	}

	for name, l := range g {
		want[name] = strings.Join(append([]string{name}, l.groups...), " ")
		for to := range l.imports {
			want[name+"->"+to] = ""
		}
	}

	if len(want) == 0 || !maps.Equal(got, want) {
		t.Errorf("the image shows\n%q, want\n%q: run go generate ./docs/diagram", got, want)
	}
}
