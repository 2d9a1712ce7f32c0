// Package internal groups what only the programs need: the commands of each role, their work with offline keys, and the demo.
package internal
