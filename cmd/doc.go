// Package cmd groups the programs: hutong, its companions for devices and browsers, and the benchmarks.
package cmd
