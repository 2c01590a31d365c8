package notify

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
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
	// Summary is the result of a rolling maintenance, which is sent whatever the threshold.
	Summary State = "summary"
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
	// BeganAt is the time of an undelivered beginning that this message replaces.
	BeganAt time.Time `json:"began_at,omitzero"`
	// merged is nil for a single problem. The pointer keeps Message comparable.
	merged *[]Message
}

// mergeMessages returns one message for at least one of the same code and state. It has all summaries, and the other fields of the first.
func mergeMessages(messages []Message) Message {
	var parts []Message
	var summaries []string
	for _, m := range messages {
		i := slices.IndexFunc(parts, func(p Message) bool { return p.Summary == m.Summary && p.Subject == m.Subject })
		if i >= 0 { // several hosts have reported it
			parts[i].BeganAt = cmp.Or(parts[i].BeganAt, m.BeganAt)
			continue
		}
		parts = append(parts, m)
		summaries = append(summaries, m.Summary)
	}

	all := parts[0]
	if len(parts) > 1 {
		all.Summary = strings.Join(summaries, "; ")
		all.merged = &parts
	}
	return all
}

// listProblems returns a message for each problem in this one.
func (m Message) listProblems() []Message {
	switch {
	case m.State == Test:
		return nil
	case m.merged == nil:
		return []Message{m}
	}
	return *m.merged
}

var notInName = regexp.MustCompile(`[^A-Za-z0-9._-]`)

// plainName returns a code or a host's name in a form that is safe in any header and markup.
func plainName(name string) string { return notInName.ReplaceAllString(name, "?") }

func (m Message) renderTitle() string {
	label := string(m.Severity)
	switch m.State {
	case Test:
		return "headroom: test from " + plainName(m.Sender)
	case Summary:
		return "headroom: " + strings.ReplaceAll(plainName(m.Code), "_", " ")
	case Resolved:
		label = string(Resolved)
	}
	title := "headroom: " + strings.ToUpper(label) + " " + plainName(m.Code)
	if m.merged != nil {
		return fmt.Sprintf("%s (%d problems)", title, len(*m.merged))
	}
	if m.Host != "" {
		title += " on " + plainName(m.Host)
	}
	return title
}

// renderBody includes the time, because a message may be delivered hours later.
func (m Message) renderBody(quote func(string) string) string {
	parts := []Message{m}
	heading := "This problem has ended:"
	if m.merged != nil {
		parts = *m.merged
		heading = "These problems have ended:"
	}

	var lines []string
	if m.State == Resolved {
		lines = append(lines, heading)
	}
	for _, part := range parts {
		lines = append(lines, quote(strings.Join(strings.Fields(part.Summary), " "))+part.renderDetails(m.Sender))
	}

	if m.State == Firing {
		label := "Remedy: "
		if slices.ContainsFunc(parts, func(part Message) bool { return part.Remedy != m.Remedy }) {
			label = "Remedy for the first (`headroom health` has all): "
		}
		lines = append(lines, label+m.Remedy)
	}
	lines = append(lines, "Reported by "+plainName(m.Sender)+" at "+m.At.Local().Format("2006-01-02 15:04:05 MST"))
	return strings.Join(lines, "\n")
}

// renderDetails names a reporter other than the message's, so that no host can speak in the name of another.
func (m Message) renderDetails(mainSender string) string {
	var details []string
	if m.Sender != mainSender {
		details = append(details, "reported by "+plainName(m.Sender))
	}
	if !m.BeganAt.IsZero() {
		details = append(details, "raised at "+m.BeganAt.Local().Format(time.DateTime))
	}

	if len(details) == 0 {
		return ""
	}
	return " (" + strings.Join(details, ", ") + ")"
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
