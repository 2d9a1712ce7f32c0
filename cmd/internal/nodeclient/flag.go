package nodeclient

import "github.com/spf13/pflag"

// AddNodeFlag adds --node to flags. The flag may be repeated, in which case *addresses holds a
// comma-separated list of addresses, as Open expects.
func AddNodeFlag(flags *pflag.FlagSet, addresses *string, usage string) {
	flags.Var((*addressesValue)(addresses), "node", usage)
}

type addressesValue string

// String implements pflag.Value.
func (a *addressesValue) String() string { return string(*a) }

// Type implements pflag.Value.
func (a *addressesValue) Type() string { return "string" }

// Set implements pflag.Value.
func (a *addressesValue) Set(text string) error {
	if *a != "" {
		text = string(*a) + "," + text
	}

	*a = addressesValue(text)
	return nil
}
