// Command missing finds the English texts in the source that have no Chinese translation in the
// catalogue of package i18n. Such a text would silently be shown in English. The command prints an
// entry for each, ready to be pasted into node/base/i18n/zh and translated, and exits with 1 if
// there are any. Run it in the repository's root:
//
//	go run ./node/tools/missing [DIRECTORY...]
package main

import (
	"fmt"
	"io/fs"
	"log"
	"os"
	"strings"

	"github.com/hutong-project/hutong/node/base/i18n"
)

// program lists the directories whose texts need Chinese.
var program = []string{
	"cmd/hutong", "cmd/internal/cli", "cmd/internal/admin", "cmd/internal/profile", "node", "consensus",
	"federation", "trust",
}

func main() {
	dirs := os.Args[1:]
	if len(dirs) == 0 {
		dirs = program
	}

	texts, err := missing(os.DirFS("."), dirs)
	if err != nil {
		log.Fatal(err)
	}

	for _, t := range texts {
		fmt.Printf("# %s\nen %s\n\n", t.place, t.key)
	}

	os.Exit(min(len(texts), 1))
}

// missing returns the texts under dirs that have no entry, each once.
func missing(root fs.FS, dirs []string) (lacking []text, err error) {
	known := map[string]bool{}
	names, _ := fs.Glob(root, "node/base/i18n/zh/*.txt") // fails only for a malformed pattern
	for _, name := range names {
		content, err := fs.ReadFile(root, name)
		if err != nil {
			return nil, err
		}

		for line := range strings.Lines(string(content)) {
			if en, ok := strings.CutPrefix(line, "en "); ok {
				known[i18n.Key(en)] = true
			}
		}
	}

	texts, err := extract(root, dirs)
	for _, t := range texts {
		if !known[t.key] {
			lacking = append(lacking, t)
			known[t.key] = true
		}
	}

	return lacking, err
}
