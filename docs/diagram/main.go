// Command diagram draws the packages of the hutong program and their imports into docs/images/packages.svg.
// Run it with `go generate ./docs/diagram`. It needs Graphviz; the test that compares the image with the imports does not.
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
	image  = "../images/packages.svg"
)

var colours = map[string]string{"cmd": "#f3f3f3", "node": "#e3eefb", "consensus": "#fdeedc", "federation": "#f0e6f8", "trust": "#e3f4e6"}

// A graph maps each box to the set of boxes that it imports.
type graph map[string]map[string]bool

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

// load returns the transitive reduction of the program's imports.
func load() (graph, error) {
	out, err := exec.Command("go", "list", "-deps", "-f", `{{.ImportPath}} {{join .Imports " "}}`, module+"cmd/hutong").Output()
	if err != nil {
		return nil, fmt.Errorf("listing imports: %w", err)
	}
	direct, indirect := graph{}, graph{}
	for line := range strings.Lines(string(out)) { // go list prints a package after its imports
		paths := strings.Fields(line)
		from, own := strings.CutPrefix(paths[0], module)
		if !own {
			continue
		}
		direct[from], indirect[from] = map[string]bool{}, map[string]bool{}
		for _, path := range paths[1:] {
			if to, own := strings.CutPrefix(path, module); own {
				direct[from][to] = true
				maps.Copy(indirect[from], direct[to])
				maps.Copy(indirect[from], indirect[to])
			}
		}
		maps.DeleteFunc(direct[from], func(to string, _ bool) bool { return indirect[from][to] })
	}
	return direct, nil
}

// dot returns the graph in the DOT language.
func (g graph) dot() string {
	var b strings.Builder
	b.WriteString(`digraph packages { ranksep=0.22; nodesep=0.12; edge [color="#00000060", arrowsize=0.6]
node [shape=box, style="filled,rounded", color="#999999", fontname=Helvetica, fontsize=11, height=0.25, margin="0.07,0.03"]
`)
	for _, from := range slices.Sorted(maps.Keys(g)) {
		top, _, _ := strings.Cut(from, "/")
		fmt.Fprintf(&b, "%q [fillcolor=%q, label=%q]\n", from, colours[top], strings.Replace(from, "/", "/\n", 1))
		for _, to := range slices.Sorted(maps.Keys(g[from])) {
			fmt.Fprintf(&b, "%q -> %q\n", from, to)
		}
	}
	return b.String() + "}\n"
}
