package proxmox

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"headroom/agent/recording"
)

const (
	// The nodes' task logs are kept for deletionsAge. The cluster's short list of tasks has the deletions since.
	deletionsAge, recentTasksAge = 5 * time.Minute, 5 * time.Second
	maxDeletions                 = 5000
)

var deletingTasks = []string{"qmdestroy", "vzdestroy"}

// findCreation returns the Unix time before which the statistics of a vmid belong to another guest; 0: none is known.
// They outlive a guest, and a clone has the ctime of its template.
func (m *Manager) findCreation(ctx context.Context, g *guest, config map[string]word) (number, error) {
	logged, err := m.statistics.deletions.Get(ctx, deletionsAge, m.fetchDeletions)
	if err != nil {
		return 0, err
	}
	recent, err := m.statistics.recentTasks.Get(ctx, recentTasksAge, func(ctx context.Context) ([]task, error) {
		return getFromAPI[[]task](ctx, m, "/cluster/tasks")
	})

	seconds, _ := strconv.ParseFloat(findProperty(string(config["meta"]), "ctime"), 64) // a container has it from 9.3
	created := number(seconds)
	for _, t := range slices.Concat(logged, recent) {
		if t.VMID == g.VMID && slices.Contains(deletingTasks, t.Type) && !t.hasFailed() {
			created = max(created, t.Ended)
		}
	}
	return created, err
}

// fetchDeletions leaves out other nodes that do not answer, so that they cost no guest its history.
func (m *Manager) fetchDeletions(ctx context.Context) (all []task, _ error) {
	c, _ := m.cluster.Last()
	since := time.Now().Add(-recording.Length).Truncate(time.Hour).Unix()
	for node, isOnline := range c.online {
		for i := 0; isOnline && i < len(deletingTasks); i++ {
			query := fmt.Sprintf("/tasks?source=all&typefilter=%s&since=%d&limit=%d", deletingTasks[i], since, maxDeletions)
			tasks, err := getFromAPI[[]task](ctx, m, formatNodePath(node)+query)
			if err != nil && node == c.node {
				return nil, err
			}
			isOnline = err == nil
			all = append(all, tasks...)
		}
	}
	return all, nil
}
