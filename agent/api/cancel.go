package api

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
)

// CancelSource is a Source that can cancel migrations.
type CancelSource interface {
	// CancelMigration asks to stop the outgoing migration of a VM, and returns it without waiting for its end.
	CancelMigration(ctx context.Context, vm, operator string) (Migration, error)
}

var cancelRoutes = []route{{
	pattern: "DELETE /vms/{vm}/migrate", access: forOperators, audit: "cancel-migration", status: http.StatusAccepted,
	id: "cancelMigration", summary: "Cancel the running migration of a VM, at its source",
	parameters: []parameter{vmParameter},
	success:    "The migration is being stopped. It still succeeds if it is already switching over",
	failures:   []int{404, 409},
	handler: answerRequest(func(s CancelSource, r *http.Request) (Migration, error) {
		var sender Order
		sender.identifySender(r)
		return s.CancelMigration(r.Context(), r.PathValue("vm"), cmp.Or(sender.LoginUser, sender.User))
	}),
}}

// CancelMigration asks the source host to stop the migration of a VM. A migration that is already
// switching over still succeeds, so follow the result with Migrations.
func (c *Client) CancelMigration(ctx context.Context, vm string) (Migration, error) {
	return sendCommand[Migration](ctx, c, http.MethodDelete, "/vms/"+url.PathEscape(vm)+"/migrate", nil)
}
