package target

import (
	"net/url"
	"strings"
	"time"

	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/discord"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/slack"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/teams"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/telegram"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/gotify"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/ntfy"
	"github.com/nicholas-fedor/shoutrrr/pkg/types"

	"headroom/agent/api"
)

// sender is a service of Shoutrrr.
type sender interface {
	types.Service
	types.HTTPClientSetter
}

// service describes one scheme of Shoutrrr's URLs.
type service struct {
	name, form string
	newSender  func() sender
	quote      func(string) string
	// markupOption is the parameter of the URL that would make the service interpret the text.
	markupOption string
	// priorities apply to a problem that begins, unless the URL sets one.
	priorities map[api.Severity]string
}

var services = map[string]service{
	"slack": {name: "Slack", form: "https://hooks.slack.com/services/... or slack://xoxb:TOKEN@CHANNEL",
		newSender: func() sender { return new(slack.Service) }, quote: quoteSlack},
	"teams": {name: "Teams", form: "the https URL of a workflow",
		newSender: func() sender { return new(teams.Service) }, quote: quoteMarkdown},
	"discord": {name: "Discord", form: "https://discord.com/api/webhooks/ID/TOKEN",
		newSender: func() sender { return new(discordSender) }, quote: quoteCode, markupOption: "json"},
	"telegram": {name: "Telegram", form: "telegram://TOKEN@telegram?chats=CHAT",
		newSender: func() sender { return new(telegram.Service) }, quote: quoteNothing, markupOption: "parsemode"},
	"ntfy": {name: "ntfy", form: "ntfy://[USER:PASSWORD@]HOST/TOPIC",
		newSender: func() sender { return new(ntfy.Service) }, quote: quoteNothing, markupOption: "markdown",
		priorities: map[api.Severity]string{api.SeverityCritical: "high"}},
	"gotify": {name: "Gotify", form: "gotify://HOST/TOKEN",
		newSender: func() sender { return new(gotify.Service) }, quote: quoteNothing, markupOption: "extras",
		priorities: map[api.Severity]string{api.SeverityInfo: "2", api.SeverityWarning: "5", api.SeverityCritical: "8"}},
}

// discordSender sends one embed for each message, and leaves retries to the caller.
type discordSender struct{ discord.Service }

func (d *discordSender) Send(text string, params *types.Params) error {
	d.Config.SplitLines = false
	d.Sleeper = d
	return d.Service.Send(text, params)
}

func (*discordSender) Sleep(time.Duration) {}

// translateURL returns Shoutrrr's form of a URL that Slack, Discord or Teams has issued. Others are unchanged.
func translateURL(address *url.URL) *url.URL {
	if token, ok := strings.CutPrefix(address.Path, "/services/"); ok && address.Host == "hooks.slack.com" {
		return &url.URL{Scheme: "slack", User: url.UserPassword("hook", strings.ReplaceAll(token, "/", "-")), Host: "webhook"}
	}
	if hook, ok := strings.CutPrefix(address.Path, "/api/webhooks/"); ok && (address.Host == "discord.com" || address.Host == "discordapp.com") {
		id, token, _ := strings.Cut(hook, "/")
		return &url.URL{Scheme: "discord", User: url.User(token), Host: id, RawQuery: address.RawQuery}
	}
	if teams.ValidateWebhookURL(address.String()) == nil {
		return &url.URL{Scheme: "teams", RawQuery: url.Values{"host": {address.String()}}.Encode()}
	}
	return address
}
