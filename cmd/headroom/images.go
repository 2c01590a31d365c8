package main

import (
	"fmt"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/cmd/headroom/internal/words"
)

// imagesCmd lists the disk images that VMs have left behind, and deletes them.
type imagesCmd struct{ *env }

func (c *imagesCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "images",
		Short: "List old disk images of VMs that moved with their disks, and delete them",
		Long: `List the disk images of VMs that moved with their disks. After a migration the old image
stays on this host (state left). It is out of date from then on: no VM uses it again, not even
the same VM when it comes back. headroom never deletes it by itself.`,
		Example: "  headroom images\n  headroom images delete /var/lib/libvirt/images/web1.qcow2",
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
	return cmd
}
