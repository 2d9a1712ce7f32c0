package hutong_test

import (
	"go/ast"
	"go/token"
	"go/types"
	"strings"
	"testing"
)

// steady are the packages outside this module whose answer follows from what they are asked, in every build and on every machine.
// Versions of modules are pinned; of the standard library it has been made sure. instead has exceptions.
var steady = []string{
	"bytes", "cmp", "encoding", "encoding/base64", "encoding/binary", "encoding/hex", "errors", "fmt", "hash", "io", "maps", "math/big", "math/bits", "reflect",
	"slices", "sort", "strconv", "strings", "sync", "sync/atomic", "time", "unicode/utf16", "unicode/utf8",
	"crypto", "crypto/ecdsa", "crypto/elliptic", "crypto/rsa", "crypto/sha256", "crypto/sha512", // mathematics, within the bounds of trust/certs
	"github.com/emmansun/gmsm/sm2", "github.com/emmansun/gmsm/sm3", "github.com/fxamacker/cbor/v2", "github.com/transparency-dev/merkle/compact",
	"golang.org/x/crypto/cryptobyte", "golang.org/x/crypto/cryptobyte/asn1", "golang.org/x/text/encoding", "golang.org/x/text/encoding/simplifiedchinese",
}

const (
	tables  = "it asks the Go toolchain's tables of Unicode, which grow; use trust/characters, or compare bytes"
	clock   = "nodes apply at different times; the command carries its own"
	zone    = "the time zone is the machine's; use trust.Time"
	order   = "equal elements come in an order that changes with the toolchain; use slices.SortStableFunc"
	parsing = "what it takes changes with the toolchain and its settings (GODEBUG)"
	ranged  = "a map has another order each time; sort the keys (slices.Sorted(maps.Keys(m)))"
)

// instead says why something may not be used below apply, and what may: whole packages, functions and variables.
var instead = map[string]string{
	"unicode": tables, "golang.org/x/text/unicode/norm": tables, "golang.org/x/text/cases": tables, "golang.org/x/text/width": tables,
	"strings.ToLower": tables, "strings.ToUpper": tables, "strings.ToTitle": tables, "strings.Title": tables, "strings.EqualFold": tables, "strings.Fields": tables,
	"strings.TrimSpace": tables, "strings.FieldsSeq": tables, "bytes.ToLower": tables, "bytes.ToUpper": tables, "bytes.ToTitle": tables, "bytes.Title": tables,
	"bytes.EqualFold": tables, "bytes.Fields": tables, "bytes.TrimSpace": tables, "bytes.FieldsSeq": tables, "strconv.IsPrint": tables, "strconv.IsGraphic": tables,
	"strconv.Quote": tables, "strconv.QuoteRune": tables, "strconv.AppendQuote": tables, "strconv.QuoteToGraphic": tables,
	"time.Now": clock, "time.Since": clock, "time.Until": clock, "time.After": clock, "time.Sleep": clock, "time.NewTimer": clock, "time.Tick": clock,
	"time.Local": zone, "time.LoadLocation": zone, "(time.Time).Local": zone, "(time.Time).In": zone, "(time.Time).Zone": zone,
	"time.Parse": parsing + "; use trust.ParseTime", "time.ParseInLocation": parsing + "; use trust.ParseTime", "time.ParseDuration": parsing,
	"slices.SortFunc": order, "sort.Slice": order, "sort.Sort": order,
	"net/url": parsing + "; use trust/characters", "net/netip": parsing + "; use trust/characters", "net": parsing + "; use trust/characters", "net/mail": parsing, "mime": parsing,
	"encoding/json": parsing + "; use trust/strictjson", "encoding/json/v2": parsing + "; use trust/strictjson", "encoding/xml": parsing, "regexp": parsing, "text/template": parsing,
	"crypto/x509": parsing + "; use trust/certs", "github.com/emmansun/gmsm/smx509": parsing + "; use trust/certs", "encoding/asn1.Unmarshal": parsing + "; use cryptobyte",
	"os": "the environment, the disk and the process are this node's alone", "runtime": "it tells of this machine", "hash/maphash": "it is seeded anew in each process",
	"math/rand": "each node throws other dice", "math/rand/v2": "each node throws other dice", "crypto/rand": "each node throws other dice",
	"maps.Keys": ranged, "maps.Values": ranged, "maps.All": ranged, "(reflect.Value).MapRange": ranged, "(reflect.Value).MapKeys": ranged,
}

// harmless are functions that do what is not allowed elsewhere, and why their result does not show it.
var harmless = map[string]string{
	"trust/strictjson.appendMap":             "sorts",
	"(*trust/statuslog.Kind).UnmarshalText":  "each name stands once",
	"consensus/state.byKey":                  "no two are equal",
	"(*trust/sm2sig.Tables).wakeUp":          "how fast a signature is verified is chance, the answer is not",
	"trust/certs.canonicalRDN":               "equal ones are the same bytes",
	"(*trust/budget.Budget).Err":             "nobody ends a budget within apply: it is made with nil",
	"trust/certs.pssHashes":                  "fills another map",
	"consensus/state.DecompressList":         "a frame holds the same bytes for every reader (RFC 8878); applying hands on how to read a list, and reads none",
	"trust/strictjson.appendValue":           "writes fractions for the output of commands; no signed form has any",
	"trust/strictjson.appendFloat":           "writes fractions for the output of commands; no signed form has any",
	"(*trust/strictjson.scanner).readNumber": "takes whole numbers alone",
}

// TestApplyRestsOnStateAndCommand: what the replicas of a cluster agree on follows from the log alone. Whatever the state machine can
// call is looked at: nothing may ask the toolchain's tables, the environment, the clock, the order of a map, fractions or parsers
// that change. The nodes of a cluster have different builds while they are upgraded, and one that decides otherwise splits it.
func TestApplyRestsOnStateAndCommand(t *testing.T) {
	r := loadReach(t, "./consensus/state", "consensus/store")
	r.start(t, "consensus/state.Load")
	r.start(t, "(*consensus/state.Machine).Apply")
	sorted := map[ast.Node]bool{} // what slices.Sorted is called with
	r.walk(func(in types.Object, n ast.Node) {
		fault := func(what, why string) {
			if harmless[short(in)] == "" {
				t.Errorf("%s: %s: %s\n\tit is reached from apply: %s", r.files.Position(n.Pos()), what, why, r.path(in))
			}
		}
		switch n := n.(type) {
		case *ast.CallExpr:
			if f, ok := n.Fun.(*ast.SelectorExpr); ok && r.info.Uses[f.Sel] != nil && short(r.info.Uses[f.Sel]) == "slices.Sorted" {
				if inner, ok := n.Args[0].(*ast.CallExpr); ok {
					ast.Inspect(inner.Fun, func(n ast.Node) bool { sorted[n] = true; return true })
				}
			}
		case *ast.RangeStmt:
			if _, ok := r.info.Types[n.X].Type.Underlying().(*types.Map); ok {
				fault("a loop over a map", ranged)
			}
		case *ast.GoStmt, *ast.SelectStmt:
			fault("goroutines", "which is first is chance")
		case *ast.BinaryExpr:
			if b, ok := r.info.Types[n].Type.Underlying().(*types.Basic); ok && b.Info()&(types.IsFloat|types.IsComplex) != 0 && n.Op != token.EQL {
				fault("a fraction", "processors round differently; count in whole numbers")
			}
		case *ast.Ident:
			if used := r.info.Uses[n]; !sorted[n] {
				if why := unsteady(used, r.packages); why != "" {
					fault(short(used), why)
				}
			}
		}
	})
	for _, name := range []string{"trust/national.checkText", "trust/characters.ValidHTTPS", "trust/strictjson.Unmarshal", "trust/certs.readTime", "(*consensus/state.Machine).compact"} {
		found := false
		for o := range r.from {
			found = found || short(o) == name
		}
		if !found {
			t.Errorf("%s is not reached from apply: the test looks in the wrong place", name)
		}
	}
}

// unsteady says why an object of another module or of the standard library may not be used; empty: it may.
func unsteady(used types.Object, own map[string]*types.Package) string {
	if used == nil || used.Pkg() == nil || own[used.Pkg().Path()] != nil {
		return ""
	}
	switch used.(type) {
	case *types.Func, *types.Var:
	default:
		return "" // a type or a constant decides nothing
	}
	return why(short(used), used.Pkg().Path())
}

func why(name, path string) string {
	if why := instead[name]; why != "" {
		return why
	}
	if why := instead[path]; why != "" {
		return why
	}
	if contains(steady, path) || strings.HasPrefix(name, "(encoding/asn1.") || name == "encoding/asn1.NullBytes" {
		return ""
	}
	return "nobody has made sure that it answers alike in every build; do so and add its package to `steady`, or use another"
}
