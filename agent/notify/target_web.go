package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/telegram"
	"github.com/nicholas-fedor/shoutrrr/pkg/types"
)

func parseWeb(address *url.URL) (Target, error) {
	address = translateURL(address)
	if (address.Scheme == "https" || address.Scheme == "http") && address.Host != "" {
		return &webhookTarget{address: address}, nil
	}
	service, isKnown := services[address.Scheme]
	if !isKnown {
		return nil, errors.New("expected a URL that begins with smtp://, smtps://, https://, http://, slack://, telegram://, ntfy:// or gotify://")
	}
	t := &serviceTarget{service: service, address: *address}
	if service.markupOption != "" && t.hasOption(service.markupOption) {
		return nil, fmt.Errorf("messages are plain text: remove the parameter %s", service.markupOption)
	}
	if _, err := t.openSender(); err != nil {
		return nil, err
	}
	return t, nil
}

// serviceTarget sends through Shoutrrr. That library's errors quote tokens, so none is passed on.
type serviceTarget struct {
	service   service
	address   url.URL
	transport http.RoundTripper // nil: the default
}

func (t *serviceTarget) Service() string { return t.service.name }

func (t *serviceTarget) hasOption(name string) bool {
	for key := range t.address.Query() {
		if strings.EqualFold(key, name) {
			return true
		}
	}
	return false
}

func (t *serviceTarget) openSender() (sender, error) {
	s := t.service.newSender()
	if s.Initialize(new(t.address), nil) != nil {
		return nil, t.newFormError()
	}
	return s, nil
}

func (t *serviceTarget) newFormError() error {
	return fmt.Errorf("the URL or its token is not valid for %s: expected %s", t.service.name, t.service.form)
}

func (t *serviceTarget) Send(ctx context.Context, m Message) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	s, err := t.openSender()
	if err != nil {
		return err
	}
	bot, isTelegram := s.(*telegram.Service)
	if !isTelegram || len(bot.Config.Chats) < 2 {
		return t.sendThrough(ctx, s, m)
	}
	chats := bot.Config.Chats
	return sendToEach(chats, func(chat string) error {
		bot.Config.Chats = []string{chat}
		if err := t.sendThrough(ctx, bot, m); err != nil {
			return fmt.Errorf("chat number %d: %w", slices.Index(chats, chat)+1, err)
		}
		return nil
	})
}

func (t *serviceTarget) sendThrough(ctx context.Context, s sender, m Message) error {
	params := types.Params{types.TitleKey: m.renderTitle()}
	if priority := t.service.priorities[m.Severity]; priority != "" && m.State != Resolved && m.State != Summary && !t.hasOption("priority") {
		params["priority"] = priority
	}
	client := &attemptClient{ctx: ctx, transport: t.transport}
	s.SetHTTPClient(client)
	err := s.Send(m.renderBody(t.service.quote), &params)
	switch {
	case client.failure != nil:
		return client.failure
	case !client.hasSent:
		return t.newFormError()
	case err != nil:
		return fmt.Errorf("the server has not confirmed the message: check the token, and the channel or topic of %s", t.service.name)
	}
	return nil
}

// webhookTarget posts JSON to a URL, exactly as it is given: a signed query must not be encoded again.
type webhookTarget struct{ address *url.URL }

// webhookBody has the field text, which Mattermost, Rocket.Chat and others show as Markdown.
type webhookBody struct {
	Message
	Problems []Message `json:"problems,omitempty"`
	Title    string    `json:"title"`
	Text     string    `json:"text"`
}

func (t *webhookTarget) Service() string { return "webhook" }

func (t *webhookTarget) Send(ctx context.Context, m Message) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	title := m.renderTitle()
	body, err := json.Marshal(webhookBody{Message: m, Problems: m.listProblems(), Title: title, Text: title + "\n" + m.renderBody(quoteSlack)})
	if err != nil {
		return fmt.Errorf("encode the message: %w", err)
	}
	request, err := http.NewRequest(http.MethodPost, t.address.String(), bytes.NewReader(body))
	if err != nil {
		return errors.New("the URL is not valid for a webhook")
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := (&attemptClient{ctx: ctx}).Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}
