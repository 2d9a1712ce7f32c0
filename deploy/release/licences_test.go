package main

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

const (
	mit = `Copyright (c) 2020 Somebody

Permission is hereby granted, free of charge, to any person obtaining a copy of this software and associated documentation files (the
"Software"), to deal in the Software without restriction, including without limitation the rights to use, copy, modify, merge, publish,
distribute, sublicense, and/or sell copies of the Software, and to permit persons to whom the Software is furnished to do so, subject to
the following conditions:

The above copyright notice and this permission notice shall be included in all copies or substantial portions of the Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR IMPLIED, INCLUDING BUT NOT LIMITED TO THE WARRANTIES OF
MERCHANTABILITY, FITNESS FOR A PARTICULAR PURPOSE AND NONINFRINGEMENT. IN NO EVENT SHALL THE AUTHORS OR COPYRIGHT HOLDERS BE LIABLE FOR
ANY CLAIM, DAMAGES OR OTHER LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR OTHERWISE, ARISING FROM, OUT OF OR IN CONNECTION WITH THE
SOFTWARE OR THE USE OR OTHER DEALINGS IN THE SOFTWARE.
`
	gpl = `This program is free software: you can redistribute it and/or modify it under the terms of the GNU General Public License as
published by the Free Software Foundation, either version 3 of the License, or (at your option) any later version.

This program is distributed in the hope that it will be useful, but WITHOUT ANY WARRANTY; without even the implied warranty of
MERCHANTABILITY or FITNESS FOR A PARTICULAR PURPOSE. See the GNU General Public License for more details.
`
	choice = "SPDX-License-Identifier: Apache-2.0 OR MIT\n"
)

type tree = map[string]string

// readModuleTerms reads a module of which only the package a/b is linked.
func readModuleTerms(files tree) (licenceTerms, error) {
	source := fstest.MapFS{"a/b/licence.go": {}}
	for name, text := range files {
		source[name] = &fstest.MapFile{Data: []byte(text)}
	}

	return readTerms(source, "example.org/m", []string{"./a/b"})
}

func TestAcceptedTerms(t *testing.T) {
	for name, c := range map[string]struct {
		files          tree
		licence, texts string
	}{
		"a notice":              {tree{"LICENSE": mit, "NOTICE.txt": "By somebody."}, "MIT", "LICENSE NOTICE.txt"},
		"an unlinked directory": {tree{"LICENSE": mit, "c/LICENSE": gpl, "a/b/c/LICENSE": gpl}, "MIT", "LICENSE"},
		"a choice and its text": {
			tree{"LICENSE": choice, "LICENSE-MIT": mit},
			"Apache-2.0 OR MIT",
			"LICENSE LICENSE-MIT",
		},
		"a choice above a demand": {
			tree{"LICENSE": choice, "a/COPYING": mit},
			"(Apache-2.0 OR MIT) AND MIT",
			"LICENSE a/COPYING",
		},
	} {
		got, err := readModuleTerms(c.files)
		texts := strings.Join(slices.Sorted(maps.Keys(got.texts)), " ")
		licence := joinLicences(got.licences)
		if err != nil {
			t.Errorf("readTerms(%s): %v", name, err)
		}

		if licence != c.licence {
			t.Errorf("readTerms(%s): licence = %v, want %v", name, licence, c.licence)
		}

		if texts != c.texts {
			t.Errorf("readTerms(%s): texts = %v, want %v", name, texts, c.texts)
		}
	}
}

func TestRefusedTerms(t *testing.T) {
	for name, c := range map[string]struct {
		files tree
		want  string
	}{
		"none at the root":   {tree{"NOTICE": mit, "a/LICENSE": mit}, "no licence file"},
		"an empty file":      {tree{"LICENSE": ""}, "known licences"},
		"an unknown licence": {tree{"LICENSE": "All rights reserved."}, "known licences"},
		"further conditions": {
			tree{"LICENSE": mit + strings.Repeat("You must not sell it. ", 20)},
			"known licences",
		},
		"not allowed":           {tree{"LICENSE": mit + gpl}, "the licence GPL-3.0"},
		"in a linked directory": {tree{"LICENSE": mit, "a/b/LICENSE": mit + gpl}, "a/b/LICENSE: the licence GPL-3.0"},
		"in a choice":           {tree{"LICENSE": "SPDX-License-Identifier: MIT OR SSPL-1.0"}, "SSPL-1.0 is not"},
	} {
		if _, err := readModuleTerms(c.files); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("readTerms(%s) = %v, want an error with %q", name, err, c.want)
		}
	}
}
