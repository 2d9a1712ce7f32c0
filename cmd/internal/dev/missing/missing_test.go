package main

import (
	"os"
	"slices"
	"testing"
	"testing/fstest"
)

func TestEveryTextHasChinese(t *testing.T) {
	texts, err := findUntranslated(os.DirFS("../../../.."), defaultDirs)
	if err != nil {
		t.Fatal(err)
	}

	for _, text := range texts {
		t.Errorf("%s: node/base/i18n/zh has no entry for\nen %s", text.location, text.key)
	}
}

// Help, log and output texts are reported, but not a text in the catalogue, a text beside its
// Chinese, or a panic.
func TestFindUntranslated(t *testing.T) {
	texts, err := findUntranslated(fstest.MapFS{
		"node/base/i18n/zh/a.txt": {Data: []byte("en no leader\nzh 没有领导节点\n")},
		"node/a.go": {Data: []byte(`package a
func f() {
	c.Long = "One\nparagraph.\n\nAnd another."
	log.Info("serving", "key", errors.New("no leader"))
	fmt.Fprintf(w, "wrote %s\n  then stop\n", "led by " + name("the leader"))
	_ = pair{"已有中文", "has its Chinese"}
	panic("for developers")
}`)},
	}, []string{"node"})
	var got []string
	for _, text := range texts {
		got = append(got, text.key)
	}

	want := []string{"One paragraph.", "And another.", "serving", "wrote %s", "then stop", "the leader", "led by %s"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("findUntranslated() = %q, %v, want %q", got, err, want)
	}
}
