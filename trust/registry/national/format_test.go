package national_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/national"
)

var manyRoots = sync.OnceValue(func() (roots [][]byte) {
	for i := range 257 {
		template := certs.Template{CommonName: fmt.Sprint("root ", i), IsCA: true}
		template.NotBefore, template.NotAfter = start, start+day
		roots = append(roots, must(certs.CreateSelfSigned(rand.Reader, template, testKey(99))))
	}

	return roots
})

func withRoots(count int) func(*national.List) {
	return func(l *national.List) { l.Roots = manyRoots()[:count] }
}

func withAuthorityPatterns(count int) func(*national.List) {
	return func(l *national.List) {
		for i := range count {
			l.Provinces[0].Authorities = append(l.Provinces[0].Authorities, fmt.Sprintf("1133%04d*", i))
		}
	}
}

func withCatalogue(count int) func(*national.List) {
	return func(l *national.List) {
		for i := range count {
			entry := national.CredentialType{Code: fmt.Sprintf("T%04d", i), NameZH: fmt.Sprint("证", i), DefinedBy: "部"}
			l.Catalogue = append(l.Catalogue, entry)
		}
	}
}

func withSingleSignerGrant(l *national.List) { l.Provinces[0].SingleSigners = true }

func newFirstListOfFormat(version int) *national.List {
	l := newFirstList()
	l.Policy.FormatVersion = version
	return l
}

func TestWhatEachFormatAllows(t *testing.T) {
	const never = 0
	for _, test := range []struct {
		name         string
		change       func(*national.List)
		sinceVersion int
	}{
		{"64 roots", withRoots(64), 1},
		{"65 roots", withRoots(65), 2},
		{"256 roots", withRoots(256), 2},
		{"257 roots", withRoots(257), never},
		{"1,024 authority patterns", withAuthorityPatterns(1024), 1},
		{"1,025 authority patterns", withAuthorityPatterns(1025), 2},
		{"4,096 authority patterns", withAuthorityPatterns(4096), 2},
		{"4,097 authority patterns", withAuthorityPatterns(4097), never},
		{"2,048 types", withCatalogue(2048), 1},
		{"2,049 types", withCatalogue(2049), 2},
		{"4,096 types", withCatalogue(4096), 2},
		{"4,097 types", withCatalogue(4097), never},
		{"a grant for single signers", withSingleSignerGrant, 2},
	} {
		t.Run(test.name, func(t *testing.T) {
			wantCodeUnder := func(version int) trust.RefusalCode {
				if test.sinceVersion == never || version < test.sinceVersion {
					return trust.Malformed
				}

				return ""
			}

			for version := 1; version <= 2; version++ {
				l := newFirstListOfFormat(version)
				test.change(l)
				if _, err := l.Payload(); refusalCode(err) != wantCodeUnder(version) {
					t.Errorf("Payload() under format %d = %v, want code %q", version, err, wantCodeUnder(version))
				}
			}

			if test.sinceVersion == never {
				return
			}

			first := signWithQuorum(t, newFirstListOfFormat(1))
			raising := newSuccessor(first)
			raising.Policy.FormatVersion = 2
			raised := signWithQuorum(t, raising)

			test.change(raising)
			if err := signWithQuorum(t, raising).CheckFollows(first); refusalCode(err) != wantCodeUnder(1) {
				t.Errorf("CheckFollows() of the list that raises the version = %v, want code %q", err, wantCodeUnder(1))
			}

			next := newSuccessor(raised)
			test.change(next)
			if err := signWithQuorum(t, next).CheckFollows(raised); err != nil {
				t.Errorf("CheckFollows() of the list after that = %v, want nil", err)
			}
		})
	}
}

func TestUnreadableListOfALaterFormatAsksForAnUpgrade(t *testing.T) {
	for version, want := range map[int]trust.RefusalCode{
		national.NewestFormatVersion:     trust.Malformed,
		national.NewestFormatVersion + 1: trust.UnsupportedVersion,
	} {
		payload := must(newFirstListOfFormat(version).Payload())
		for change, replacement := range map[string][2]string{
			"an unknown member":   {`"operator":`, `"later":true,"operator":`},
			"a value above range": {`"skew":60`, `"skew":99999`},
		} {
			changed := bytes.Replace(payload, []byte(replacement[0]), []byte(replacement[1]), 1)
			_, err := national.Read(must(dsse.New(national.PayloadType, changed).Marshal()))
			if refusalCode(err) != want {
				t.Errorf("Read(a list of format %d with %s) = %v, want code %s", version, change, err, want)
			}
		}
	}
}

func TestTruncateAfterRaise(t *testing.T) {
	listsByVersion := map[int][]byte{}
	for version := 1; version <= 3; version++ {
		listsByVersion[version] = must(newFirstListOfFormat(version).Sign())
	}

	for _, test := range []struct {
		name          string
		formerVersion int
		versions      []int
		wantCount     int
	}{
		{"no lists", 1, nil, 0},
		{"the version stays 1", 1, []int{1, 1, 1}, 3},
		{"the version stays 2", 2, []int{2, 2, 2}, 3},
		{"the first list raises it", 1, []int{2, 2, 2}, 1},
		{"a later list raises it", 1, []int{1, 2, 2}, 2},
		{"the last list raises it", 1, []int{1, 1, 2}, 3},
		{"two lists raise it", 1, []int{1, 2, 3, 3}, 2},
	} {
		var chain [][]byte
		for _, version := range test.versions {
			chain = append(chain, listsByVersion[version])
		}

		if got := len(national.TruncateAfterRaise(chain, test.formerVersion)); got != test.wantCount {
			t.Errorf("%s: TruncateAfterRaise() has %d lists, want %d", test.name, got, test.wantCount)
		}
	}
}

func TestFormatAndGrantChangesAreDangerous(t *testing.T) {
	format1 := signWithQuorum(t, newFirstListOfFormat(1))
	format2 := signWithQuorum(t, newFirstListOfFormat(2))
	l := newFirstListOfFormat(2)
	withSingleSignerGrant(l)
	granted := signWithQuorum(t, l)

	for _, test := range []struct {
		name     string
		old, new *national.Document
		want     []string // the roots of a first list are ignored
	}{
		{"a new federation", nil, format2, nil},
		{"a new federation with the grant", nil, granted, []string{"310000 may list its own single signers"}},
		{"the version is raised", format1, format2, []string{"can never be lowered"}},
		{"the grant is given", format2, granted, []string{"310000 may list its own single signers"}},
		{"the grant stays", granted, granted, nil},
		{"the grant is withdrawn", granted, format2, []string{"310000 may no longer list"}},
	} {
		var got []string
		for _, line := range national.DangerousChanges(test.old, test.new) {
			if !strings.Contains(line.Format, "new root") {
				got = append(got, line.String())
			}
		}

		if !slices.EqualFunc(got, test.want, strings.Contains) {
			t.Errorf("%s: DangerousChanges() = %q, want lines with %q", test.name, got, test.want)
		}
	}
}
