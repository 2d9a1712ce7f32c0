package nodeclient

import "github.com/spf13/pflag"

// Flag adds --node to flags. It may be repeated, and *p then holds the addresses with commas
// between them, as Open wants them.
func Flag(flags *pflag.FlagSet, p *string, usage string) { flags.Var((*addresses)(p), "node", usage) }

type addresses string

// String implements pflag.Value.
func (a *addresses) String() string { return string(*a) }

// Type implements pflag.Value.
func (a *addresses) Type() string { return "string" }

// Set implements pflag.Value.
func (a *addresses) Set(text string) error {
	if *a != "" {
		text = string(*a) + "," + text
	}

	*a = addresses(text)
	return nil
}
