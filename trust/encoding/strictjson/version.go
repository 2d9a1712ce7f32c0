package strictjson

import (
	"errors"

	"github.com/hutong-project/hutong/trust"
)

// UnmarshalVersioned is Unmarshal for an object whose member "formatVersion" must equal version. It
// reads that member first, so an object of a later version is recognized whatever else it contains.
// docName names the data in errors, such as "trust list". Refusals: UnsupportedVersion, Malformed.
func UnmarshalVersioned(docName string, data []byte, version uint64, v any) error {
	return unmarshalVersioned(docName, scanner{text: data}, version, v)
}

// UnmarshalCoreFormat is UnmarshalVersioned with the additional rules J2 and J3 of docs/spec.md: an
// optional member that is present is not empty, false or zero, a trust.Time is after 1970, and a
// trust.Digest is not zero. Go would take such values for absent, and another reader might not. An
// optional member that may be zero needs a pointer.
func UnmarshalCoreFormat(docName string, data []byte, version uint64, v any) error {
	return unmarshalVersioned(docName, scanner{text: data, isCoreFormat: true}, version, v)
}

func unmarshalVersioned(docName string, s scanner, supportedVersion uint64, v any) error {
	foundVersion, versionErr := readFormatVersion(s.text)
	if versionErr == nil {
		if err := trust.CheckVersion(docName, foundVersion, supportedVersion); err != nil {
			return err
		}
	}

	// The error from unmarshal takes precedence, because it describes the first problem.
	if err := unmarshal(s, v); err != nil {
		return trust.BadField(docName, "%v", err)
	}

	if versionErr != nil {
		return trust.BadField(docName, "%v", versionErr)
	}

	return nil
}

var errVersionFound = errors.New("found")

// readFormatVersion returns the value of the first "formatVersion" member of the object in data. It
// reads nothing after that member.
func readFormatVersion(data []byte) (version uint64, err error) {
	s := scanner{text: data}
	if s.peek() != '{' {
		return 0, s.syntaxErrorf("expected an object")
	}

	err = s.forEachMember(func(name []byte) (err error) {
		if string(name) != "formatVersion" {
			return s.skipValueLenient()
		}

		s.peek()
		if version, err = s.scanInteger(); err != nil {
			return err
		}

		return errVersionFound
	})

	if errors.Is(err, errVersionFound) {
		return version, nil
	}

	if err != nil {
		return 0, err
	}

	s.path = append(s.path, pathStep{[]byte("formatVersion"), -1})
	return 0, s.errorf("missing")
}

// skipValueLenient consumes any value. Unlike skipValue, it checks only the syntax, and so
// remembers no names.
func (s *scanner) skipValueLenient() error {
	kind, err := s.peekKind()
	if err != nil {
		return err
	}

	switch kind {
	case Null, Boolean:
		_, err = s.scanLiteral()
	case Number:
		_, err = s.scanNumber()
	case String:
		_, err = s.scanString()
	case Array:
		err = s.forEachItem(func(int) error { return s.skipValueLenient() })
	case Object:
		err = s.forEachMember(func([]byte) error { return s.skipValueLenient() })
	}

	return err
}
