// Package leader has the work that only the leader of a cluster does:
//   - A Proposer puts commands into the Raft log. It merges small writes into one entry and splits large ones into pieces.
//   - An Operator signs events for authorities that cannot sign.
//   - A signer issues the heads of the own province.
//   - A Recoverer repairs a cluster that may have lost data that it published.
//   - Clocks decides which node's clock may supply the times in the Raft log. It alone also runs on followers.
//
// Leader connects them and runs the leader's loop. The package never forwards: on a follower, writes return state.ErrNoLeader.
package leader
