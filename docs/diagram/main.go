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
	modulePrefix     = "github.com/hutong-project/hutong/"
	imagePath        = "../images/groups.svg"
	architecturePage = "../architecture.md"
)

var layerColours = map[string]string{
	"cmd":        "#f3f3f3",
	"node":       "#e3eefb",
	"consensus":  "#fdeedc",
	"federation": "#f0e6f8",
	"trust":      "#e3f4e6",
}

// A layer is a top-level directory.
type layer struct {
	// groups lists the subdirectories that have packages below them. For node, it lists all
	// directories from top to bottom.
	groups []string
	// imports is the set of other layers that this layer imports.
	imports map[string]bool
}

// A graph maps the name of each layer to the layer.
type graph map[string]layer

func main() {
	g, err := loadGraph()
	if err != nil {
		log.Fatal(err)
	}

	dot := exec.Command("dot", "-Tsvg", "-o", imagePath)
	dot.Stdin = strings.NewReader(g.toDOT())
	dot.Stderr = os.Stderr
	if err := dot.Run(); err != nil {
		log.Fatalf("running Graphviz: %v", err)
	}
}

// loadGraph returns the program's layers. It omits any import that is implied by two others.
func loadGraph() (graph, error) {
	out, err := exec.Command(
		"go", "list", "-deps", "-f", `{{.ImportPath}} {{join .Imports " "}}`, modulePrefix+"cmd/hutong",
	).Output()
	if err != nil {
		return nil, fmt.Errorf("listing imports: %w", err)
	}

	layers := graph{}
	for line := range strings.Lines(string(out)) {
		paths := strings.Fields(line)
		dir, inModule := strings.CutPrefix(paths[0], modulePrefix)
		if !inModule {
			continue
		}

		parts := strings.Split(dir, "/")
		layerName := parts[0]
		if _, ok := layers[layerName]; !ok {
			layers[layerName] = layer{imports: map[string]bool{}}
		}

		if l := layers[layerName]; len(parts) > 2 && !slices.Contains(l.groups, parts[1]) {
			l.groups = slices.Sorted(slices.Values(append(l.groups, parts[1])))
			layers[layerName] = l
		}

		for _, path := range paths[1:] {
			dir, inModule := strings.CutPrefix(path, modulePrefix)
			if importedLayer, _, _ := strings.Cut(dir, "/"); inModule && importedLayer != layerName {
				layers[layerName].imports[importedLayer] = true
			}
		}
	}

	order, err := readNodeOrder()
	layers["node"] = layer{groups: order, imports: layers["node"].imports}
	return layers.withoutImpliedImports(), err
}

// readNodeOrder returns the directories of node in the order in which the architecture page lists
// them. The tests of cmd/internal/dev/lint compare that list with the imports.
func readNodeOrder() (order []string, err error) {
	text, err := os.ReadFile(architecturePage)
	for _, row := range regexp.MustCompile(`(?m)^\| \[node/?(\w*)\]`).FindAllStringSubmatch(string(text), -1) {
		order = append(order, cmp.Or(row[1], "*.go"))
	}

	return order, err
}

func (g graph) withoutImpliedImports() graph {
	result := graph{}
	for name, l := range g {
		direct := maps.Clone(l.imports)
		for intermediate := range l.imports {
			maps.DeleteFunc(direct, func(target string, _ bool) bool { return g[intermediate].imports[target] })
		}

		result[name] = layer{groups: l.groups, imports: direct}
	}

	return result
}

// toDOT returns the graph in the DOT language. Each layer is drawn as a table with its name above
// its groups. The groups of node are stacked in a column.
func (g graph) toDOT() string {
	var b strings.Builder
	b.WriteString("digraph groups { ranksep=0.25; nodesep=0.4; edge [arrowsize=0.7]\nnode [shape=plain, fontname=Helvetica, fontsize=11]\n")
	for _, name := range slices.Sorted(maps.Keys(g)) {
		const cell = `<td bgcolor="white">`
		groups := g[name].groups
		separator := "</td>" + cell
		columns := max(len(g[name].groups), 1)
		if name == "node" {
			separator = "</td></tr><tr>" + cell
			columns = 1
		}

		fmt.Fprintf(&b,
			`%q [label=<<table bgcolor=%q color="#999999" cellborder="0" cellspacing="3" cellpadding="3"><tr><td colspan="%d"><b>%s</b></td></tr>`,
			name, layerColours[name], columns, name)
		if len(groups) > 0 {
			b.WriteString("<tr>" + cell + strings.Join(groups, separator) + "</td></tr>")
		}

		b.WriteString("</table>>]\n")
		for _, target := range slices.Sorted(maps.Keys(g[name].imports)) {
			fmt.Fprintf(&b, "%q -> %q\n", name, target)
		}
	}

	return b.String() + "}\n"
}
