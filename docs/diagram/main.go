// Command diagram draws the layers of the hutong program, their groups and their imports into docs/images/groups.svg.
// Run it with `go generate ./docs/diagram`. It needs Graphviz; the test that compares the image with the code does not.
package main

//go:generate go run .

import (
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
)

const (
	module = "github.com/hutong-project/hutong/"
	image  = "../images/groups.svg"
)

var colours = map[string]string{"cmd": "#f3f3f3", "node": "#e3eefb", "consensus": "#fdeedc", "federation": "#f0e6f8", "trust": "#e3f4e6"}

// A layer is a top-level directory.
type layer struct {
	groups  map[string]bool // its subdirectories that have packages below them
	imports map[string]bool // other layers
}

// A graph has the layers by name.
type graph map[string]layer

func main() {
	g, err := load()
	if err != nil {
		log.Fatal(err)
	}
	dot := exec.Command("dot", "-Tsvg", "-o", image)
	dot.Stdin, dot.Stderr = strings.NewReader(g.dot()), os.Stderr
	if err := dot.Run(); err != nil {
		log.Fatalf("running Graphviz: %v", err)
	}
}

// load returns the program's layers. It omits an import that follows from two others.
func load() (graph, error) {
	out, err := exec.Command("go", "list", "-deps", "-f", `{{.ImportPath}} {{join .Imports " "}}`, module+"cmd/hutong").Output()
	if err != nil {
		return nil, fmt.Errorf("listing imports: %w", err)
	}
	g := graph{}
	for line := range strings.Lines(string(out)) {
		paths := strings.Fields(line)
		dir, own := strings.CutPrefix(paths[0], module)
		if !own {
			continue
		}
		parts := strings.Split(dir, "/")
		from := parts[0]
		if _, known := g[from]; !known {
			g[from] = layer{groups: map[string]bool{}, imports: map[string]bool{}}
		}
		if len(parts) > 2 {
			g[from].groups[parts[1]] = true
		}
		for _, path := range paths[1:] {
			dir, own := strings.CutPrefix(path, module)
			if to, _, _ := strings.Cut(dir, "/"); own && to != from {
				g[from].imports[to] = true
			}
		}
	}
	return g.reduced(), nil
}

func (g graph) reduced() graph {
	result := graph{}
	for name, l := range g {
		direct := maps.Clone(l.imports)
		for between := range l.imports {
			maps.DeleteFunc(direct, func(to string, _ bool) bool { return g[between].imports[to] })
		}
		result[name] = layer{groups: l.groups, imports: direct}
	}
	return result
}

// dot returns the graph in the DOT language. A layer is a table with its name above its groups.
func (g graph) dot() string {
	var b strings.Builder
	b.WriteString("digraph groups { ranksep=0.25; nodesep=0.4; edge [arrowsize=0.7]\nnode [shape=plain, fontname=Helvetica, fontsize=11]\n")
	for _, name := range slices.Sorted(maps.Keys(g)) {
		groups := slices.Sorted(maps.Keys(g[name].groups))
		fmt.Fprintf(&b, `%q [label=<<table bgcolor=%q color="#999999" cellborder="0" cellspacing="4" cellpadding="4"><tr><td colspan="%d"><b>%s</b></td></tr>`,
			name, colours[name], max(len(groups), 1), name)
		if len(groups) > 0 {
			const cell = `<td bgcolor="white">`
			b.WriteString("<tr>" + cell + strings.Join(groups, "</td>"+cell) + "</td></tr>")
		}
		b.WriteString("</table>>]\n")
		for _, to := range slices.Sorted(maps.Keys(g[name].imports)) {
			fmt.Fprintf(&b, "%q -> %q\n", name, to)
		}
	}
	return b.String() + "}\n"
}
