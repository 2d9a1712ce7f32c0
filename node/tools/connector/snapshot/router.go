package snapshot

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/issuing/statustable"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry/review"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Router says whose rows a table has. Each read needs its own.
type Router interface {
	// Route returns the code of the authority that a row belongs to, and whether that authority is connected. It
	// never waits, and returns errNeedsNode for a row that only RouteWithNode can place.
	Route(*source.Row) (code string, isConnected bool, _ error)
	// RouteWithNode is like Route, but asks the node.
	RouteWithNode(context.Context, *source.Row) (code string, isConnected bool, _ error)
	// Finish is called when all rows have been read. It returns an error if the snapshot cannot be used.
	Finish(*Snapshot) error
}

var errNeedsNode = errors.New("the row's authority depends on the trust list")

var errAuthorityColumn = errors.New("the table has the column \"authority\"; connect all its authorities with --profiles, or return only one authority's rows and drop that column")

// A SingleRouter gives every row to the one authority of a table, whose code is empty.
type SingleRouter struct{}

// Route implements Router.
func (SingleRouter) Route(row *source.Row) (code string, isConnected bool, _ error) {
	if row.HasAuthorityColumn {
		return "", false, errAuthorityColumn
	}

	return "", true, nil
}

// RouteWithNode implements Router.
func (r SingleRouter) RouteWithNode(_ context.Context, row *source.Row) (code string, isConnected bool, _ error) {
	return r.Route(row)
}

// Finish implements Router.
func (SingleRouter) Finish(*Snapshot) error { return nil }

// A StrayCount counts rows of a store that belong to no connected authority. Nothing is sent for them.
type StrayCount struct {
	// Authority is the code under which the rows are filed. It is empty for all values that are not
	// credit codes, because a misplaced cell may be personal data.
	Authority string `json:"authority"`
	Rows      int    `json:"rows"`
	Valid     int    `json:"valid"` // the rows that say valid; their licences are not listed
}

// maxStrayCodes bounds the memory for strays. The rows under additional codes count as having none.
const maxStrayCodes = 20_000

var (
	errNoAuthorityColumn = errors.New("the column \"authority\" is missing; with --profiles, each row needs the credit code of its issuing authority (颁发机构代码)")

	// A truncation may remove only a row or two of each authority, which no daily limit would notice.
	errTruncatedExport = errors.New("the export looks truncated, because it does not end with a line break; export the table again, or add the line break if the file is complete")
)

// StoreConfig describes the authorities of a store.
type StoreConfig struct {
	StatusWords source.StatusWords
	Zone        *time.Location // of the times that have none
	IsConnected func(code string) bool
	// IsListed reports whether the trust list has an anchor for an authority.
	IsListed func(ctx context.Context, code string) (bool, error)
}

// A StoreRouter divides the rows of a store among its authorities, and counts what only the whole table can show.
type StoreRouter struct {
	cfg StoreConfig

	hasAuthorityColumn bool
	adverseCounts      map[string]*int // by code
	strays             map[string]StrayCount
	straysInForce      int
	unmappedWords      source.UnmappedWords
}

// NewStoreRouter returns a router for one read.
func NewStoreRouter(cfg StoreConfig) *StoreRouter {
	return &StoreRouter{
		cfg:           cfg,
		adverseCounts: map[string]*int{},
		strays:        map[string]StrayCount{},
		unmappedWords: source.UnmappedWords{},
	}
}

// Route implements Router.
func (r *StoreRouter) Route(row *source.Row) (code string, isConnected bool, _ error) {
	r.hasAuthorityColumn = r.hasAuthorityColumn || row.HasAuthorityColumn
	return r.route(row, func(string) (bool, error) { return false, errNeedsNode })
}

// RouteWithNode implements Router.
func (r *StoreRouter) RouteWithNode(ctx context.Context, row *source.Row) (code string, isConnected bool, _ error) {
	return r.route(row, func(code string) (bool, error) { return r.cfg.IsListed(ctx, code) })
}

// A listCheck reports whether the trust list has an anchor for an authority.
type listCheck func(code string) (bool, error)

// route finds the owner of a row, and counts the row unless that fails.
func (r *StoreRouter) route(row *source.Row, isListed listCheck) (code string, isConnected bool, err error) {
	if code, err = r.findOwner(row, isListed); err != nil {
		return "", false, err
	}

	status, isKnownStatus := r.cfg.StatusWords.Parse(row.Fields[source.ColumnStatus])
	isConnected = r.cfg.IsConnected(code)
	switch {
	case !isConnected:
		isValid := isKnownStatus && status == statuslog.StatusValid && !row.Malformed
		r.countStray(code, isValid)

		// As for a connected authority, a licence with an unreadable status counts too.
		mayBeValid := isValid || (!isKnownStatus && row.Fields[source.ColumnIdentifier] != "")
		if mayBeValid && !row.HasExpired(r.cfg.Zone, time.Now()) {
			r.straysInForce++
		}
	case !isKnownStatus:
		r.unmappedWords.Add(row)
	case status != statuslog.StatusValid && status != statuslog.StatusExpired:
		r.countAdverse(code)
	}

	return code, isConnected, nil
}

// Finish implements Router.
func (r *StoreRouter) Finish(s *Snapshot) error {
	s.UnmappedWords = r.unmappedWords
	switch {
	case s.TotalRows == 0:
		return nil
	case !r.hasAuthorityColumn:
		return errNoAuthorityColumn
	case s.OmitsLineBreak:
		return errTruncatedExport
	}

	return nil
}

// findOwner returns the code of the authority that a row belongs to, which may not be connected.
//
// An identifier takes precedence over the column, because only its issuer can report the licence's
// status, and after a merger the column often names the successor. That holds even if the issuer is not
// connected. Its row would be of no use to the column's authority. The column decides only if the identifier
// cannot be parsed, or if its issuer is neither connected nor in the trust list.
func (r *StoreRouter) findOwner(row *source.Row, isListed listCheck) (string, error) {
	column := strings.ToUpper(sheet.Compact(row.Fields[source.ColumnAuthority]))
	cell := row.Fields[source.ColumnIdentifier]
	if column != "" && issuerPart(cell) == column { // as in nearly every row; parsing would not change the result
		return column, nil
	}

	licence, _, isParsed := statustable.ParseIdentifier(cell)
	if !isParsed {
		return column, nil
	}

	if r.cfg.IsConnected(licence.Issuer) {
		return licence.Issuer, nil
	}

	isIssuerListed, err := isListed(licence.Issuer)
	if isIssuerListed || column == "" {
		return licence.Issuer, err
	}

	return column, err
}

// issuerPart returns the seventh of a cell's ten parts, which is the issuer if the cell is a 证照标识. It
// returns "" if the cell has a different number of parts.
func issuerPart(cell string) string {
	if strings.Count(cell, ".") != 9 {
		return ""
	}

	for range 6 {
		_, cell, _ = strings.Cut(cell, ".")
	}

	issuer, _, _ := strings.Cut(cell, ".")
	return issuer
}

// countStray counts a row of an authority that is not connected. The row counts under the empty code if its own may
// be personal data, or would exceed maxStrayCodes.
func (r *StoreRouter) countStray(code string, isValid bool) {
	_, isCounted := r.strays[code]
	isFull := len(r.strays) >= maxStrayCodes
	if !isCounted && (isFull || !isSafeToQuote(code)) {
		code = ""
	}

	count := r.strays[code]
	if count.Rows == 0 {
		count.Authority = strings.Clone(code) // code may point into a large buffer
	}

	count.Rows++
	if isValid {
		count.Valid++
	}

	r.strays[count.Authority] = count
}

// isSafeToQuote reports whether a cell is certainly a credit code. Some identity numbers pass for one.
func isSafeToQuote(code string) bool {
	_, err := identifier.ParseCitizenNumber(code)
	isCitizenNumber := err == nil
	return !isCitizenNumber && review.IsCreditCode(code)
}

func (r *StoreRouter) countAdverse(code string) {
	if r.adverseCounts[code] == nil {
		r.adverseCounts[strings.Clone(code)] = new(0) // code may point into a large buffer
	}

	*r.adverseCounts[code]++
}

// AdverseCount returns how many rows of a connected authority have a known status other than valid or expired.
func (r *StoreRouter) AdverseCount(code string) int {
	if count := r.adverseCounts[code]; count != nil {
		return *count
	}

	return 0
}

// Strays returns the counts of the rows that belong to no connected authority, sorted by code.
func (r *StoreRouter) Strays() []StrayCount {
	var strays []StrayCount
	for _, code := range slices.Sorted(maps.Keys(r.strays)) {
		strays = append(strays, r.strays[code])
	}

	return strays
}

// StraysInForce returns the number of strays that may be valid, and have not expired.
func (r *StoreRouter) StraysInForce() int { return r.straysInForce }
