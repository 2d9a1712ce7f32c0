package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// usesFlagAnnotationPrefix, followed by the name of a global flag, is an annotation of a command.
const usesFlagAnnotationPrefix = "uses-flag-"

// ShowGlobalFlags lists the named global flags in the help of c.
//
// Every command accepts all global flags, so that a script can always pass the same ones, but its
// help lists only those that have an effect. By default these are --lang and --output. A command
// with --node also lists the others, because connecting may need a client key; but see profileFlags.
func ShowGlobalFlags(c *cobra.Command, names ...string) {
	for _, name := range names {
		annotate(c, usesFlagAnnotationPrefix+name)
	}
}

// ShowKeyFlags is ShowGlobalFlags for a command that creates or opens keys.
func ShowKeyFlags(c *cobra.Command) { ShowGlobalFlags(c, "passphrase-file", "key-server") }

func usesGlobalFlag(c *cobra.Command, name string) bool {
	appliesToAll := name == "lang" || name == "output"
	connectsToNode := c.Flag("node") != nil
	isDeclared := c.Annotations[usesFlagAnnotationPrefix+name] != ""
	return appliesToAll || connectsToNode || isDeclared
}

// A plainBool hides the IsBoolFlag method of a value, for which pflag would print "[=true|false]".
type plainBool struct{ pflag.Value }

// prepareFlagsForHelp hides the global flags that c ignores, and makes boolean flags print as their
// name alone.
func prepareFlagsForHelp(c *cobra.Command) {
	c.InheritedFlags().VisitAll(func(f *pflag.Flag) {
		if f == c.Root().PersistentFlags().Lookup(f.Name) {
			f.Hidden = !usesGlobalFlag(c, f.Name)
		}
	})

	hideProfileFlags(c)
	SimplifyBoolFlags(c)
}

// profileFlags are the connection flags that a profile supplies. Only the commands that set up a
// connection list them.
var profileFlags = []string{"login", "login-province", "discover", "region", "tlcp-cert"}

func hideProfileFlags(c *cobra.Command) {
	path := strings.Fields(c.CommandPath())
	if len(path) == 1 || path[1] == "use" || path[1] == "login" {
		return
	}

	for _, name := range profileFlags {
		// Some commands have a --region of their own, which sets a mirror's region.
		isMirrorRegion := name == "region" && c.Flag(name) != c.Root().Flag(name)
		if f := c.Flag(name); f != nil && !isMirrorRegion {
			f.Hidden = true
		}
	}
}

// SimplifyBoolFlags makes the help of c print each boolean flag as its name alone. Call it only
// after the flags have been parsed.
func SimplifyBoolFlags(c *cobra.Command) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "bool" {
			f.Value = plainBool{f.Value}
		}
	})
}
