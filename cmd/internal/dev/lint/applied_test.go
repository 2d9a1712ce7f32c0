//go:build integration

package lint

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// deterministic lists external packages whose results depend only on their inputs, in every build
// and on every machine. Modules are pinned, and the standard packages were reviewed. forbidden
// lists exceptions.
var deterministic = []string{
	"bytes",
	"cmp",
	"encoding",
	"encoding/base64",
	"encoding/binary",
	"encoding/hex",
	"errors",
	"fmt",
	"hash",
	"io",
	"maps",
	"math/big",
	"math/bits",
	"reflect",
	"slices",
	"sort",
	"strconv",
	"strings",
	"sync",
	"sync/atomic",
	"time",
	"unicode/utf16",
	"unicode/utf8",
	"crypto",
	"crypto/ecdsa",
	"crypto/elliptic",
	"crypto/rsa",
	"crypto/sha256",
	"crypto/sha512", // mathematics, within the bounds of trust/crypto/certs
	"github.com/emmansun/gmsm/sm2",
	"github.com/emmansun/gmsm/sm3",
	"github.com/fxamacker/cbor/v2",
	"github.com/transparency-dev/merkle/compact",
	"golang.org/x/crypto/cryptobyte",
	"golang.org/x/crypto/cryptobyte/asn1",
	"golang.org/x/text/encoding",
	"golang.org/x/text/encoding/simplifiedchinese",
}

const (
	whyUnicodeTables = "it uses the toolchain's Unicode tables, which grow; use trust/encoding/characters, or compare bytes"
	whyClock         = "nodes apply at different times; the command carries its own"
	whyTimeZone      = "the time zone is the machine's; use trust.Time"
	whyUnstableSort  = "equal elements come in an order that changes with the toolchain; use slices.SortStableFunc"
	whyParsing       = "the accepted input changes with the toolchain and its settings (GODEBUG)"
	whyMapOrder      = "map order is random; sort the keys (slices.Sorted(maps.Keys(m)))"
)

// forbidden maps the packages, functions and variables that apply must not use to the reason and
// the alternative.
var forbidden = map[string]string{
	"unicode":                         whyUnicodeTables,
	"golang.org/x/text/unicode/norm":  whyUnicodeTables,
	"golang.org/x/text/cases":         whyUnicodeTables,
	"golang.org/x/text/width":         whyUnicodeTables,
	"strings.ToLower":                 whyUnicodeTables,
	"strings.ToUpper":                 whyUnicodeTables,
	"strings.ToTitle":                 whyUnicodeTables,
	"strings.Title":                   whyUnicodeTables,
	"strings.EqualFold":               whyUnicodeTables,
	"strings.Fields":                  whyUnicodeTables,
	"strings.TrimSpace":               whyUnicodeTables,
	"strings.FieldsSeq":               whyUnicodeTables,
	"bytes.ToLower":                   whyUnicodeTables,
	"bytes.ToUpper":                   whyUnicodeTables,
	"bytes.ToTitle":                   whyUnicodeTables,
	"bytes.Title":                     whyUnicodeTables,
	"bytes.EqualFold":                 whyUnicodeTables,
	"bytes.Fields":                    whyUnicodeTables,
	"bytes.TrimSpace":                 whyUnicodeTables,
	"bytes.FieldsSeq":                 whyUnicodeTables,
	"strconv.IsPrint":                 whyUnicodeTables,
	"strconv.IsGraphic":               whyUnicodeTables,
	"strconv.Quote":                   whyUnicodeTables,
	"strconv.QuoteRune":               whyUnicodeTables,
	"strconv.AppendQuote":             whyUnicodeTables,
	"strconv.QuoteToGraphic":          whyUnicodeTables,
	"time.Now":                        whyClock,
	"time.Since":                      whyClock,
	"time.Until":                      whyClock,
	"time.After":                      whyClock,
	"time.Sleep":                      whyClock,
	"time.NewTimer":                   whyClock,
	"time.Tick":                       whyClock,
	"time.Local":                      whyTimeZone,
	"time.LoadLocation":               whyTimeZone,
	"(time.Time).Local":               whyTimeZone,
	"(time.Time).In":                  whyTimeZone,
	"(time.Time).Zone":                whyTimeZone,
	"time.Parse":                      whyParsing + "; use trust.ParseTime",
	"time.ParseInLocation":            whyParsing + "; use trust.ParseTime",
	"time.ParseDuration":              whyParsing,
	"slices.SortFunc":                 whyUnstableSort,
	"sort.Slice":                      whyUnstableSort,
	"sort.Sort":                       whyUnstableSort,
	"net/url":                         whyParsing + "; use trust/encoding/characters",
	"net/netip":                       whyParsing + "; use trust/encoding/characters",
	"net":                             whyParsing + "; use trust/encoding/characters",
	"net/mail":                        whyParsing,
	"mime":                            whyParsing,
	"encoding/json":                   whyParsing + "; use trust/encoding/strictjson",
	"encoding/json/v2":                whyParsing + "; use trust/encoding/strictjson",
	"encoding/xml":                    whyParsing,
	"regexp":                          whyParsing,
	"text/template":                   whyParsing,
	"crypto/x509":                     whyParsing + "; use trust/crypto/certs",
	"github.com/emmansun/gmsm/smx509": whyParsing + "; use trust/crypto/certs",
	"encoding/asn1.Unmarshal":         whyParsing + "; use cryptobyte",
	"os":                              "the environment, the disk and the process are this node's alone",
	"runtime":                         "it depends on the machine",
	"hash/maphash":                    "it is seeded again in each process",
	"math/rand":                       "random values differ between nodes",
	"math/rand/v2":                    "random values differ between nodes",
	"crypto/rand":                     "random values differ between nodes",
	"maps.Keys":                       whyMapOrder,
	"maps.Values":                     whyMapOrder,
	"maps.All":                        whyMapOrder,
	"(reflect.Value).MapRange":        whyMapOrder,
	"(reflect.Value).MapKeys":         whyMapOrder,
}

// harmless maps exempt functions to the reason why their results are deterministic.
var harmless = map[string]string{
	"trust/encoding/strictjson.appendMap":               "sorts",
	"(*trust/status/statuslog.Kind).UnmarshalText":      "names are unique",
	"consensus/state.byKey":                             "no two are equal",
	"trust/crypto/certs.canonicalRDN":                   "equal ones are the same bytes",
	"(*trust/budget.Budget).Err":                        "apply's budgets cannot be canceled",
	"trust/crypto/certs.pssHashes":                      "fills another map",
	"trust/registry/list.Decompress":                    "decompression is deterministic (RFC 8878)",
	"trust/registry/list.newPayloadDecoder":             "decompression is deterministic (RFC 8878)",
	"trust/registry/list.Compress":                      "apply reads lists that are already compressed, and passes this function on without calling it",
	"trust/registry/list.statedPayloadSize":             "the size only sets the capacity of a buffer",
	"consensus/state/liststore.blockDecoder":            "decompression is deterministic (RFC 8878)",
	"(*consensus/state/liststore.reader).readBlock":     "decompression is deterministic (RFC 8878)",
	"trust/encoding/strictjson.appendValue":             "only command output has floats; signed formats have none",
	"trust/encoding/strictjson.appendFloat":             "only command output has floats; signed formats have none",
	"(*trust/encoding/strictjson.scanner).decodeNumber": "accepts only integers",
}

// TestApplyRestsOnStateAndCommand checks that the replicated state depends only on the log. Code
// reachable from apply must not use Unicode tables, the environment, the clock, map order, floating
// point or unstable parsers. Nodes run different builds during an upgrade, and a different result
// would split the cluster.
func TestApplyRestsOnStateAndCommand(t *testing.T) {
	t.Chdir(repository)

	// Calls into the database and its files are not followed.
	storagePackages := []string{"consensus/storage/store", "consensus/storage/cryptfs", "trust/crypto/sm4/atrest"}
	r := loadCallGraph(t, "./consensus/state", storagePackages...)
	r.addRoot(t, "consensus/state.Load")
	r.addRoot(t, "(*consensus/state.Machine).Apply")
	sorted := map[ast.Node]bool{} // what slices.Sorted is called with
	r.walk(func(in types.Object, n ast.Node) {
		reportViolation := func(what, why string) {
			if harmless[shortName(in)] == "" {
				t.Errorf("%s: %s: %s\n\tit is reached from apply: %s",
					r.files.Position(n.Pos()), what, why, r.pathTo(in))
			}
		}

		switch n := n.(type) {
		case *ast.CallExpr:
			f, ok := n.Fun.(*ast.SelectorExpr)
			if ok && r.info.Uses[f.Sel] != nil && shortName(r.info.Uses[f.Sel]) == "slices.Sorted" {
				if inner, ok := n.Args[0].(*ast.CallExpr); ok {
					ast.Inspect(inner.Fun, func(n ast.Node) bool {
						sorted[n] = true
						return true
					})
				}
			}
		case *ast.RangeStmt:
			if _, ok := r.info.Types[n.X].Type.Underlying().(*types.Map); ok {
				reportViolation("a loop over a map", whyMapOrder)
			}
		case *ast.GoStmt, *ast.SelectStmt:
			reportViolation("goroutines", "which is first is chance")
		case *ast.BinaryExpr:
			b, ok := r.info.Types[n].Type.Underlying().(*types.Basic)
			if ok && b.Info()&(types.IsFloat|types.IsComplex) != 0 && n.Op != token.EQL {
				reportViolation("a fraction", "processors round differently; count in whole numbers")
			}
		case *ast.Ident:
			if used := r.info.Uses[n]; !sorted[n] {
				if why := whyForbidden(used, r.packages); why != "" {
					reportViolation(shortName(used), why)
				}
			}
		}
	})

	for name := range harmless {
		if !r.declares(name) {
			t.Errorf("harmless lists %s, which does not exist", name)
		}
	}

	for _, name := range []string{
		"trust/registry/national.checkText",
		"trust/encoding/characters.IsHTTPSURL",
		"trust/encoding/strictjson.Unmarshal",
		"trust/crypto/certs.readTime",
		"(*consensus/state.Machine).acceptUpdate",
	} {
		found := false
		for o := range r.reachedFrom {
			found = found || shortName(o) == name
		}

		if !found {
			t.Errorf("%s is not reached from apply: the test looks in the wrong place", name)
		}
	}
}

// whyForbidden returns the reason why apply must not use an external object, or "" if it may.
func whyForbidden(used types.Object, own map[string]*types.Package) string {
	if used == nil || used.Pkg() == nil || own[used.Pkg().Path()] != nil {
		return ""
	}

	switch used.(type) {
	case *types.Func, *types.Var:
	default:
		return "" // a type or a constant decides nothing
	}

	return whyNameForbidden(shortName(used), used.Pkg().Path())
}

func whyNameForbidden(name, path string) string {
	if why := forbidden[name]; why != "" {
		return why
	}

	if why := forbidden[path]; why != "" {
		return why
	}

	if slices.Contains(deterministic, path) ||
		strings.HasPrefix(name, "(encoding/asn1.") ||
		name == "encoding/asn1.NullBytes" {
		return ""
	}

	return "not reviewed; check that it behaves the same in every build and add its package to `deterministic`"
}
