package access

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

var (
	// A mirror's name appears in records of use and as a label of metrics.
	mirrorName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,31}$`)
	regionCode = regexp.MustCompile(`^[1-9][0-9]{5}$`)
)

// maxAddress bounds the address of a mirror, in bytes.
const maxAddress = 200

// Mirror reports whether the principal is a mirror. It may fetch files, deliver records of use and
// report its lag. With SubjectKeys it may fetch subject keys. It has no other right.
func (p Principal) Mirror() bool { return p.Role == RoleMirror }

// CheckMirror returns an error if a mirror's fields are malformed, or if another role has them.
func (p Principal) CheckMirror() error {
	if !p.Mirror() {
		if p.Region != "" || p.Address != "" || p.SubjectKeys {
			return errors.New("only the role mirror has region, address and subjectKeys")
		}

		return nil
	}

	switch {
	case !mirrorName.MatchString(p.Name):
		return fmt.Errorf("the mirror's name is %.40q, want 1 to 32 lowercase letters, digits and hyphens", p.Name)
	case !regionCode.MatchString(p.Region):
		return fmt.Errorf("the mirror's region is %.40q, want a GB/T 2260 code such as 320500", p.Region)
	case p.Address != "" && !plainURL(p.Address):
		return fmt.Errorf("the mirror's address is %.80q, want https://host:port", p.Address)
	case !p.Machine || p.Certificate != "":
		return errors.New("a mirror needs machine: true and a token")
	}

	return nil
}

func plainURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil &&
		len(text) <= maxAddress &&
		(u.Scheme == "https" || u.Scheme == "http") &&
		u.Hostname() != "" &&
		u.User == nil &&
		!strings.ContainsAny(text, "?# ")
}

// MirrorsOf returns the mirrors among all, ordered by name and each name once.
func MirrorsOf(all []Principal) []Principal {
	mirrors := slices.DeleteFunc(slices.Clone(all), func(p Principal) bool { return !p.Mirror() })
	slices.SortStableFunc(mirrors, func(a, b Principal) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(mirrors, func(a, b Principal) bool { return a.Name == b.Name })
}

// Mirrors returns the admitted mirrors, ordered by name. The caller must not change the slice.
func (t *Tokens) Mirrors() []Principal { return t.current.Load().mirrors }

// ChangeMirror applies change to the mirror with a name in the file at path, and returns the
// result. The mirror keeps its token.
func ChangeMirror(path, name string, change func(*Principal)) (changed Principal, err error) {
	all, err := List(path)
	if err != nil {
		return changed, err
	}

	for i := range all {
		if p := &all[i]; p.Mirror() && p.Name == name {
			change(p)
			p.Address = strings.TrimRight(p.Address, "/")
			changed = *p
		}
	}

	if !changed.Mirror() {
		return changed, noSuchMirror(path)
	}

	if err := changed.CheckMirror(); err != nil {
		return changed, err
	}

	return changed, writeTokens(path, &tokenFile{Tokens: all})
}

// RemoveMirror deletes the mirror with a name from the file at path.
func RemoveMirror(path, name string) error {
	all, err := List(path)
	if err != nil {
		return err
	}

	kept := slices.DeleteFunc(all, func(p Principal) bool { return p.Mirror() && p.Name == name })
	if len(kept) == len(all) {
		return noSuchMirror(path)
	}

	return writeTokens(path, &tokenFile{Tokens: kept})
}

func noSuchMirror(path string) error { return fmt.Errorf("%s has no mirror with this name", path) }
