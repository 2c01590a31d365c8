package actions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"headroom/agent/api"
)

var silenceAction = Action{
	Question: func(a Arguments) string { return "Silence " + a.describeScope() + "?" },
	About:    "The problem stays listed, but causes no notification or alert until the silence expires.",
	Yes:      "Silence it", IsForCluster: true, TakesReason: true, TakesExpiry: true,
	Give: func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
		hours, err := parseAmount("hours", a.Hours)
		if err != nil {
			return "", err
		}
		silence := a.Silence
		silence.Reason, silence.Until = a.Reason, time.Now().Add(time.Duration(hours*float64(time.Hour)))
		note, err := changeSilences(ctx, c, func(ctx context.Context, host *api.Client) (api.Health, error) { return host.AddSilence(ctx, silence) })
		return "You silenced " + a.describeScope() + "." + note, err
	},
}

var unsilenceAction = Action{
	Question: func(a Arguments) string { return "Remove the silence of " + a.describeScope() + "?" },
	About:    "Matching problems notify and alert again.",
	Yes:      "Remove the silence", IsForCluster: true,
	Give: func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
		note, err := changeSilences(ctx, c, func(ctx context.Context, host *api.Client) (api.Health, error) {
			health, err := host.RemoveSilence(ctx, a.Silence)
			if errors.Is(err, api.ErrNotFound) { // it has expired, or the host never had it
				return health, nil
			}
			return health, err
		})
		return "You removed the silence of " + a.describeScope() + "." + note, err
	},
}

// changeSilences tells every host within reach, and names the others. It fails only if none was changed, since an
// unreachable host is a common reason for a silence.
func changeSilences(ctx context.Context, c *api.Client, change Request[api.Health]) (note string, err error) {
	if !c.IsRemote() {
		_, err := change(ctx, c)
		return " Only this host knows that. To tell all hosts, use an operator certificate.", err
	}
	members, err := c.Members(ctx)
	if err != nil {
		return "", err
	}
	replies := AskDirectly(ctx, c, FromMembers(members), change)
	var missed []string
	for _, r := range replies {
		if r.Err != nil {
			missed = append(missed, r.Name)
		}
	}
	switch len(missed) {
	case 0:
		return "", nil
	case len(replies):
		return "", replies[0].Err
	}
	return fmt.Sprintf(" The silences of %s are unchanged: repeat this later.", strings.Join(missed, ", ")), nil
}

func (a Arguments) describeScope() string {
	named := a.Silence
	named.Subject = cmp.Or(a.SubjectName, named.Subject)

	return named.Scope()
}
