package copies

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf16"

	"github.com/hutong-project/hutong/trust/credential/ofd"
)

// labels maps the English and short names of GB/T 36903, in lower case, to the Chinese names.
var labels = func() map[string]string {
	m := map[string]string{}
	for label, names := range map[string]string{
		"证照名称":     "certificateName ZZMC",
		"证照类型名称":   "certificateTypeName ZZLXMC",
		"证照类型代码":   "certificateTypeCode ZZLXDM",
		"证照编号":     "certificateNumber ZZBH",
		"证照标识":     "certificateIdentifier ZZBS",
		"证照颁发机构":   "certificateIssuingAuthorityName ZZBFJG",
		"证照颁发机构代码": "certificateIssuingAuthorityCode ZZBFJGDM",
		"证照颁发日期":   "certificateIssuedDate ZZBFRQ",
		"持证主体":     "certificateHolderName CZZT",
		"持证主体代码":   "certificateHolderCode CZZTDM",
		"有效期起始日期":  "certificateEffectiveDate ZZYXQQSRQ",
		"有效期截止日期":  "certificateExpiringDate ZZYXQJZRQ",
	} {
		for name := range strings.FieldsSeq(strings.ToLower(names)) {
			m[name] = label
		}
	}
	return m
}()

// Page geometry in points, from the lower left corner.
const (
	left, valueLeft, right = 60, 190, 535
	top, bottom            = 770, 100
	textSize, lineHeight   = 11, 17
)

// A sheet is the content stream of one PDF page.
type sheet struct {
	strings.Builder
	y float64 // of the next line
}

// layOut returns the content streams of pages that list the items. Each page has the mark as its heading and as a watermark.
func layOut(mark []string, items []ofd.Item) (pages []string) {
	s := newSheet(mark, 1)
	for _, item := range items {
		name := wrap((valueLeft-left)/textSize, cmp.Or(labels[strings.ToLower(item.Name)], item.Name))
		value := wrap((right-valueLeft)/textSize, item.Value)
		for i := range max(len(name), len(value)) {
			if s.y < bottom {
				pages = append(pages, s.String())
				s = newSheet(mark, len(pages)+1)
			}
			if i < len(name) {
				s.text(left, s.y, textSize, name[i])
			}
			if i < len(value) {
				s.text(valueLeft, s.y, textSize, value[i])
			}
			s.y -= lineHeight
		}
		s.y -= lineHeight / 2
	}
	return append(pages, s.String())
}

func newSheet(mark []string, number int) *sheet {
	s := &sheet{y: top - 2*lineHeight}
	const markSize = 17
	s.WriteString("q /Pale gs 0.8 0.1 0.1 rg 0.866 0.5 -0.5 0.866 297 520 cm\n")
	lines := wrap(markWidth, mark...)
	for i, line := range lines {
		s.text(-markSize*ems(line)/2, 1.4*markSize*float64(len(lines)/2-i), markSize, line)
	}
	s.WriteString("Q\n")
	s.text(left, top, 20, mark[0])
	for _, line := range wrap((right-left)/textSize, mark[1:]...) {
		s.text(left, s.y, textSize, line)
		s.y -= lineHeight
	}
	fmt.Fprintf(s, "0.5 w %s m %s l S\n", numbers(left, s.y), numbers(right, s.y))
	s.y -= 2 * lineHeight
	s.text(left, 66, 8, "本页为证照信息摘录，照面和电子印章见附件 copy.ofd。请核验本文件；打印件或另存的文件无法核验。")
	s.text(left, 54, 8, "An extract. The sealed pages are attached as copy.ofd. Only the unchanged file verifies.")
	s.text(right-10, 54, 8, fmt.Sprint(number))
	return s
}

var fontRuns = regexp.MustCompile(`[\x00-\xff]+|[^\x00-\xff]+`)

// text draws one line. It writes hexadecimal strings, so no text can become a PDF operator.
func (s *sheet) text(x, y, size float64, line string) {
	fmt.Fprintf(s, "BT %s Td", numbers(x, y))
	for _, run := range fontRuns.FindAllString(line, -1) {
		units, font, digits := utf16.Encode([]rune(run)), "Han", 4
		if units[0] <= unicode.MaxLatin1 {
			font, digits = "Latin", 2
		}
		fmt.Fprintf(s, " /%s %g Tf <", font, size)
		for _, unit := range units {
			fmt.Fprintf(s, "%0*x", digits, unit)
		}
		s.WriteString("> Tj")
	}
	s.WriteString(" ET\n")
}
