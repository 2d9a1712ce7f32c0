package province

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// intervalFlag adds --interval, an authority's promise of signs of life.
func intervalFlag(c *cobra.Command, seconds *uint32) {
	cli.ParsedFlag(c, seconds, func(text string) (uint32, error) {
		const shortest, longest = list.MinInterval * time.Second, list.MaxInterval * time.Second
		d, err := time.ParseDuration(text)
		if err != nil || d%time.Second != 0 || d != 0 && (d < shortest || d > longest) {
			return 0, fmt.Errorf("want 0, or whole seconds from %s to %s, such as 15m", shortest, longest)
		}
		return uint32(d / time.Second), nil
	}, "interval", "", "with coverage log: how old the authority's latest sign of life may be, such as 15m; 0 promises nothing")
}
