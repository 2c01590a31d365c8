package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/agent/libvirt/images"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
)

// imagesCmd lists the disk images that VMs have left behind, and deletes them.
type imagesCmd struct{ *env }

func (c *imagesCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "images",
		Short: "List or delete the stale disk images left by storage migrations",
		Long: `List the disk images of VMs that moved with their disks. After a migration the old image
stays on this host (state left). It is out of date from then on: no VM uses it again, not even
the same VM when it comes back. headroom deletes it only on your command: with "images prune",
"images delete", or --delete-source of the migration. If a deletion has to wait, the list says why.`,
		Example: "  headroom images\n  headroom images prune\n  headroom images delete /var/lib/libvirt/images/web1.qcow2",
		Args:    cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := c.useClient().Images(cmd.Context())
			if err != nil {
				return err
			}
			return c.printResult(list, func(w *tabwriter.Writer) {
				cli.WriteTable(w, imageColumns.Tabulate(list, display.NoGaps))
				for _, image := range list {
					if image.KeptBecause != "" {
						cli.WriteRow(w, describeKeptImage(image))
					}
				}
			})
		},
	}
	cmd.AddCommand(c.newDeleteCommand(), c.newPruneCommand())
	return cmd
}

func (c *imagesCmd) newDeleteCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "delete PATH",
		Short: "Delete an image that was left behind on this host",
		Long: `Delete one image in state left, after the same checks as "images prune". Use --force if they
cannot succeed, for example because you have deleted the VM. It skips all checks but one: an
image that a VM of this host needs is never deleted.`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			remove := c.useClient().DeleteImage
			if force {
				remove = c.useClient().ForceDeleteImage
			}
			if err := remove(cmd.Context(), args[0]); err != nil {
				return err
			}
			return c.printResult(map[string]string{"deleted": args[0]}, func(w *tabwriter.Writer) { fmt.Fprintf(w, "deleted %s\n", args[0]) })
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "delete it even if it may be the last copy, or if another host may need it")
	return cmd
}

func (c *imagesCmd) newPruneCommand() *cobra.Command {
	var isDryRun bool
	cmd := &cobra.Command{
		Use:   "prune",
		Short: "Delete all stale images that VMs have left behind on this host",
		Long: `Delete all images in state left. A disk that returns to this host afterwards gets its original
path again, so run this before "undrain --return".

An image is deleted only if it is unchanged, a host confirms that the VM has an intact copy,
and every host confirms that it does not need the image. Otherwise the command says why it is
kept, and exits with code 5.`,
		Example: "  headroom images prune --dry-run\n  headroom images prune",
		Args:    cli.ExactArgs(0),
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
	stale := slices.DeleteFunc(list, func(image api.Image) bool { return image.State != string(images.Left) })
	pruned, kept := removeImages(ctx, stale, remove)
	return errors.Join(kept, c.printResult(pruned, func(w *tabwriter.Writer) {
		for _, image := range pruned {
			cli.WriteRow(w, verb+" "+image.Path, fmt.Sprintf("(%s, migrated to %s)", image.VMName, image.Peer))
		}
		if len(pruned) == 0 && kept == nil {
			fmt.Fprintln(w, "No stale images on this host.")
		}
	}))
}

// removeImages retries the failures while others succeed, because an image is kept as long as a stale overlay needs it.
func removeImages(ctx context.Context, list []api.Image, remove func(context.Context, string) error) (removed []api.Image, kept error) {
	removed = []api.Image{}
	for before := -1; before < len(removed); {
		before, kept = len(removed), nil
		var failed []api.Image
		for _, image := range list {
			switch err := remove(ctx, image.Path); {
			case err == nil:
				removed = append(removed, image)
			case !errors.Is(err, api.ErrNotFound): // otherwise it has been taken off the list meanwhile
				failed = append(failed, image)
				kept = errors.Join(kept, err)
			}
		}
		list = failed
	}
	return removed, kept
}

var imageColumns = display.Columns[api.Image]{
	{Head: "IMAGE", Cell: func(i api.Image) string { return i.Path }},
	{Head: "VM", Cell: func(i api.Image) string { return i.VMName }},
	{Head: "DISK", Cell: func(i api.Image) string { return i.Disk }},
	{Head: "STATE", Cell: func(i api.Image) string { return i.State }},
	{Head: "PEER", Cell: func(i api.Image) string { return i.Peer }},
	{Head: "SIZE(GiB)", Cell: func(i api.Image) string { return fmt.Sprintf("%.1f", float64(i.Size)/(1<<30)) }},
	{Head: "SINCE", Cell: func(i api.Image) string { return display.Time(i.At) }},
}
