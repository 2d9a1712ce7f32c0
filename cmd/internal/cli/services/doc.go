// Package services has the commands that serve beside a node: store and adapter.
package services
