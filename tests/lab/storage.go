package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// SharedImages is the folder of the shared storage inside every host.
const SharedImages = "/var/lib/libvirt/images"

// brickDir is the folder of the GlusterFS server, inside the host that runs it.
const (
	brickDir  = "/var/lib/libvirt/brick"
	brickPort = 24007
)

// brickVolume is the configuration of the GlusterFS server. It exports a folder with
// locks that work between the clients.
const brickVolume = `volume posix
  type storage/posix
  option directory %s
end-volume
volume locks
  type features/locks
  subvolumes posix
end-volume
volume server
  type protocol/server
  option transport-type tcp
  option transport.socket.bind-address %s
  option transport.socket.listen-port %d
  option auth.addr.locks.allow *
  subvolumes locks
end-volume
`

const clientVolume = `volume client
  type protocol/client
  option transport-type tcp
  option remote-host %s
  option remote-port %d
  option remote-subvolume locks
end-volume
`

// StorageAvailable returns an error that says what this machine lacks for shared
// storage, or nil.
func StorageAvailable() error {
	if _, err := exec.LookPath("glusterfsd"); err != nil {
		return errors.New("shared storage needs glusterfsd: install glusterfs-client")
	}
	if _, err := os.Stat("/dev/fuse"); err != nil {
		return fmt.Errorf("shared storage needs FUSE: %w", err)
	}
	return nil
}

// ShareStorage mounts a common GlusterFS volume at SharedImages on all hosts. The host
// server serves it until the lab is removed. Further calls do nothing.
func (l *Lab) ShareStorage(ctx context.Context, server *Host) error {
	brick := server.OutsidePath(brickDir)
	if _, err := os.Stat(brick); err == nil {
		return nil
	}
	if err := os.MkdirAll(brick, 0o755); err != nil {
		return err
	}
	if err := server.startDaemon(ctx, "glusterfsd", fmt.Sprintf(brickVolume, brickDir, server.addr, brickPort)); err != nil {
		return err
	}
	for _, h := range l.hosts {
		if err := os.MkdirAll(h.OutsidePath(SharedImages), 0o755); err != nil {
			return err
		}
		if err := h.startDaemon(ctx, "glusterfs", fmt.Sprintf(clientVolume, server.addr, brickPort), SharedImages); err != nil {
			return err
		}
		if err := h.waitForMount(ctx); err != nil {
			return err
		}
	}
	return nil
}

// startDaemon starts a GlusterFS daemon inside the host. The daemon goes to the background
// when it is ready.
func (h *Host) startDaemon(ctx context.Context, program, volume string, args ...string) error {
	file := "/run/" + program + ".vol"
	if err := os.WriteFile(h.OutsidePath(file), []byte(volume), 0o644); err != nil {
		return err
	}
	log := storageLog(program)
	if _, err := h.Exec(ctx, append([]string{program, "-f", file, "-l", log, "-p", "/run/" + program + ".pid"}, args...)...); err != nil {
		return fmt.Errorf("%w: see %s", err, h.OutsidePath(log))
	}
	return nil
}

// SignalStorage sends a signal to the server of ShareStorage on this host. SIGSTOP stalls the storage.
func (h *Host) SignalStorage(ctx context.Context, signal syscall.Signal) error {
	_, err := h.Exec(ctx, "sh", "-c", fmt.Sprintf("kill -%d $(cat /run/glusterfsd.pid)", signal))
	return err
}

func storageLog(program string) string { return "/var/log/libvirt/" + program + ".log" }

// waitForMount waits until the host's GlusterFS client has reached the server. Until
// then, every access to the folder fails.
func (h *Host) waitForMount(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for {
		_, err := h.Exec(ctx, "stat", SharedImages)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("shared storage of %s, see %s: %w", h.name, h.OutsidePath(storageLog("glusterfs")), err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// DiskImage returns the path outside of the lab of a VM's disk image, on the host that serves
// the shared storage.
func DiskImage(server *Host, vm string) string {
	return server.OutsidePath(filepath.Join(brickDir, vm+".raw"))
}

// SharedImage returns the path of a VM's disk image on the shared storage.
func SharedImage(vm string) string { return filepath.Join(SharedImages, vm+".raw") }

// AttachDisk attaches a disk to a running VM. It gives the image its size, and creates it if it
// does not exist.
func (l *Lab) AttachDisk(ctx context.Context, h *Host, vm, image string, sizeMiB int) error {
	if _, err := h.Exec(ctx, "truncate", "-s", fmt.Sprintf("%dM", sizeMiB), image); err != nil {
		return err
	}
	file := "/run/" + vm + "-disk.xml"
	xml := fmt.Sprintf("<disk type='file' device='disk'><driver name='qemu' type='raw' cache='none'/>"+
		"<source file='%s'/><target dev='vda' bus='virtio'/></disk>\n", image)
	if err := os.WriteFile(h.OutsidePath(file), []byte(xml), 0o644); err != nil {
		return err
	}
	defer os.Remove(h.OutsidePath(file))
	_, err := h.Virsh(ctx, "attach-device", vm, file, "--live", "--config")
	return err
}
