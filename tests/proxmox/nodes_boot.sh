# Boots a mock node.
cat /proc/sys/kernel/random/uuid >/run/disk/boot_id
rm -rf /run/reboot-required /run/systemd/transient /run/headroom /run/headroom.pid
if systemctl -q is-enabled headroom; then systemctl start headroom; fi
