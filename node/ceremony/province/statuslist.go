package province

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/sm3"
)

func changedLists(now, add []list.StatusList, drop []string) ([]list.StatusList, error) {
	now = slices.Clone(now)
	for _, address := range drop {
		at := slices.IndexFunc(now, func(l list.StatusList) bool { return l.URI == address })
		if at < 0 {
			return nil, fmt.Errorf("there is no status list %.200q to remove; there are %s", address, strings.Join(listNames(now), ", "))
		}
		now = slices.Delete(now, at, at+1)
	}
	for _, l := range add {
		now = slices.DeleteFunc(now, func(old list.StatusList) bool { return old.URI == l.URI })
		now = append(now, l)
	}
	return now, nil
}

// listNames names status lists with who signs them, so that another key shows.
func listNames(lists []list.StatusList) []string {
	names := make([]string, len(lists))
	for i, l := range lists {
		names[i] = l.URI
		for _, key := range l.Keys {
			names[i] += " signed by " + trust.KeyID(sm3.Sum(key)).Short()
		}
	}
	return names
}
