package consensustest

import "github.com/hashicorp/raft"

// Servers lists members for tests that must not import Raft.
type Servers []raft.Server

// Add appends a member.
func (s *Servers) Add(id, address string) {
	*s = append(*s, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(address)})
}

// All returns the members. It can be used as a transport.MembersFunc.
func (s Servers) All() []raft.Server { return s }
