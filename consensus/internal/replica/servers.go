package replica

import (
	"slices"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/trust"
)

// RemedyNoTLS tells the operator what a cluster on several machines needs.
const RemedyNoTLS = "provide the node with cluster.pem, which is in the bundle from `hutong province pack`"

// A Member is a node of the cluster as the configuration names it.
type Member struct {
	ID          string // never reused, not even by the same node after it lost its data
	Address     string // host:port of its Raft port
	JoinedLater bool   // the node joined the running cluster and is not part of the bootstrap
}

// Server returns m as a voter.
func (m Member) Server() raft.Server {
	return raft.Server{ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.Address)}
}

// Servers returns the configured members.
func (c Config) Servers() (servers []raft.Server) {
	for _, m := range c.Members {
		servers = append(servers, m.Server())
	}

	return servers
}

// Founders returns the configured members that bootstrap a new cluster.
func (c Config) Founders() []raft.Server {
	c.Members = slices.DeleteFunc(slices.Clone(c.Members), func(m Member) bool { return m.JoinedLater })
	return c.Servers()
}

// MemberAddress returns the configured address of a member, or "".
func (c Config) MemberAddress(id string) string {
	s, _ := FindServer(c.Servers(), id)
	return string(s.Address)
}

// FindServer returns the server with the given id, or an UnknownMember refusal.
func FindServer(servers []raft.Server, id string) (raft.Server, error) {
	for _, s := range servers {
		if string(s.ID) == id {
			return s, nil
		}
	}

	return raft.Server{}, trust.Refuse(trust.UnknownMember, "the cluster has no node %.100q", id)
}

// ServerIDs returns the ids of servers.
func ServerIDs(servers []raft.Server) (ids []string) {
	for _, s := range servers {
		ids = append(ids, string(s.ID))
	}

	return ids
}

// Voters returns the ids of the voters among servers.
func Voters(servers []raft.Server) []string {
	return ServerIDs(
		slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool { return s.Suffrage != raft.Voter }),
	)
}

// WithoutIDs returns a copy of ids without the ids in omit.
func WithoutIDs(ids []string, omit ...string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(omit, id) })
}

// QuorumSize returns the smallest number of voters that is more than half.
func QuorumSize(voters []string) int { return len(voters)/2 + 1 }
