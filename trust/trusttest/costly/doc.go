// Package costly builds small files that are expensive to verify, as an attacker might send to keep a node busy. Tests and
// `hutong-bench hostile` use them to show that the cost is bounded. See docs/evidence/costs.md for figures.
package costly
