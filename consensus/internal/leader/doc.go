// Package leader implements the work that only the Raft leader of a cluster does, because it must
// happen once or in one order:
//   - A Proposer puts commands into the Raft log. It merges small writes into one entry, so that
//     they share an fsync, and splits large ones into fragments.
//   - An EventSigner signs status events with the province's operator key, for authorities that
//     have no signing key of their own.
//   - A headSigner issues the province's heads. The cluster commits each payload before it is
//     signed, so two leaders never sign different heads with one sequence number.
//   - A Recoverer fetches from other provinces and mirrors what the cluster has published and then
//     lost, as after a restore. No head is signed meanwhile.
//   - Clocks compares this node's clock with those of the members and of other provinces, because
//     the leader's time enters commands and signed heads. It is the only part that also runs on
//     followers.
//
// Leader connects them and runs the leader's loop. The package never forwards: on a follower,
// writes return state.ErrNoLeader.
package leader
