// Package fontfiles loads the fonts that are embedded in a PDF copy of a licence.
//
// A PDF with Chinese text must embed its glyphs to look the same everywhere. Load reads the font
// files that the caller names, or else looks for well-known Chinese fonts on this machine. There
// may be none, so callers check the result with HasChinese.
package fontfiles

import (
	"fmt"

	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/trust/credential/pdf/fonts"
)

// wellKnownPaths lists where Linux distributions, macOS and Windows keep Chinese fonts, best first.
// Load uses the first readable font of each group.
var wellKnownPaths = [][]string{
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
	{ // rare characters in Unicode plane 2
		"/usr/share/fonts/truetype/hanazono/HanaMinB.ttf",
		`C:\Windows\Fonts\simsunb.ttf`,
	},
}

// Load reads font files. Each character comes from the first font that has it. If there are no
// paths, Load reads the well-known Chinese fonts that are readable on this machine, of which there
// may be none.
func Load(paths ...string) (*fonts.Set, error) {
	var files [][]byte
	for _, path := range paths {
		file, err := readFont(path)
		if err != nil {
			return nil, err
		}

		files = append(files, file)
	}

	if len(paths) == 0 {
		files = readInstalledFonts()
	}

	return fonts.New(files...)
}

func readInstalledFonts() (files [][]byte) {
	for _, group := range wellKnownPaths {
		for _, path := range group {
			if file, err := readFont(path); err == nil {
				files = append(files, file)
				break
			}
		}
	}

	return files
}

// maxFontBytes leaves room for a collection with all weights of a Chinese font.
const maxFontBytes = 192 << 20

func readFont(path string) ([]byte, error) {
	file, err := userfile.Read(path, maxFontBytes)
	if err != nil {
		return nil, fmt.Errorf("reading the font %s: %w", path, err)
	}

	if _, err := fonts.New(file); err != nil {
		return nil, fmt.Errorf("reading the font %s: %w", path, err)
	}

	return file, nil
}

// HasChinese reports whether set can write common Chinese text.
func HasChinese(set *fonts.Set) bool { return set.HasGlyph('证') }
