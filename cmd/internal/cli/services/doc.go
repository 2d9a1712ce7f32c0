// Package services has the commands that serve beside a node: store and guest.
package services
