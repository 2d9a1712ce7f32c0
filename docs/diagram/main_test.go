package main

import (
	"encoding/xml"
	"os"
	"slices"
	"testing"
)

// Graphviz gives each box and arrow a title. The test compares the titles, because the layout depends on the version of Graphviz.
func TestImageShowsTheImports(t *testing.T) {
	g, err := load()
	if err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(image)
	if err != nil {
		t.Fatal(err)
	}
	var svg struct {
		Titles []string `xml:"g>g>title"`
	}
	if err := xml.Unmarshal(data, &svg); err != nil {
		t.Fatal(err)
	}
	want := []string{"cmd/hutong"}
	for from, imports := range g {
		for to := range imports {
			want = append(want, to, from+"->"+to)
		}
	}
	for _, title := range want {
		if !slices.Contains(svg.Titles, title) {
			t.Errorf("the image lacks %s: run go generate ./docs/diagram", title)
		}
	}
	for _, title := range svg.Titles {
		if !slices.Contains(want, title) {
			t.Errorf("the image shows %s, which is out of date: run go generate ./docs/diagram", title)
		}
	}
}
