package managed

import (
	"context"

	"headroom/agent/internal/driver"
)

var _ driver.TaskLister = (*Driver)(nil)

// ListTasks implements driver.TaskLister.
func (d *Driver) ListTasks(ctx context.Context) ([]driver.Task, error) {
	lister, ok := d.manager.(driver.TaskLister)
	if !ok {
		return nil, nil
	}
	return lister.ListTasks(ctx)
}
