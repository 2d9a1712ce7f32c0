// Package publish groups the features that hand out a node's data: trust lists, the feed, files for mirrors, offline packs and addresses.
package publish
