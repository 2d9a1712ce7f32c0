package strictjson

import (
	"errors"

	"github.com/hutong-project/hutong/trust"
)

// UnmarshalVersion is Unmarshal for an object whose member formatVersion must equal version. It
// reads that member first, so an object of a later version is recognized whatever else it contains.
// what names the data in errors, such as "trust list". Refusals: UnsupportedVersion, Malformed.
func UnmarshalVersion(what string, data []byte, version uint64, v any) error {
	return unmarshalVersion(what, scanner{text: data}, version, v)
}

// UnmarshalCore is UnmarshalVersion with the further rules J2 and J3 of docs/spec.md: an optional
// member that is present is not empty, false or zero, a trust.Time is after 1970, and a
// trust.Digest is not zero. Go would take such values for absent, and another reader might not. An
// optional member that may be zero needs a pointer.
func UnmarshalCore(what string, data []byte, version uint64, v any) error {
	return unmarshalVersion(what, scanner{text: data, core: true}, version, v)
}

func unmarshalVersion(what string, s scanner, version uint64, v any) error {
	found, unread := formatVersion(s.text)
	if unread == nil {
		if err := trust.CheckVersion(what, found, version); err != nil {
			return err
		}
	}

	err := unmarshal(s, v)
	if err == nil { // otherwise it names the first fault
		err = unread
	}

	if err != nil {
		return trust.BadField(what, "%v", err)
	}

	return nil
}

var errFound = errors.New("found")

// formatVersion returns the first member of that name of the object in data. It reads nothing after it.
func formatVersion(data []byte) (version uint64, err error) {
	s := scanner{text: data}
	if s.next() != '{' {
		return 0, s.syntax("want an object")
	}

	err = s.eachMember(func(name []byte) (err error) {
		if string(name) != "formatVersion" {
			return s.pass()
		}

		s.next()
		if version, err = s.integer(); err != nil {
			return err
		}

		return errFound
	})

	switch {
	case errors.Is(err, errFound):
		return version, nil
	case err == nil:
		s.path = append(s.path, step{[]byte("formatVersion"), -1})
		err = s.errorf("missing")
	}

	return 0, err
}

// pass consumes any value. Unlike skip, it checks only the syntax, and so remembers no names.
func (s *scanner) pass() error {
	kind, err := s.kind()
	if err != nil {
		return err
	}

	switch kind {
	case Null, Boolean:
		_, err = s.word()
	case Number:
		_, err = s.number()
	case String:
		_, err = s.chars()
	case Array:
		err = s.eachItem(func(int) error { return s.pass() })
	case Object:
		err = s.eachMember(func([]byte) error { return s.pass() })
	}

	return err
}
