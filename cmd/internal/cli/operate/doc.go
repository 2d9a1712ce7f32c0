// Package operate has the commands that run and repair a province's nodes: node, status, doctor, config, cluster, federation and snapshot.
package operate
