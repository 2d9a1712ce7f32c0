package photo

import (
	"encoding/binary"
	"strings"
	"unicode/utf8"

	"github.com/makiuchi-d/gozxing"
	"github.com/makiuchi-d/gozxing/common"
	"github.com/makiuchi-d/gozxing/common/reedsolomon"
	"github.com/makiuchi-d/gozxing/qrcode/decoder"
	"golang.org/x/text/encoding/unicode/utf32"

	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// This file calls the stages of gozxing's decoder directly. The library's own Decoder refuses a
// code that declares a character set which it does not know, GBK and GB 18030 among them, and has
// no way to add one.

// decodeModules corrects errors and returns the text, or "". The modules may be mirrored.
func decodeModules(size int, isDark func(x, y int) bool) (text string) {
	defer func() { _ = recover() }() // the library derives indexes from the bits, and can panic

	bits, err := gozxing.NewSquareBitMatrix(size)
	if err != nil {
		return ""
	}

	for y := range size {
		for x := range size {
			if isDark(x, y) {
				bits.Set(x, y)
			}
		}
	}

	parser, err := decoder.NewBitMatrixParser(bits)
	if err != nil {
		return ""
	}

	if text = decodeMatrix(parser); text != "" {
		return text
	}

	parser.Remask()
	parser.SetMirror(true)
	if _, err := parser.ReadVersion(); err != nil {
		return ""
	}

	if _, err := parser.ReadFormatInformation(); err != nil {
		return ""
	}

	parser.Mirror()
	return decodeMatrix(parser)
}

// decodeMatrix returns the text of a code in one orientation, or "".
func decodeMatrix(parser *decoder.BitMatrixParser) string {
	version, err := parser.ReadVersion()
	if err != nil {
		return ""
	}

	format, err := parser.ReadFormatInformation()
	if err != nil {
		return ""
	}

	codewords, err := parser.ReadCodewords()
	if err != nil {
		return ""
	}

	blocks, err := decoder.DataBlock_GetDataBlocks(codewords, version, format.GetErrorCorrectionLevel())
	if err != nil {
		return ""
	}

	var data []byte
	corrector := reedsolomon.NewReedSolomonDecoder(reedsolomon.GenericGF_QR_CODE_FIELD_256)
	for _, block := range blocks {
		words := make([]int, len(block.GetCodewords()))
		dataCount := block.GetNumDataCodewords()
		for i, word := range block.GetCodewords() {
			words[i] = int(word)
		}

		if corrector.Decode(words, len(words)-dataCount) != nil {
			return ""
		}

		for _, word := range words[:dataCount] {
			data = append(data, byte(word))
		}
	}

	reader := segmentReader{bits: common.NewBitSource(data), version: version, eci: noECI}
	return reader.readAll()
}

// noECI is the ECI value of a code that does not declare a character set.
const noECI = -1

// A segmentReader reads the segments of a code's data (ISO/IEC 18004, 7.4).
type segmentReader struct {
	bits    *common.BitSource
	version *decoder.Version
	hasFNC1 bool

	text         []byte
	eci          int    // the Extended Channel Interpretation in force, which declares a character set
	pendingBytes []byte // not yet decoded, because a writer may split one character between segments
}

// readAll returns the text of all segments, or "" if one is malformed.
func (s *segmentReader) readAll() string {
	const modeBits = 4
	for s.bits.Available() >= modeBits {
		indicator, _ := s.bits.ReadBits(modeBits) // cannot fail: enough bits are available
		mode, err := decoder.ModeForBits(indicator)
		if mode == decoder.Mode_TERMINATOR {
			break
		}

		if err != nil || s.readSegment(mode) != nil {
			return ""
		}
	}

	s.flushPendingBytes()
	return string(s.text)
}

func (s *segmentReader) readSegment(mode *decoder.Mode) (err error) {
	switch mode {
	case decoder.Mode_FNC1_FIRST_POSITION, decoder.Mode_FNC1_SECOND_POSITION:
		s.hasFNC1 = true
		return nil
	case decoder.Mode_STRUCTURED_APPEND:
		_, err = s.bits.ReadBits(16) // the position and the parity
		return err
	case decoder.Mode_ECI:
		s.flushPendingBytes()
		s.eci, err = decoder.DecodedBitStreamParser_parseECIValue(s.bits)
		return err
	case decoder.Mode_HANZI: // GB/T 18284
		if subset, _ := s.bits.ReadBits(4); subset != decoder.GB2312_SUBSET {
			return gozxing.NewFormatException()
		}
	}

	count, err := s.bits.ReadBits(mode.GetCharacterCountBits(s.version))
	if err != nil {
		return err
	}

	switch mode {
	case decoder.Mode_NUMERIC:
		s.pendingBytes, err = decoder.DecodedBitStreamParser_decodeNumericSegment(s.bits, s.pendingBytes, count)
	case decoder.Mode_ALPHANUMERIC:
		s.pendingBytes, err = decoder.DecodedBitStreamParser_decodeAlphanumericSegment(
			s.bits,
			s.pendingBytes,
			count,
			s.hasFNC1,
		)
	case decoder.Mode_HANZI:
		s.flushPendingBytes()
		s.text, err = decoder.DecodedBitStreamParser_decodeHanziSegment(s.bits, s.text, count)
	case decoder.Mode_KANJI:
		s.flushPendingBytes()
		s.text, err = decoder.DecodedBitStreamParser_decodeKanjiSegment(s.bits, s.text, count)
	default:
		for range count {
			b, err := s.bits.ReadBits(8)
			if err != nil {
				return err
			}

			s.pendingBytes = append(s.pendingBytes, byte(b))
		}
	}

	return err
}

func (s *segmentReader) flushPendingBytes() {
	text, ok := decodeCharset(s.eci, s.pendingBytes)
	if !ok { // keep the bytes, as a scanner does
		text = string(s.pendingBytes)
	}

	s.text = append(s.text, text...)
	s.pendingBytes = s.pendingBytes[:0]
}

// decodeCharset decodes b in the character set with this number in the AIM's ECI register. ok is
// false if the set is undeclared or unknown, or if b is not valid in that set.
func decodeCharset(eci int, b []byte) (text string, ok bool) {
	const (
		gb2312  = 29
		gbk     = 31
		gb18030 = 32
		utf16LE = 33
		utf32BE = 34
		utf32LE = 35
	)
	switch eci {
	case gb2312, gbk, gb18030: // gozxing knows only the first, and refuses a whole code with either of the others
		return charset.GBK.Decode(b)
	case utf16LE:
		return charset.DecodeUTF16(b, binary.LittleEndian)
	case utf32BE:
		return decodeUTF32(b, utf32.BigEndian)
	case utf32LE:
		return decodeUTF32(b, utf32.LittleEndian)
	}

	characterSet, _ := common.GetCharacterSetECIByValue(eci) // nil on error
	if characterSet == nil {
		return "", false
	}

	text, err := characterSet.GetCharset().NewDecoder().String(string(b))
	return text, err == nil
}

// decodeUTF32 treats U+FFFD as invalid, because the decoder puts it in the place of invalid code units.
func decodeUTF32(b []byte, order utf32.Endianness) (text string, ok bool) {
	text, err := utf32.UTF32(order, utf32.IgnoreBOM).NewDecoder().String(string(b))
	return text, err == nil && !strings.ContainsRune(text, utf8.RuneError)
}
