// Package testbed groups what tests, benchmarks and the demo use to run nodes on one machine. A
// test should take the smallest fixture that can show its point:
//
//	trust/trusttest   keys, signed lists and credentials in memory, without a node
//	sample            one province on a registry of one node
//	apitest           the HTTP API over a sample
//	nodetest          whole clusters, by default in fake time on the network of memnet
//	pkitest, servers  certificates made by OpenSSL; real LDAP, SQL and web servers
//	browsertest       the console in a real browser
//
// Package scenarios has the tests of whole nodes.
// Package model is the reference model, with which its test compares real nodes after random histories.
package testbed
