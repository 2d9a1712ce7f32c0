package draw

// readCFFGlyphs returns the number of glyphs in a CFF font and, if it is CID-keyed, the glyph of
// each CID. Package sfnt provides neither. The format is in Adobe's Technical Note 5176. Bytes
// beyond the end read as nothing, so a broken font gives wrong numbers, which sfnt refuses.
func readCFFGlyphs(data []byte) (glyphCount int, glyphByCID map[int]int) {
	readInt := func(offset, size int) (v int) {
		for i := offset; i < offset+min(size, 4) && i >= 0 && i < len(data); i++ {
			v = v<<8 | int(data[i])
		}

		return v
	}

	indexDataRange := func(offset int) (start, end int) { // returns the range of the data of all entries in an INDEX
		entryCount := readInt(offset, 2)
		offsetSize := readInt(offset+2, 1)
		start = offset + 3 + (entryCount+1)*offsetSize
		return start, start - 1 + readInt(start-offsetSize, offsetSize)
	}

	_, namesEnd := indexDataRange(int(data[2]))
	pos, end := indexDataRange(namesEnd)
	charsetOffset := 0
	for operand := 0; pos < min(end, len(data)); pos++ {
		switch c := readInt(pos, 1); {
		case c == 17: // CharStrings
			glyphCount = readInt(operand, 2)
		case c == 15: // charset
			charsetOffset = operand
		case c == 12:
			pos++
			if readInt(pos, 1) == 30 && glyphByCID == nil { // ROS
				glyphByCID = map[int]int{}
			}
		case c == 28 || c == 29:
			operand = readInt(pos+1, 2*(c-27))
			pos = pos + 2*(c-27)
		case c == 30: // a real number
			for pos++; pos < len(data) && data[pos]&15 != 15; {
				pos++
			}
		case c >= 247:
			operand = (c-247)*256 + readInt(pos+1, 1) + 108
			pos++
		case c >= 32:
			operand = c - 139
		}
	}

	charsetFormat := readInt(charsetOffset, 1) // also the size of a range's length
	for glyph, pos := 1, charsetOffset+1; glyphByCID != nil && glyph < glyphCount; pos += 2 + charsetFormat {
		for i := 0; i <= readInt(pos+2, charsetFormat) && glyph < glyphCount; i, glyph = i+1, glyph+1 {
			glyphByCID[readInt(pos, 2)+i] = glyph
		}
	}

	return glyphCount, glyphByCID
}
