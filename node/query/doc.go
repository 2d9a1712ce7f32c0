// Package query groups the features that need an answer from a credential's home province, the one
// that issued it. Verifying a signed credential needs only data that every node replicates. A
// credential's fields, a copy of it or an identity check are personal data, which stays in the home
// province's licence store. A query for them takes this path:
//
//   - A client calls a node of its own province, in Hutong's API (package sender) or in GB/T 36906
//     (package sharing). The node authenticates the client as the requester.
//   - sender.Sender finds the home province from the credential's identifier.
//   - Package relay encrypts the query to that province, signs it, and sends it to one of its nodes
//     over libp2p. This step is skipped if the home province is the local province.
//   - There, home.Home checks the requester's rights, calls the licence store (package
//     upstream), applies the status log, and stores a usage record.
//   - The answer returns on the same stream, also signed and encrypted.
//
// Objections to the content of a credential (package objections) travel the same way.
// docs/formats/query.md specifies the messages.
package query
