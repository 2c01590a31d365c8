package main

import (
	"context"
	"errors"
	"fmt"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/agent/images"
	"headroom/cmd/headroom/internal/words"
)

// imagesCmd lists the disk images that VMs have left behind, and deletes them.
type imagesCmd struct{ *env }

func (c *imagesCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "images",
		Short: "List or delete the stale disk images left by storage migrations",
		Long: `List the disk images of VMs that moved with their disks. After a migration the old image
stays on this host (state left). It is out of date from then on: no VM uses it again, not even
the same VM when it comes back. headroom never deletes it by itself.`,
		Example: "  headroom images\n  headroom images prune\n  headroom images delete /var/lib/libvirt/images/web1.qcow2",
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := c.useClient().Images(cmd.Context())
			if err != nil {
				return err
			}
			return c.printResult(list, func(w *tabwriter.Writer) {
				writeRow(w, "IMAGE", "VM", "DISK", "STATE", "PEER", "SIZE(GiB)", "SINCE")
				for _, i := range list {
					writeRow(w, i.Path, i.VMName, i.Disk, i.State, i.Peer, fmt.Sprintf("%.1f", float64(i.Size)/(1<<30)), words.Time(i.At))
				}
			})
		},
	}
	cmd.AddCommand(&cobra.Command{
		Use:   "delete PATH",
		Short: "Delete an image that was left behind on this host",
		Args:  exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := c.useClient().DeleteImage(cmd.Context(), args[0]); err != nil {
				return err
			}
			return c.printResult(map[string]string{"deleted": args[0]}, func(w *tabwriter.Writer) { fmt.Fprintf(w, "deleted %s\n", args[0]) })
		},
	})
	cmd.AddCommand(c.newPruneCommand())
	return cmd
}

func (c *imagesCmd) newPruneCommand() *cobra.Command {
	var isDryRun bool
	cmd := &cobra.Command{
		Use:   "prune",
		Short: "Delete all stale images that VMs have left behind on this host",
		Long: `Delete all images in state left. A disk that returns to this host afterwards gets its original
path again, so run this before "undrain --return". An image that a VM of this host still needs
is kept. Base images and ISOs are never deleted.`,
		Example: "  headroom images prune --dry-run\n  headroom images prune",
		Args:    exactArgs(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return c.prune(cmd.Context(), isDryRun) },
	}
	cmd.Flags().BoolVar(&isDryRun, "dry-run", false, "list the stale images, without checking which are still needed")
	return cmd
}

// prune prints the images that it has deleted, and returns the errors of the others.
func (c *imagesCmd) prune(ctx context.Context, isDryRun bool) error {
	client := c.useClient()
	list, err := client.Images(ctx)
	if err != nil {
		return err
	}
	verb, remove := "deleted", client.DeleteImage
	if isDryRun {
		verb, remove = "would try to delete", func(context.Context, string) error { return nil }
	}
	pruned := []api.Image{}
	var kept error
	for _, image := range list {
		if image.State != string(images.Left) {
			continue
		}
		if err := remove(ctx, image.Path); err != nil {
			kept = errors.Join(kept, err)
			continue
		}
		pruned = append(pruned, image)
	}
	return errors.Join(kept, c.printResult(pruned, func(w *tabwriter.Writer) {
		for _, image := range pruned {
			writeRow(w, verb+" "+image.Path, fmt.Sprintf("(%s, migrated to %s)", image.VMName, image.Peer))
		}
		if len(pruned) == 0 && kept == nil {
			fmt.Fprintln(w, "No stale images on this host.")
		}
	}))
}
