#!/bin/bash
# A mock of systemctl. It knows headroom.service, which is enabled while it is installed, and "reboot".
words=() is_quiet=
for argument; do
  case $argument in
  -q | --quiet) is_quiet=yes ;;
  -*) ;;
  *) words+=("${argument%.service}") ;;
  esac
done

pid=$(cat /run/headroom.pid 2>/dev/null)
is_running() { [ -n "$pid" ] && grep -qs headroom "/proc/$pid/cmdline"; }
names_agent() { [[ " ${words[*]} " = *" headroom "* ]]; }
say() { [ -n "$is_quiet" ] || echo "$1"; }

stop() {
  is_running && kill "$pid"
  while is_running; do sleep 0.2; done
}

# The agent gets the capabilities that the package's generator leaves it.
start() {
  is_running && return
  /usr/lib/systemd/system-generators/headroom-generator /run/systemd/generator
  capabilities=-all$(sed -n 's/^AmbientCapabilities=CAP_/,+/p' /run/systemd/generator/headroom.service.d/*.conf | sed 's/ CAP_/,+/g')
  capabilities=${capabilities,,}

  rm -f /run/headroom/headroom.sock
  install -d -o headroom -g headroom /run/headroom
  install -d -o headroom -g headroom -m 700 /var/lib/headroom
  setsid setpriv --reuid headroom --regid headroom --init-groups --no-new-privs --inh-caps "$capabilities" \
    --ambient-caps "$capabilities" --bounding-set "$capabilities" headroom agent >>/var/log/headroom.log 2>&1 </dev/null &
  pid=$!
  echo "$pid" >/run/headroom.pid

  until [ -S /run/headroom/headroom.sock ]; do
    sleep 0.2
    is_running || { tail -n 3 /var/log/headroom.log >&2 && return 1; }
  done
}

case ${words[0]} in
daemon-reload | enable | preset | try-restart) ;;
is-enabled) names_agent && [ -e /usr/lib/systemd/system/headroom.service ] && say enabled || { say disabled && false; } ;;
is-active) names_agent && is_running && say active || { say inactive && false; } ;;
start) names_agent && start ;;
stop) names_agent && stop ;;
restart) names_agent && stop && start ;;
reboot) stop && mock-reboot ;;
*) echo "the mock does not know systemctl $*" >&2 && false ;;
esac
