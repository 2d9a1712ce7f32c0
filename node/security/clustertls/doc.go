// Package clustertls issues and loads the certificates for mutual TLS between the nodes of one Raft
// cluster.
//
// They are X.509 certificates with ECDSA P-256 keys, under a private CA that only this cluster
// trusts. A certificate names the node's id in a URI (transport.NodeURI), and both ends of a
// connection verify it. There is no revocation: a node that was removed from the cluster is
// rejected by its id.
//
// Renewed files take effect without a restart. If the new files are inconsistent, for example halfway
// through a renewal, the previous ones stay in use. A key file that other users can read is rejected.
package clustertls
