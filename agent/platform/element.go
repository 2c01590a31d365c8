package platform

import (
	"encoding/xml"
	"errors"
	"io"
	"strings"
)

// element is a piece of XML with all that was written in it. A struct with tags would drop what it
// does not know.
type element struct {
	name    string // without its namespace; "" for a text or a comment
	attrs   []xml.Attr
	parts   []element
	text    string // of a text or a comment
	comment bool
}

// parseElement reads the first element of a text, which must be in headroom's namespace.
func parseElement(text string) (element, error) {
	dec := xml.NewDecoder(strings.NewReader(text))
	open := []element{{}}
	for {
		token, err := dec.Token()
		if errors.Is(err, io.EOF) {
			return element{}, errors.New("there is no element")
		}
		if err != nil {
			return element{}, err
		}
		var done element
		switch t := token.(type) {
		case xml.StartElement:
			if len(open) == 1 && t.Name.Space != MetadataURI {
				return element{}, errors.New("its namespace is not " + MetadataURI)
			}
			open = append(open, newElement(t))
			continue
		case xml.EndElement:
			done, open = open[len(open)-1], open[:len(open)-1]
			if len(open) == 1 {
				return done, nil
			}
		case xml.CharData:
			done = element{text: string(t)}
		case xml.Comment:
			done = element{text: string(t), comment: true}
		default:
			continue
		}
		parent := &open[len(open)-1]
		parent.parts = append(parent.parts, done)
	}
}

func newElement(start xml.StartElement) element {
	e := element{name: start.Name.Local}
	for _, a := range start.Attr {
		if a.Name.Space != "xmlns" && a.Name.Local != "xmlns" {
			e.attrs = append(e.attrs, xml.Attr{Name: xml.Name{Local: a.Name.Local}, Value: a.Value})
		}
	}
	return e
}

// children returns the elements in e.
func (e *element) children() (out []element) {
	for _, p := range e.parts {
		if p.name != "" {
			out = append(out, p)
		}
	}
	return out
}

// content returns the text that is directly in e, without the white space around it.
func (e *element) content() string {
	var b strings.Builder
	for _, p := range e.parts {
		if !p.comment {
			b.WriteString(p.text)
		}
	}
	return strings.TrimSpace(b.String())
}

// format returns e as XML in headroom's namespace.
func (e *element) format() string {
	var b strings.Builder
	root := *e
	root.attrs = append([]xml.Attr{{Name: xml.Name{Local: "xmlns"}, Value: MetadataURI}}, e.attrs...)
	root.writeTo(&b)
	return b.String()
}

// escapeText keeps line ends and tabs, which xml.EscapeText would write as numbers.
var escapeText = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "\r", "&#xD;", `"`, "&#34;", "'", "&#39;")

func (e *element) writeTo(b *strings.Builder) {
	switch {
	case e.comment:
		b.WriteString("<!--" + e.text + "-->")
	case e.name == "":
		b.WriteString(escapeText.Replace(e.text))
	default:
		b.WriteString("<" + e.name)
		for _, a := range e.attrs {
			b.WriteString(" " + a.Name.Local + `="`)
			_ = xml.EscapeText(b, []byte(a.Value)) // a Builder does not fail
			b.WriteString(`"`)
		}
		b.WriteString(">")
		for i := range e.parts {
			e.parts[i].writeTo(b)
		}
		b.WriteString("</" + e.name + ">")
	}
}
