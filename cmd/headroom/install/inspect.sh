# Prints the state of a host as KEY=VALUE, and changes nothing. The arguments are ARCHITECTURE=VERSION of each package.
exec 2>/dev/null
echo "clock=$(date +%s)"
echo "name=$(uname -n)"
echo "id=$(cat /etc/machine-id)"
echo "addresses=$(ip -o address show up scope global | awk '!/ temporary / { printf "%s ", $4 }')"
if command -v dnf >/dev/null && ! [ -e /etc/debian_version ]; then echo rpm=yes; exit 0; fi
[ -d /run/systemd/system ] && command -v apt-get >/dev/null || exit 0

architecture=$(dpkg --print-architecture)
echo "architecture=$architecture"
state=$(dpkg-query -W -f '${db:Status-Status} ${Version}' headroom || true)
echo "package_state=${state%% *}"
case $state in installed\ * | triggers-*)
  echo "version=${state#* }"
  for package; do
    if [ "${package%%=*}" = "$architecture" ] && dpkg --compare-versions "${state#* }" ge "${package#*=}"; then echo current=yes; fi
  done
  echo "members=$(timeout 60 /usr/bin/headroom --json --socket /run/headroom/headroom.sock members | base64 -w0)"
esac
echo "unconfigured=$(dpkg-query -W -f '${db:Status-Status} ${Package}\n' | awk '/^(unpacked|half-configured) / && $2 != "headroom" { printf "%s ", $2 }')"
# Other file systems have the same inode numbers, and on btrfs the list's device differs from that of the file.
lock=/var/lib/dpkg/lock-frontend
for holder in $(awk -v inode=":$(stat -c %i $lock)\$" '$6 ~ inode { print $5 }' /proc/locks); do
  for file in "/proc/$holder/fd/"*; do
    if [ "$file" -ef $lock ]; then echo locked=yes; fi
  done
done
echo "config=$(base64 -w0 /etc/headroom/headroom.toml)"
echo "ca=$(base64 -w0 /etc/headroom/ca.pem)"
echo "notify_hash=$(sha256sum /etc/headroom/notify.url | cut -d ' ' -f 1)"
if [ -d /etc/pve ] && command -v pveum >/dev/null; then
  echo uses_tokens=yes
  [ -s /etc/headroom/proxmox.token ] || echo lacks_token=yes
  echo "roles=$(pveum role list --output-format json | base64 -w0)"
fi

if pve-firewall status | grep -q 'Status: enabled'; then echo firewall=pve-firewall
elif ufw status | grep -q 'Status: active'; then echo firewall=ufw
elif firewall-cmd --state >/dev/null; then echo firewall=firewalld
elif nft list chains | grep -q 'hook input .*policy drop'; then echo firewall=nftables
fi
