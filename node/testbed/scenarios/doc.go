// Package scenarios contains only tests. They start complete nodes and mirrors, mostly with package
// nodetest, and observe them from outside. Tests that need the unexported names of package node
// stay in that package.
package scenarios
