// Package operate has the commands that run and repair a province's nodes: node, status, doctor, cluster and backup.
package operate
