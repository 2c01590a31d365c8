package target

import (
	"regexp"
	"strings"
	"time"

	"headroom/agent/api"
)

// State says why a message is sent.
type State string

// The states.
const (
	Firing   State = "firing"
	Resolved State = "resolved"
	Test     State = "test"
)

// Message is one notification. The journal stores it in this form.
type Message struct {
	State    State        `json:"state"`
	At       time.Time    `json:"at"`
	Sender   string       `json:"sender"`
	Severity api.Severity `json:"severity"`
	Code     string       `json:"code,omitempty"`
	// Host is empty for a problem of the whole cluster.
	Host    string `json:"host,omitempty"`
	Subject string `json:"subject,omitempty"`
	// Summary may contain any name that a user has chosen.
	Summary string `json:"summary"`
	Remedy  string `json:"remedy,omitempty"`
}

var notInName = regexp.MustCompile(`[^A-Za-z0-9._-]`)

// plainName returns a code or a host's name in a form that is safe in any header and markup.
func plainName(name string) string { return notInName.ReplaceAllString(name, "?") }

func (m Message) renderTitle() string {
	label := string(m.Severity)
	switch m.State {
	case Test:
		return "headroom: test from " + plainName(m.Sender)
	case Resolved:
		label = string(Resolved)
	}
	title := "headroom: " + strings.ToUpper(label) + " " + plainName(m.Code)
	if m.Host != "" {
		title += " on " + plainName(m.Host)
	}
	return title
}

// renderBody includes the time, because a message may be delivered hours later.
func (m Message) renderBody(quote func(string) string) string {
	var lines []string
	if m.State == Resolved {
		lines = append(lines, "This problem has ended:")
	}
	lines = append(lines, quote(strings.Join(strings.Fields(m.Summary), " ")))
	if m.State == Firing {
		lines = append(lines, "Remedy: "+m.Remedy)
	}
	lines = append(lines, "Reported by "+plainName(m.Sender)+" at "+m.At.Local().Format("2006-01-02 15:04:05 MST"))
	return strings.Join(lines, "\n")
}

func quoteNothing(text string) string { return text }

// quoteCode returns a code span, in which chats show links, mentions and emphasis literally.
func quoteCode(text string) string { return "`" + strings.ReplaceAll(text, "`", "'") + "`" }

// quoteSlack also escapes what Slack interprets within code.
func quoteSlack(text string) string {
	return quoteCode(strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(text))
}

var markdownSyntax = regexp.MustCompile("[\\\\`*_~\\[\\]<>{}#]")

// quoteMarkdown is for Adaptive Cards, which have no code spans.
func quoteMarkdown(text string) string { return markdownSyntax.ReplaceAllString(text, `\$0`) }
