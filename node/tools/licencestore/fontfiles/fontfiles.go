// Package fontfiles loads the fonts that are embedded in a PDF copy of a licence.
//
// A PDF with Chinese text must embed its glyphs to look the same everywhere. Load reads the font
// files that the caller names, or else looks for well-known Chinese fonts on this machine. There
// may be none, so callers check the result with HasChinese.
package fontfiles

import (
	"fmt"
	"os"

	"github.com/hutong-project/hutong/trust/credential/pdf/fonts"
)

// wellKnown lists where Linux distributions, macOS and Windows keep Chinese fonts, best first. Load
// takes the first of each group.
var wellKnown = [][]string{
	{
		"/usr/share/fonts/opentype/noto/NotoSerifCJK-Regular.ttc",
		"/usr/share/fonts/google-noto-cjk/NotoSerifCJK-Regular.ttc",
		"/usr/share/fonts/noto-cjk/NotoSerifCJK-Regular.ttc",
		"/usr/share/fonts/opentype/noto/NotoSansCJK-Regular.ttc",
		"/usr/share/fonts/google-noto-cjk/NotoSansCJK-Regular.ttc",
		"/usr/share/fonts/truetype/wqy/wqy-microhei.ttc",
		"/usr/share/fonts/wqy-microhei/wqy-microhei.ttc",
		"/usr/share/fonts/truetype/wqy/wqy-zenhei.ttc",
		"/System/Library/Fonts/Supplemental/Songti.ttc",
		`C:\Windows\Fonts\simsun.ttc`,
	},
	{ // the rare characters of the second plane
		"/usr/share/fonts/truetype/hanazono/HanaMinB.ttf",
		`C:\Windows\Fonts\simsunb.ttf`,
	},
}

// Load reads font files; the first that has a character supplies it. Without paths it reads the
// well-known Chinese fonts of this machine that it can, which may be none.
func Load(paths ...string) (*fonts.Set, error) {
	var files [][]byte
	for _, path := range paths {
		file, err := read(path)
		if err != nil {
			return nil, err
		}

		files = append(files, file)
	}

	if len(paths) == 0 {
		files = installed()
	}

	return fonts.New(files...)
}

func installed() (files [][]byte) {
	for _, group := range wellKnown {
		for _, path := range group {
			if file, err := read(path); err == nil {
				files = append(files, file)
				break
			}
		}
	}

	return files
}

func read(path string) ([]byte, error) {
	file, err := os.ReadFile(path)
	if err == nil {
		_, err = fonts.New(file)
	}

	if err != nil {
		return nil, fmt.Errorf("reading the font %s: %w", path, err)
	}

	return file, nil
}

// HasChinese reports whether set can write common Chinese text.
func HasChinese(set *fonts.Set) bool { return set.HasGlyph('证') }
