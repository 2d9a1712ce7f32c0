// Command vectors writes those of the specification's test vectors that are missing from
// docs/vectors. Run it in the repository's root:
//
//	go run ./cmd/internal/dev/vectors [PATTERN]
//
// PATTERN is a regular expression that selects vectors by their name, such as N7-rollback. A file
// that exists is never written again, because a released vector never changes, and because keys and
// signatures differ in each run.
//
// Each section of docs/spec.md has a file of definitions. Their expectations are written by hand
// from the specification, and the documents are signed without being validated, so that the code
// under test has no part in what a vector expects.
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

// definitions returns all vectors, in the order of the specification.
func definitions() []definition {
	return slices.Concat(
		encodingVectors(),
		signatureVectors(),
		certificateVectors(),
		nationalListVectors(),
		trustListVectors(),
		frozenMemberVectors(),
		headVectors(),
		equivocationVectors(),
		batchVectors(),
		leafVectors(),
		stateVectors(),
		freshnessVectors(),
		resultVectors(),
		signerVectors(),
		licenceVectors(),
		revocationVectors(),
		sealedFileVectors(),
		receiptVectors(),
		formatVersionVectors(),
	)
}

// A definition describes one vector.
type definition struct {
	name        string // the rule, a hyphen and some words, such as N7-rollback
	passes      bool
	description string
	steps       func(*world)
}

// passes defines a vector whose input meets the rule.
func passes(name, description string, steps func(*world)) definition {
	return definition{name, true, description, steps}
}

// refused defines a vector that breaks the rule. The vector must have exactly one defect, so that
// the order of checks cannot change its code.
func refused(name, description string, steps func(*world)) definition {
	return definition{name, false, description, steps}
}

// build returns the vector and its path below docs/vectors.
func (d definition) build() (v *vector.Vector, path string) {
	defer func() {
		if cause := recover(); cause != nil {
			panic(fmt.Sprintf("building %s: %v", d.name, cause))
		}
	}()

	w := newWorld()
	d.steps(w)
	rule, name, _ := strings.Cut(d.name, "-")
	v = w.finish()
	v.Rule = rule
	v.Passes = d.passes
	v.Description = d.description
	return v, v.Path(w.readerVersion, name)
}

func main() {
	if err := writeMissing("docs/vectors", strings.Join(os.Args[1:], "|")); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func writeMissing(dir, pattern string) error {
	nameFilter, err := regexp.Compile(pattern)
	if err != nil {
		return err
	}

	for _, d := range definitions() {
		if !nameFilter.MatchString(d.name) {
			continue
		}

		v, path := d.build()
		if err := writeNewFile(filepath.Join(dir, path), v); err != nil && !errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("writing %s: %w", d.name, err)
		}
	}

	return nil
}

func writeNewFile(path string, v *vector.Vector) error {
	data, err := v.Marshal()
	if err != nil {
		return err
	}

	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}

	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}

	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}
