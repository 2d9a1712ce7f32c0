package cli

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

// The environment variables that supply --node and the access token.
const (
	NodeVariable  = "HUTONG_NODE"
	TokenVariable = "HUTONG_TOKEN"
)

// variables maps a flag to the environment variable that supplies it. The order is always flag,
// environment, profile.
var variables = map[string]string{
	"node":           NodeVariable,
	"cacert":         nodeclient.CAVariable,
	"tlcp-cert":      nodeclient.CertificateVariable,
	"region":         nodeclient.RegionVariable,
	"discover":       nodeclient.DiscoverVariable,
	"login":          "HUTONG_LOGIN",
	"login-province": "HUTONG_LOGIN_PROVINCE",
}

// given returns the value of a flag on the command line, or else that of its variable. c need not
// have the flag.
func given(c *cobra.Command, name string) string {
	f := c.Flag(name)
	if f == nil || !f.Changed {
		return os.Getenv(variables[name])
	}

	if list, ok := f.Value.(pflag.SliceValue); ok {
		return strings.Join(list.GetSlice(), ",")
	}

	return f.Value.String()
}

// SetVariables returns the names of the variables that are set and take precedence over a profile.
func SetVariables() []string {
	all := append(slices.Sorted(maps.Values(variables)), TokenVariable)
	if all = slices.DeleteFunc(all, func(name string) bool { return os.Getenv(name) == "" }); len(all) == 0 {
		return nil
	}

	return all
}

// SplitList splits text at commas and spaces.
func SplitList(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

// connectionFlags adds the flags of every client to c and its subcommands.
func connectionFlags(c *cobra.Command) {
	f := c.PersistentFlags()
	f.String(
		"cacert",
		"",
		"PEM file with the node's HTTPS certificate or its CA; an SM2 CA selects TLCP (default: $HUTONG_CACERT, the profile, or the system's CAs)",
	)
	f.String(
		"tlcp-cert",
		"",
		"PEM file with this client's TLCP certificate pair; its keys lie beside it (default: $HUTONG_TLCP_CERT, or the profile)",
	)
	f.String(
		"region",
		"",
		"among several --node addresses, prefer those in this region, such as 330100 (default: $HUTONG_REGION, or the profile)",
	)
	f.String(
		"discover",
		"",
		"also use the province's other nodes and mirrors in these domains or IP ranges, with commas (default: $HUTONG_DISCOVER, or the profile)",
	)
}

// An invocation is the command that this process runs. It reads the profile at the first need, so
// that a faulty profile cannot stop a command that calls no node.
type invocation struct {
	c     *cobra.Command
	named bool // a flag or a variable names the nodes
	find  func() (found, error)
	// usable is for a command whose nodes are named otherwise. It warns about a faulty profile and
	// returns nil.
	usable func() *profile.Profile
}

type found struct {
	*profile.Profile
	path  string
	stray bool // only the current directory vouches for its nodes
}

// findProfile returns the profile of c. Anybody can send an archive with a profile in it, so that of a
// directory counts only in a province's key directory, and only for the commands of its operator.
func findProfile(c *cobra.Command) (f found, err error) {
	_, below, _ := strings.Cut(c.CommandPath(), " ")
	group, _, _ := strings.Cut(below, " ")
	operator := slices.Contains([]string{"province", "status", "doctor", "assess", "backup", "cluster", "audit"}, group)
	if dir := c.Flags().Lookup("dir"); operator && dir != nil && dir.Changed && province.Exists(dir.Value.String()) {
		f.Profile, f.path, err = profile.Find(dir.Value.String())
		return f, err
	}

	f.Profile, f.path, err = profile.Find()
	if !operator || !province.Exists(".") || (err != nil && group != "province") {
		return f, err
	}

	here, path, err := profile.Find(".")
	switch {
	case group == "province":
		return found{here, path, false}, err
	case f.Profile == nil:
		return found{here, path, true}, err
	case err == nil && here != nil && here.CA == f.CA && f.Owns(strings.Join(here.Nodes, ",")):
		return found{here, path, false}, nil
	}

	return f, nil
}

// refuseStray fails if the nodes come from a profile that merely lies in the current directory.
// Call it before using a token or a certificate that is not the profile's.
func (in *invocation) refuseStray() error {
	if f, _ := in.find(); in.named || !f.stray || f.Profile == nil {
		return nil
	}

	return errors.New("only hutong.profile in this directory names the nodes, so they get no other token or log-in; " +
		"if you trust it, run `hutong use hutong.profile`, or else pass --node URL")
}

var running atomic.Pointer[invocation]

// begin makes c the running command, and fills its --node if that is required or an OptionalNodeFlag.
func begin(c *cobra.Command) error {
	in := &invocation{
		c:     c,
		named: len(SplitList(given(c, "node"))) > 0,
		find:  sync.OnceValues(func() (found, error) { return findProfile(c) }),
	}
	in.usable = sync.OnceValue(func() *profile.Profile {
		f, err := in.find()
		if err != nil {
			Stderr(c).Printf("warning: %s\n", Stderr(c).Message(Message(err), f.path))
		}

		return f.Profile
	})

	running.Store(in)
	nodeclient.Set(connect.Config{
		CAFile:          given(c, "cacert"),
		CertificateFile: given(c, "tlcp-cert"),
		Region:          given(c, "region"),
		Discover:        SplitList(given(c, "discover")),
		Protector:       sync.OnceValues(func() (keyfile.Protector, error) { return ReadProtector(c) }),
	}, in.usable)

	node := c.Flags().Lookup("node")
	if node == nil || node.Changed || (!required(node) && node.Annotations[takesDefault] == nil) {
		return nil
	}

	nodes, err := Nodes(c)
	switch {
	case err != nil:
		return err
	case len(nodes) == 0 && required(node):
		return ErrNoNode
	case len(nodes) == 0:
		return nil
	}

	node.Changed = required(node) // cobra checks it next
	return node.Value.Set(strings.Join(nodes, ","))
}

func required(f *pflag.Flag) bool { return f.Annotations[cobra.BashCompOneRequiredFlag] != nil }

// ErrNoNode is returned when a command needs a node, and no flag, variable or profile names one.
var ErrNoNode = errors.New(
	"no node is known; run `hutong use FILE` with a profile from the province's operator, or `hutong use URL`, or pass --node URL",
)

// Profile returns the profile in effect for the running command and its file, or nil if there is
// none. It fails like profile.Find.
func Profile() (p *profile.Profile, path string, err error) {
	f, err := running.Load().find()
	return f.Profile, f.path, err
}

// Nodes returns the addresses of the running command c: those of --node, $HUTONG_NODE or the
// profile, or none. c need not have the flag. Joined with commas they suit CallNode and
// nodeclient.Open. It fails if it needs the profile and that is faulty.
func Nodes(c *cobra.Command) ([]string, error) {
	if nodes := SplitList(given(c, "node")); len(nodes) > 0 {
		return nodes, nil
	}

	p, _, err := Profile()
	if p == nil {
		return nil, err
	}

	return p.Nodes, nil
}

// ownProfile returns the profile if all nodes of the running command are its own, and otherwise nil.
func (in *invocation) ownProfile() *profile.Profile {
	if nodes, err := Nodes(in.c); err == nil && in.usable().Owns(strings.Join(nodes, ",")) {
		return in.usable()
	}

	return nil
}

// NodeUsage is the help of a --node whose default is Nodes.
const NodeUsage = "address of a node; may be repeated (default: $HUTONG_NODE, or the profile)"

const takesDefault = "takes-default" // an annotation of --node

// NodeFlag adds --node. The result has commas between several addresses, and is never empty when
// the action runs: see Nodes and ErrNoNode.
func NodeFlag(c *cobra.Command) *string {
	addresses := OptionalNodeFlag(c)
	Require(c, "node")
	return addresses
}

// OptionalNodeFlag is like NodeFlag, but the result is empty if no node is known. The flag is
// Changed only if the user typed it.
func OptionalNodeFlag(c *cobra.Command) *string {
	addresses := new(string)
	nodeclient.Flag(c.Flags(), addresses, NodeUsage)
	c.Flag("node").Annotations = map[string][]string{takesDefault: {"yes"}}
	return addresses
}

const changesAnnotation = "changes"

// Changes marks a command that changes something, and returns it. WithNode, WithStoppedNode and
// KeyDir then say where.
func Changes(c *cobra.Command) *cobra.Command { return annotate(c, changesAnnotation) }

func changes(c *cobra.Command) bool { return c.Annotations[changesAnnotation] != "" }

// SayNode tells standard error at which nodes the running command c is about to change something,
// and the profile that they belong to.
func SayNode(c *cobra.Command, addresses string) {
	if p := running.Load().usable(); p.Owns(addresses) {
		Stderr(c).Printf("at %s (profile %s)\n", addresses, p.Name)
	} else {
		Stderr(c).Printf("at node %s\n", addresses)
	}
}

// SayDir tells standard error in which directory c is about to change something.
func SayDir(c *cobra.Command, dir string) {
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = absolute
	}

	Stderr(c).Printf("in directory %s\n", dir)
}
