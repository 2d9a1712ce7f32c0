package draw

// cffGlyphs returns the number of glyphs in a CFF font and, if it is CID-keyed, the glyph of each
// CID. Package sfnt gives neither. The format is in Adobe's Technical Note 5176. Bytes beyond the
// end read as nothing, so a broken font gives wrong numbers, which sfnt refuses.
func cffGlyphs(data []byte) (count int, byCID map[int]int) {
	read := func(at, size int) (v int) {
		for i := at; i < at+min(size, 4) && i >= 0 && i < len(data); i++ {
			v = v<<8 | int(data[i])
		}

		return v
	}

	index := func(at int) (start, end int) { // the data of all entries
		count := read(at, 2)
		size := read(at+2, 1)
		start = at + 3 + (count+1)*size
		return start, start - 1 + read(start-size, size)
	}

	_, names := index(int(data[2]))
	at, end := index(names)
	charset := 0
	for last := 0; at < min(end, len(data)); at++ {
		switch c := read(at, 1); {
		case c == 17: // CharStrings
			count = read(last, 2)
		case c == 15: // charset
			charset = last
		case c == 12:
			at++
			if read(at, 1) == 30 && byCID == nil { // ROS
				byCID = map[int]int{}
			}
		case c == 28 || c == 29:
			last = read(at+1, 2*(c-27))
			at = at + 2*(c-27)
		case c == 30: // a real number
			for at++; at < len(data) && data[at]&15 != 15; {
				at++
			}
		case c >= 247:
			last = (c-247)*256 + read(at+1, 1) + 108
			at = at + 1
		case c >= 32:
			last = c - 139
		}
	}

	form := read(charset, 1) // also the size of a range's length
	for glyph, at := 1, charset+1; byCID != nil && glyph < count; at += 2 + form {
		for i := 0; i <= read(at+2, form) && glyph < count; i, glyph = i+1, glyph+1 {
			byCID[read(at, 2)+i] = glyph
		}
	}

	return count, byCID
}
