// Command diagram draws the layers of the hutong program, their groups and their imports into
// docs/images/groups.svg. Run it with `go generate ./docs/diagram`. It needs Graphviz; the test
// that compares the image with the code does not.
package main

//go:generate go run .

import (
	"cmp"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

const (
	module = "github.com/hutong-project/hutong/"
	image  = "../images/groups.svg"
	page   = "../architecture.md"
)

var colours = map[string]string{
	"cmd":        "#f3f3f3",
	"node":       "#e3eefb",
	"consensus":  "#fdeedc",
	"federation": "#f0e6f8",
	"trust":      "#e3f4e6",
}

// A layer is a top-level directory.
type layer struct {
	// its subdirectories that have packages below them; for node, all directories from top to bottom
	groups []string
	// other layers
	imports map[string]bool
}

// A graph has the layers by name.
type graph map[string]layer

func main() {
	g, err := load()
	if err != nil {
		log.Fatal(err)
	}

	dot := exec.Command("dot", "-Tsvg", "-o", image)
	dot.Stdin = strings.NewReader(g.dot())
	dot.Stderr = os.Stderr
	if err := dot.Run(); err != nil {
		log.Fatalf("running Graphviz: %v", err)
	}
}

// load returns the program's layers. It omits an import that follows from two others.
func load() (graph, error) {
	out, err := exec.Command(
		"go", "list", "-deps", "-f", `{{.ImportPath}} {{join .Imports " "}}`, module+"cmd/hutong",
	).Output()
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
			g[from] = layer{imports: map[string]bool{}}
		}

		if l := g[from]; len(parts) > 2 && !slices.Contains(l.groups, parts[1]) {
			l.groups = slices.Sorted(slices.Values(append(l.groups, parts[1])))
			g[from] = l
		}

		for _, path := range paths[1:] {
			dir, own := strings.CutPrefix(path, module)
			if to, _, _ := strings.Cut(dir, "/"); own && to != from {
				g[from].imports[to] = true
			}
		}
	}

	order, err := nodeOrder()
	g["node"] = layer{groups: order, imports: g["node"].imports}
	return g.reduced(), err
}

// nodeOrder returns the directories of node as the page lists them. The tests of cmd/internal/lint
// compare that list with the imports.
func nodeOrder() (order []string, err error) {
	text, err := os.ReadFile(page)
	for _, row := range regexp.MustCompile(`(?m)^\| \[node/?(\w*)\]`).FindAllStringSubmatch(string(text), -1) {
		order = append(order, cmp.Or(row[1], "*.go"))
	}

	return order, err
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
// Those of node stand in a column.
func (g graph) dot() string {
	var b strings.Builder
	b.WriteString(
		"digraph groups { ranksep=0.25; nodesep=0.4; edge [arrowsize=0.7]\nnode [shape=plain, fontname=Helvetica, fontsize=11]\n",
	)
	for _, name := range slices.Sorted(maps.Keys(g)) {
		const cell = `<td bgcolor="white">`
		groups := g[name].groups
		between := "</td>" + cell
		columns := max(len(g[name].groups), 1)
		if name == "node" {
			between = "</td></tr><tr>" + cell
			columns = 1
		}

		fmt.Fprintf(
			&b,
			`%q [label=<<table bgcolor=%q color="#999999" cellborder="0" cellspacing="3" cellpadding="3"><tr><td colspan="%d"><b>%s</b></td></tr>`,
			name,
			colours[name],
			columns,
			name,
		)
		if len(groups) > 0 {
			b.WriteString("<tr>" + cell + strings.Join(groups, between) + "</td></tr>")
		}

		b.WriteString("</table>>]\n")
		for _, to := range slices.Sorted(maps.Keys(g[name].imports)) {
			fmt.Fprintf(&b, "%q -> %q\n", name, to)
		}
	}

	return b.String() + "}\n"
}
