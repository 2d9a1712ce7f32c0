package main

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// noticesPath is where the packages and the image have the notices. Debian's small images delete
// all other files in that directory.
const noticesPath = "/usr/share/doc/hutong/copyright"

const noticesIntroduction = `Licences and notices for Hutong %[1]s, %[2]s
互通 %[1]s（%[2]s）的许可证与声明

Hutong's programs for this platform contain the parts below.
"stdlib" is Go's standard library and runtime. Pass this file on with every copy.
互通在该平台上的程序包含下列组件。
“stdlib”指 Go 的标准库和运行时。分发任何副本时，请附上本文件。

`

// sourceNotice meets section 3.2(a) of the Mozilla Public License 2.0.
const sourceNotice = `Source code, which Hutong uses unchanged 源代码（互通未作修改）:
  https://pkg.go.dev/%[1]s@%[2]s links to its repository 链接至其代码仓库
  go mod download %[1]s@%[2]s
`

// notices returns a list of the components, followed by the texts of each.
func (b build) notices() []byte {
	var w bytes.Buffer
	fmt.Fprintf(&w, noticesIntroduction, b.version, b.os+"/"+b.arch)
	for _, c := range b.components {
		fmt.Fprintf(&w, "%s %s: %s\n", c.path, c.version, joinLicences(c.licences))
	}

	for _, c := range b.components {
		licence := joinLicences(c.licences)
		fmt.Fprintf(&w, "\n%s\n%s %s\nLicence 许可证: %s\n", strings.Repeat("=", 100), c.path, c.version, licence)
		if strings.Contains(licence, "MPL-") {
			fmt.Fprintf(&w, sourceNotice, c.path, c.version)
		}

		for _, name := range slices.Sorted(maps.Keys(c.texts)) {
			fmt.Fprintf(&w, "\n----- %s -----\n\n%s\n", name, strings.Trim(c.texts[name], "\r\n"))
		}
	}

	return w.Bytes()
}
