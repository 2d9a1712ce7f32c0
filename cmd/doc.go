// Package cmd groups the programs: hutong, its companions for Kafka, devices and browsers, and the benchmarks.
package cmd
