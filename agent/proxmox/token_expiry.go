package proxmox

import (
	"context"
	"net/url"
	"strings"
	"time"
)

// tokenExpiryAge is how long it takes to notice a renewed token.
const tokenExpiryAge = 10 * time.Minute

// userConfig is what Sys.Audit shows of a user. A token may not read its own entry.
type userConfig struct {
	Tokens map[string]struct {
		Expire number `json:"expire"` // Unix time; 0: never
	} `json:"tokens"`
}

// readTokenExpiry returns when the agent's token expires. It is zero if the token does not, or if that is not known.
func (m *Manager) readTokenExpiry(ctx context.Context) time.Time {
	if m.isRemote() {
		return time.Time{}
	}

	expiresAt, _ := m.tokenExpiry.Get(ctx, tokenExpiryAge, m.fetchTokenExpiry) // it never fails

	return expiresAt
}

func (m *Manager) fetchTokenExpiry(ctx context.Context) (time.Time, error) {
	user, name, _ := strings.Cut(m.TokenID(), "!")

	config, err := getFromAPI[userConfig](ctx, m, "/access/users/"+url.PathEscape(user))
	if err != nil {
		last, _ := m.tokenExpiry.Last()
		return last, nil // an error would be retried within seconds
	}

	if expire := config.Tokens[name].Expire; expire > 0 {
		return time.Unix(int64(expire), 0), nil
	}

	return time.Time{}, nil
}
