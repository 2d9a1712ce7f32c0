// Package clustertls issues and loads the certificates that authenticate the nodes of a cluster: X.509 with ECDSA P-256, under a CA
// that only this cluster trusts. A certificate names the node's id (transport.NodeURI), which both ends of a connection verify.
//
// A renewed certificate is used without a restart. Inconsistent files never replace consistent ones. A key that other users can read is
// rejected. There is no revocation: a removed node is rejected by its id.
package clustertls
