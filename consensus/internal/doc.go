// Package internal groups the parts of a running registry: the replica, the work of the leader, the members and the checks of writes.
package internal
