package charset

import (
	"bytes"
	"sync"
	"unicode/utf8"

	"golang.org/x/text/encoding/simplifiedchinese"
)

// The codes of GB 18030 are numbered in order: first those of two bytes, then those of four.
const (
	twoByteCodeCount       = 126 * 190
	basicPlaneCodeCount    = twoByteCodeCount + 39420
	firstSupplementaryCode = twoByteCodeCount + 189000 // the number of 90 30 81 30, which is U+10000
)

// corrections lists the runs of codes, outside the user-defined areas, that x/text loses or maps as
// older editions did. The source is GB 18030-2022, as OpenJDK implements it.
var corrections = []struct {
	firstCode string
	firstRune uint16
	count     int
}{
	{"\xa2\xab", 0xe766, 6},
	{"\xa2\xe4", 0xe76d, 1},
	{"\xa2\xef", 0xe76e, 2},
	{"\xa2\xfd", 0xe770, 2},
	{"\xa4\xf4", 0xe772, 11},
	{"\xa5\xf7", 0xe77d, 8},
	{"\xa6\xb9", 0xe785, 8},
	{"\xa6\xd9", 0xfe10, 1},
	{"\xa6\xda", 0xfe12, 1},
	{"\xa6\xdb", 0xfe11, 1},
	{"\xa6\xdc", 0xfe13, 4},
	{"\xa6\xec", 0xfe17, 2},
	{"\xa6\xf3", 0xfe19, 1},
	{"\xa6\xf6", 0xe797, 9},
	{"\xa7\xc2", 0xe7a0, 15},
	{"\xa7\xf2", 0xe7af, 13},
	{"\xa8\x96", 0xe7bc, 11},
	{"\xa8\xbc", 0x1e3f, 1},
	{"\xa8\xc1", 0xe7c9, 4},
	{"\xa8\xea", 0xe7cd, 21},
	{"\xa9\x58", 0xe7e2, 1},
	{"\xa9\x5b", 0xe7e3, 1},
	{"\xa9\x5d", 0xe7e4, 3},
	{"\xa9\x97", 0xe7f4, 13},
	{"\xa9\xf0", 0xe801, 15},
	{"\xd7\xfa", 0xe810, 5},
	{"\xfe\x51", 0xe816, 3},
	{"\xfe\x59", 0x9fb4, 1},
	{"\xfe\x61", 0x9fb5, 1},
	{"\xfe\x66", 0x9fb6, 2},
	{"\xfe\x6c", 0xe831, 1},
	{"\xfe\x6d", 0x9fb8, 1},
	{"\xfe\x76", 0xe83b, 1},
	{"\xfe\x7e", 0x9fb9, 1},
	{"\xfe\x90", 0x9fba, 1},
	{"\xfe\x91", 0xe855, 1},
	{"\xfe\xa0", 0x9fbb, 1},
	{"\x81\x35\xf4\x37", 0xe7c7, 1},
	{"\x82\x35\x90\x37", 0xe81e, 1},
	{"\x82\x35\x90\x38", 0xe826, 1},
	{"\x82\x35\x90\x39", 0xe82b, 2},
	{"\x82\x35\x91\x31", 0xe832, 1},
	{"\x82\x35\x91\x32", 0xe843, 1},
	{"\x82\x35\x91\x33", 0xe854, 1},
	{"\x82\x35\x91\x34", 0xe864, 1},
	{"\x84\x31\x82\x36", 0xe78d, 1},
	{"\x84\x31\x82\x37", 0xe78f, 1},
	{"\x84\x31\x82\x38", 0xe78e, 1},
	{"\x84\x31\x82\x39", 0xe790, 7},
}

// userDefinedAreas lists the areas that map to U+E000 and onwards: first and last lead byte, first
// and last trail byte.
var userDefinedAreas = [][4]int{{0xaa, 0xaf, 0xa1, 0xfe}, {0xf8, 0xfe, 0xa1, 0xfe}, {0xa1, 0xa7, 0x40, 0xa0}}

// basicPlaneTable returns the character of each code, by its number.
var basicPlaneTable = sync.OnceValue(func() []uint16 {
	var codes []byte
	for n := range twoByteCodeCount {
		trail := 0x40 + n%190
		if trail >= 0x7f {
			trail++
		}

		codes = append(codes, byte(0x81+n/190), byte(trail), '\n')
	}

	for n := range basicPlaneCodeCount - twoByteCodeCount {
		codes = append(codes, byte(0x81+n/12600), byte('0'+n/1260%10), byte(0x81+n/10%126), byte('0'+n%10), '\n')
	}

	text, _ := simplifiedchinese.GB18030.NewDecoder().Bytes(codes) // it never fails, but writes U+FFFD
	table := make([]uint16, 0, basicPlaneCodeCount)
	for line := range bytes.Lines(text) {
		r, _ := utf8.DecodeRune(line)
		table = append(table, uint16(r))
	}

	applyCorrections(table)
	return table
})

func applyCorrections(table []uint16) {
	nextPrivateUse := uint16(0xe000)
	for _, area := range userDefinedAreas {
		for lead := area[0]; lead <= area[1]; lead++ {
			for trail := area[2]; trail <= area[3]; trail++ {
				if n, size := parseCodeNumber([]byte{byte(lead), byte(trail)}); size > 0 {
					table[n] = nextPrivateUse
					nextPrivateUse++
				}
			}
		}
	}

	for _, run := range corrections {
		n, _ := parseCodeNumber([]byte(run.firstCode))
		for i := range run.count {
			table[n+i] = run.firstRune + uint16(i)
		}
	}
}

// parseCodeNumber returns the number and the length of the code at the start of b. size is 0 if
// there is no code of two or four bytes.
func parseCodeNumber(b []byte) (n, size int) {
	isLead := func(i int) bool { return i < len(b) && 0x81 <= b[i] && b[i] <= 0xfe }
	isDigit := func(i int) bool { return i < len(b) && '0' <= b[i] && b[i] <= '9' }
	switch {
	case !isLead(0) || len(b) < 2:
	case 0x40 <= b[1] && b[1] <= 0x7e:
		return int(b[0]-0x81)*190 + int(b[1]-0x40), 2
	case 0x80 <= b[1] && b[1] <= 0xfe:
		return int(b[0]-0x81)*190 + int(b[1]-0x41), 2
	case isDigit(1) && isLead(2) && isDigit(3):
		return twoByteCodeCount + int(b[0]-0x81)*12600 + int(b[1]-'0')*1260 + int(b[2]-0x81)*10 + int(b[3]-'0'), 4
	}

	return 0, 0
}

func decodeGB18030(b []byte, allowEuro bool) (text string, ok bool) {
	out := make([]byte, 0, len(b))
	for len(b) > 0 {
		n, size := parseCodeNumber(b)
		var r rune
		switch {
		case b[0] < utf8.RuneSelf:
			r = rune(b[0])
			size = 1
		case b[0] == 0x80 && allowEuro:
			r = '€'
			size = 1
		case size > 0 && n < basicPlaneCodeCount:
			r = rune(basicPlaneTable()[n])
		case firstSupplementaryCode <= n && n-firstSupplementaryCode <= utf8.MaxRune-0x10000:
			r = rune(0x10000 + n - firstSupplementaryCode)
		default:
			return "", false
		}

		out = utf8.AppendRune(out, r)
		b = b[size:]
	}

	return string(out), true
}
