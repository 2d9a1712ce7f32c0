// Package testbed groups what tests, benchmarks and the demo use to run nodes on one machine, and the reference model.
package testbed
