// Command missing finds the English texts in the source that have no Chinese translation in the
// catalogue of package i18n. Such a text would silently be shown in English. The command prints an
// entry for each, ready to be pasted into node/base/i18n/zh and translated, and exits with 1 if
// there are any. Run it in the repository's root:
//
//	go run ./cmd/internal/dev/missing [DIRECTORY...]
package main

import (
	"fmt"
	"io/fs"
	"log"
	"os"
	"strings"

	"github.com/hutong-project/hutong/node/base/i18n"
)

// defaultDirs lists the directories whose texts need a Chinese translation.
var defaultDirs = []string{
	"cmd/hutong", "cmd/internal/cli", "cmd/internal/admin", "cmd/internal/profile", "node", "consensus",
	"federation", "trust",
}

func main() {
	dirs := os.Args[1:]
	if len(dirs) == 0 {
		dirs = defaultDirs
	}

	messages, err := findUntranslated(os.DirFS("."), dirs)
	if err != nil {
		log.Fatal(err)
	}

	for _, msg := range messages {
		fmt.Printf("# %s\nen %s\n\n", msg.location, msg.key)
	}

	os.Exit(min(len(messages), 1))
}

// findUntranslated returns the messages under dirs that have no catalogue entry, without
// duplicates.
func findUntranslated(root fs.FS, dirs []string) (untranslated []message, err error) {
	knownKeys := map[string]bool{}
	names, _ := fs.Glob(root, "node/base/i18n/zh/*.txt") // fails only for a malformed pattern
	for _, name := range names {
		content, err := fs.ReadFile(root, name)
		if err != nil {
			return nil, err
		}

		for line := range strings.Lines(string(content)) {
			if en, ok := strings.CutPrefix(line, "en "); ok {
				knownKeys[i18n.CatalogueKey(en)] = true
			}
		}
	}

	messages, err := extractMessages(root, dirs)
	for _, msg := range messages {
		if !knownKeys[msg.key] {
			untranslated = append(untranslated, msg)
			knownKeys[msg.key] = true
		}
	}

	return untranslated, err
}
