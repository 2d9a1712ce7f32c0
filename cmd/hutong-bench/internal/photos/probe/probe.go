// Package probe reads photos for `hutong-bench photos`. That command also compiles this file into an older build, so it must import only
// what that build has.
package probe

import (
	"fmt"
	"os"
	"strings"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/photo"
)

// Run reads each file as a node does. It prints the name and the text of those that it can read, as `ZXingReader -1` does.
func Run(files []string) error {
	isCredential := func(text string) bool { return strings.HasPrefix(text, "HT1:") }
	for _, name := range files {
		data, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if text, err := photo.Read(data, isCredential, budget.New(budget.Second, nil)); err == nil {
			fmt.Printf("%s QRCode %q\n", name, text)
		}
	}
	return nil
}
