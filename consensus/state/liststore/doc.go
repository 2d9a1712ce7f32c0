// Package liststore defines the form in which a node or mirror keeps trust lists, from cluster
// version 2 on.
//
// A province's list can have tens of thousands of anchors, and the next list usually changes a few
// of them. Every accepted list is kept. So the payload is cut into blocks of about ten anchors,
// which are compressed separately and stored under their digests. A list is stored as a Manifest,
// which has its signatures and the digests of its blocks. The anchors themselves decide where a
// block ends, so an inserted anchor changes only the blocks next to it, and successive lists share
// the rest. A verdict reads one block from the database, and no list has to stay in memory.
//
// Only the leader cuts and compresses. Replicas store the bytes that it proposes, so the way of
// cutting may change in any release. Blocks are never modified, and are deleted only with all lists
// of their province.
//
// The package does not check signatures, and does not write to the database.
package liststore
