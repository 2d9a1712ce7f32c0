package ofdtest

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
)

// Names of the files that WithTags adds.
const (
	TagListFile = "Doc_0/Tags/CustomTags.xml"
	TagFile     = "Doc_0/Tags/CustomTag.xml"
)

// WithTags returns an unsigned document with custom tags (自定义标引), in the shape that provincial
// licence stores write: the type is empty, and so is the prefix of the root element.
//
// tags alternates names and values, which are not XML-escaped. A "|" splits a value into several
// text objects. The objects are added to the first page, with IDs from 7001.
func (f Files) WithTags(tags ...string) Files {
	var elements, objects strings.Builder
	id := 7000
	for i := 0; i+1 < len(tags); i += 2 {
		fmt.Fprintf(&elements, "<%s>", tags[i])
		for text := range strings.SplitSeq(tags[i+1], "|") {
			id++
			fmt.Fprintf(&elements, `<ofd:ObjectRef PageRef="1">%d</ofd:ObjectRef>`, id)
			fmt.Fprintf(&objects, `<ofd:TextObject ID="%d" Boundary="10 %d 80 5" Size="4">`, id, 5*(id-7000))
			fmt.Fprintf(&objects, `<ofd:TextCode X="0" Y="4">%s</ofd:TextCode></ofd:TextObject>`, text)
		}

		fmt.Fprintf(&elements, "</%s>", tags[i])
	}

	const namespace = `xmlns:ofd="http://www.ofdspec.org/2016"`
	const list = `<ofd:CustomTags ` + namespace +
		`><ofd:CustomTag TypeID=""><ofd:FileLoc>CustomTag.xml</ofd:FileLoc></ofd:CustomTag></ofd:CustomTags>`
	layer := `<ofd:Layer ID="7000">` + objects.String() + `</ofd:Layer>`
	return f.WithFile(TagListFile, []byte(list)).
		WithFile(TagFile, []byte(`<:params xmlns:="" `+namespace+`>`+elements.String()+`</:params>`)).
		Replace(documentFile, "</ofd:Pages>", "</ofd:Pages><ofd:CustomTags>Tags/CustomTags.xml</ofd:CustomTags>").
		Replace(ofdbuild.PageFile, "</ofd:Content>", layer+"</ofd:Content>")
}

// Replace returns a copy of the package with the first occurrence of a text in one file replaced.
// It panics if the file does not contain the text.
func (f Files) Replace(name, text, replacement string) Files {
	if !bytes.Contains(f.Data(name), []byte(text)) {
		panic(fmt.Sprintf("ofdtest: %s does not contain %q", name, text))
	}

	return f.WithFile(name, bytes.Replace(f.Data(name), []byte(text), []byte(replacement), 1))
}
