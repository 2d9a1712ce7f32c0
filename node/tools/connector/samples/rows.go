package samples

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/issuing/statustable"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust/registry/review"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// randomRows is the number of rows that are chosen at random in each group. It finds a seal that
// has sealed a tenth of the group with a probability of 97 %.
const randomRows = 32

// A groupKey is an authority and a type. Each is empty if the row does not show it.
type groupKey struct{ authority, licenceType string }

// A group is the selection from the rows with one key.
type group struct {
	groupKey
	identifier string // of the newest row that has one

	pathCount   int // rows with a path
	randomPaths []string
	newestPath  string
	newestAt    time.Time

	hasSample bool
}

// selectRows returns the groups of the table, ordered by key, and the number of its rows.
func selectRows(ctx context.Context, cfg *Config) (groups []*group, rowCount int, _ error) {
	groupsByKey := map[groupKey]*group{}
	_, err := cfg.Source.Read(ctx, time.Time{}, func(row *source.Row) error {
		rowCount++
		cfg.OnRead(uint64(rowCount), uint64(row.TotalRows))
		if row.Malformed || isAdverse(cfg.StatusByWord, row.Fields[source.ColumnStatus]) {
			return nil
		}

		key, identifier := keyOf(row)
		if groupsByKey[key] == nil {
			groupsByKey[key] = &group{groupKey: key}
		}

		// Without a readable time, the last row counts as the newest.
		changedAt, _ := statement.ParseTime(sheet.Fold(row.Fields[source.ColumnChangedAt]), cfg.Zone)
		path := cmp.Or(row.Fields[source.ColumnSample], row.Fields[source.ColumnPath])
		groupsByKey[key].add(identifier, path, changedAt)
		return nil
	})

	groups = slices.SortedFunc(maps.Values(groupsByKey), func(a, b *group) int {
		return cmp.Or(cmp.Compare(a.authority, b.authority), cmp.Compare(a.licenceType, b.licenceType))
	})

	return groups, rowCount, err
}

// isAdverse reports whether a cell is a known word for a status other than valid. An unknown word
// may mean valid, since the words are usually mapped only after the first dry run.
func isAdverse(words source.StatusWords, cell string) bool {
	status, isKnown := words.Parse(cell)
	return isKnown && status != statuslog.StatusValid
}

// keyOf returns a row's key, and its identifier if that is regular. The authority becomes the name of
// a folder, so it is either a credit code or empty.
func keyOf(row *source.Row) (key groupKey, identifier string) {
	licence, name, isParsed := statustable.ParseIdentifier(row.Fields[source.ColumnIdentifier])
	if isParsed {
		key.licenceType = licence.Type
		identifier = name
	}

	for _, code := range []string{licence.Issuer, strings.ToUpper(sheet.Compact(row.Fields[source.ColumnAuthority]))} {
		if review.IsCreditCode(code) {
			key.authority = code
			break
		}
	}

	return key, identifier
}

// add gives every row with a path the same chance to be in randomPaths (reservoir sampling).
func (g *group) add(identifier, path string, changedAt time.Time) {
	if !changedAt.Before(g.newestAt) {
		g.newestAt = changedAt
		g.newestPath = cmp.Or(path, g.newestPath)
		g.identifier = cmp.Or(identifier, g.identifier)
	}

	if path == "" {
		return
	}

	g.pathCount++
	if len(g.randomPaths) < randomRows {
		g.randomPaths = append(g.randomPaths, path)
	} else if i := rand.IntN(g.pathCount); i < randomRows {
		g.randomPaths[i] = path
	}
}

// paths returns the distinct paths to read.
func (g *group) paths() []string {
	paths := slices.Sorted(slices.Values(append(g.randomPaths, g.newestPath)))
	return slices.DeleteFunc(slices.Compact(paths), func(path string) bool { return path == "" })
}

// isShownBy reports whether file can get the group's type granted to its authority.
func (g *group) isShownBy(file *sealedFile) bool {
	hasType := g.licenceType == "" || g.licenceType == file.licenceType
	return hasType && (g.authority == "" || cmp.Or(file.authority, g.authority) == g.authority)
}
