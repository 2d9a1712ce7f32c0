// Package testbed groups what tests, benchmarks and the demo use to run nodes on one machine. A
// test should use the smallest fixture that can prove its point:
//
//	trust/trusttest   keys, signed lists and credentials in memory, without a node
//	sample            one province on a registry of one node
//	apitest           the HTTP API over a sample
//	nodetest          whole clusters, by default in fake time on the network of memnet
//	pkitest, servers  certificates made by OpenSSL; real LDAP, SQL and web servers
//	browsertest       the console in a real browser
//	netlab            real processes on slow, lossy or cut links, and on small disks
//
// Package scenarios contains the tests of complete nodes. Package model is the reference model; its
// test compares real nodes with the model after random histories. Package chaos injects faults into
// a cluster of real processes, and package benchmarks measures whole nodes.
package testbed
