// Package costly builds small files that are expensive to verify, as an attacker might send to keep
// a node busy. Tests and BenchmarkHostileInput use them to show that package budget bounds the
// cost of one request.
package costly
