// Package scenarios has only tests. They start whole nodes and mirrors, mostly with package
// nodetest, and observe them from outside. Tests that need the private names of package node stay
// there.
package scenarios
