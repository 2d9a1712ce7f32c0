package consensustest

import "github.com/hashicorp/raft"

// Servers lists members for tests that must not import Raft.
type Servers []raft.Server

// Add appends a member.
func (s *Servers) Add(id, address string) {
	*s = append(*s, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(address)})
}

// All fits transport.Members.
func (s Servers) All() []raft.Server { return s }
