// Package internal groups what only the programs need. cli parses command lines and prints. admin
// does the work on key directories, without printing or using the network, so that the commands,
// the demo and the tests share it. dev has the developers' tools, which are not part of any program.
package internal
