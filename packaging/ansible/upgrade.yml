# Upgrades and reboots the hosts of the group "hypervisors", one after the other, while their VMs run
# elsewhere. It stops at the first host whose VMs would not fit on the others:
#
#   ansible-playbook -i INVENTORY packaging/ansible/upgrade.yml
#
# It has the gates of `headroom maintain` (gates.yml, verdict.yml). Set headroom_accept for hosts that serve
# storage whose state headroom cannot read. If a run has stopped
# and left a host drained, the others wait for it: finish that host first, with --limit.
#
# It leaves the packages of Incus as they are. A member with a newer Incus serves nothing until all have it, so the
# next drain would find no host. Upgrade those on all members at once: their VMs run on meanwhile. If you
# interrupt it during the upgrade, they stay held: `apt-mark showhold` lists them.
#
# On a node of Proxmox VE with HA guests, it drains first, then enables HA's maintenance mode for the guests that
# HA's own rules hold back, and disables it after the reboot. Containers need --restart-containers in headroom_drain_flags.
#
# The inventory must know the hosts by the names that `headroom members` shows.
- name: Wake the hosts that sleep
  hosts: hypervisors
  become: true
  gather_facts: false
  tasks:
    - name: Ask which hosts sleep
      ansible.builtin.command: headroom power --json
      register: power
      changed_when: false
      check_mode: false
      failed_when: false         # the gates wait for an agent that does not answer
      ignore_unreachable: true

    - name: Wake those that are to be upgraded
      ansible.builtin.command:
        argv: [headroom, power, wake, --, "{{ item }}"]
      loop: "{{ (power.stdout | from_json).sleepers | map(attribute='name') | intersect(ansible_play_hosts_all) if power.rc | default(1) == 0 else [] }}"
      any_errors_fatal: true

- name: Note the problems from before the upgrade
  hosts: hypervisors
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Ask for the agent's status
      ansible.builtin.command: headroom status --json
      register: status_before
      changed_when: false
      check_mode: false
      failed_when: false         # the host's own turn stops at an agent that does not answer

    - name: Stop at an agent before 0.10.0
      ansible.builtin.assert:
        that: >-
          status_before.stdout == '' or
          ('health' in status_before.stdout | from_json and (status_before.stdout | from_json).version is not match('0[.]9[.]'))
        fail_msg: "The agent of {{ inventory_hostname }} is older than 0.10.0. Upgrade all hosts with `headroom install` first."
        quiet: true

    - name: Ask for the cluster's health
      ansible.builtin.command: headroom health --json
      register: health_before
      changed_when: false
      check_mode: false
      failed_when: false         # it also fails for a warning

    - name: Ask for the obstacles to a reboot
      ansible.builtin.command: headroom drain --dry-run --json
      register: verdict_before
      changed_when: false
      check_mode: false
      failed_when: false         # it also fails if a VM would stay

- name: Upgrade the hypervisors host by host
  hosts: hypervisors
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  vars:
    headroom_away: 30m           # how long a host is expected to be away
    headroom_max_contention: 0   # core-seconds that its VMs may add elsewhere meanwhile
    headroom_drain_timeout: ""   # a limit for the whole drain; empty: an hour without progress
    headroom_accept: []          # IDs of single obstacles to a reboot, such as ["ceph-pool:scratch"]
    headroom_ignore_quorum: false   # accept all obstacles of the quorum that exist at the start
    headroom_ignore_storage: false  # accept all obstacles of storage that exist at the start
    headroom_force: false        # fill hosts to their limit and suspend anti-affinity, as two hosts may need
    headroom_drain_flags: []     # flags that `headroom drain` and `migrate` share, such as [--with-disks, --restart-containers]
    headroom_options: "{{ ['--for', headroom_away] + (['--force'] if headroom_force | bool else []) + headroom_drain_flags }}"
    headroom_ha_maintenance: true
    headroom_ha_minutes: 30      # how long HA may take to move its guests away
    headroom_check: ""           # a shell command that must succeed on the host before its drain, its upgrade and its return
    headroom_gate_minutes: 60    # how long to wait for that, and for the cluster's health
    headroom_skip: []            # hosts that may be drained, down or unhealthy meanwhile; also leave them out with --limit
    headroom_upgrade: true
    headroom_reboot: true
    ha_node: "{{ (status.stdout | from_json).host_name.split('.')[0] }}"
    ha_in_maintenance: "lrm {{ ha_node }} (maintenance mode"
    uses_ha: "{{ headroom_ha_maintenance | bool and ha.stdout is search('^service ', multiline=true) }}"
    drain_plan: "{{ dry_run.stdout | from_json }}"
    leaves_to_ha: "{{ uses_ha | bool and 'ha' in drain_plan }}"
    drain_obstacles: "{{ drain_plan.get('shutdown', {}).get('obstacles', []) | selectattr('id', 'defined') | map(attribute='id') | list }}"
    closes_to_balancer: "{{ uses_ha | bool and 'balancer' in drain_obstacles }}"
    # The drain would fail at an obstacle for which later tasks wait.
    drain_overrides: "{{ ['--ignore-quorum', '--ignore-storage'] + drain_obstacles | intersect(headroom_accept) | map('regex_replace', '^', '--accept=') | list }}"
    drain_command: "{{ ['headroom', 'drain', '--wait', '--reason', 'upgrade'] + drain_overrides + (['--timeout', headroom_drain_timeout] if headroom_drain_timeout else []) + headroom_options }}"
  tasks:
    - name: Ask whether this host has a drain
      ansible.builtin.command: headroom status --json
      register: status
      changed_when: false
      check_mode: false
      failed_when: status.stdout == ''

    - name: Stop at a drain that this playbook would end
      vars:
        drain: "{{ (status.stdout | from_json).drain }}"
      ansible.builtin.assert:
        that: drain.empty_by is undefined and (not drain.draining or drain.for_sleep | default(false) or drain.reason | default('') == 'upgrade')
        fail_msg: "{{ inventory_hostname }} is drained, or has a planned drain. End that with `headroom undrain`, or leave the host out with --limit and headroom_skip."
        quiet: true

    - name: Wait for a healthy site before the drain
      ansible.builtin.import_tasks: gates.yml
      vars: {is_drained: "{{ (status.stdout | from_json).drain.draining }}"}

    - name: Check before the drain that the host may go offline
      ansible.builtin.import_tasks: verdict.yml
      vars: {is_drained: false}

    - name: Look for the HA manager of Proxmox VE
      ansible.builtin.shell: if command -v ha-manager >/dev/null; then ha-manager status; fi
      register: ha
      changed_when: false
      check_mode: false

    - name: Stop at a maintenance mode that this playbook would end
      ansible.builtin.assert:
        that: ha_in_maintenance not in ha.stdout or (status.stdout | from_json).drain.reason | default('') == 'upgrade'
        fail_msg: "{{ ha_node }} is in HA's maintenance mode. Disable that, or leave the host out with --limit."
        quiet: true
      when: uses_ha | bool

    - name: Ask what a drain would do
      ansible.builtin.command:
        argv: "{{ ['headroom', 'drain', '--dry-run', '--json'] + headroom_options }}"
      register: dry_run
      changed_when: false
      check_mode: false
      failed_when: dry_run.stdout == ''

    - name: Stop unless the VMs fit on the other hosts
      ansible.builtin.assert:
        that:
          - (drain_plan.ha.fits if leaves_to_ha | bool else drain_plan.fits)
          - drain_plan.now.contention_core_seconds <= headroom_max_contention | float
        fail_msg: "Its VMs do not fit elsewhere. On {{ inventory_hostname }}, `headroom drain --dry-run {{ headroom_options | join(' ') }}` says why."
        quiet: true

    - name: Move the VMs away
      ansible.builtin.command:
        argv: "{{ drain_command + (['--leave-to-ha'] if leaves_to_ha | bool or closes_to_balancer | bool else []) }}"

    - name: Leave the rest to HA
      when: uses_ha | bool and not ansible_check_mode
      block:
        - name: Enable HA's maintenance mode
          ansible.builtin.command:
            argv: [ha-manager, crm-command, node-maintenance, enable, "{{ ha_node }}"]

        - name: Wait until HA has moved its running guests away
          ansible.builtin.command: ha-manager status
          register: evacuation
          changed_when: false
          until: >-
            ha_in_maintenance in evacuation.stdout and
            evacuation.stdout is not search('[(]' ~ ha_node | regex_escape ~ ', (started|starting|migrate|relocate)[)]')
          retries: "{{ headroom_ha_minutes | int * 12 }}"
          delay: 5

        - name: Wait until the host is empty
          ansible.builtin.command:
            argv: "{{ drain_command }}"

    - name: Wait for a healthy site before the upgrade
      ansible.builtin.import_tasks: gates.yml
      vars: {is_drained: true}

    - name: Check before the upgrade that the host may go offline
      ansible.builtin.import_tasks: verdict.yml
      vars: {is_drained: true}

    - name: Note its Ceph daemons and DRBD resources
      ansible.builtin.set_fact:
        ceph_daemons: "{{ (verdict.stdout | from_json).get('shutdown', {}).get('ceph_daemons', []) }}"
        drbd_resources: "{{ (verdict.stdout | from_json).get('shutdown', {}).get('drbd_resources', []) }}"

    - name: Upgrade the packages
      when: headroom_upgrade | bool
      block:
        - name: Find the package manager
          ansible.builtin.setup: {gather_subset: ['!all', '!min', pkg_mgr]}
        - name: Find the packages of Incus that nobody holds back
          ansible.builtin.shell: dpkg --get-selections 'incus*' | awk '$2 == "install" { print $1 }'
          register: incus
          changed_when: false
          check_mode: false
          when: ansible_facts.pkg_mgr == 'apt'
        - name: Hold them back
          ansible.builtin.dpkg_selections: {name: "{{ item }}", selection: hold}
          loop: "{{ incus.stdout_lines | default([]) }}"
        - name: Upgrade with apt
          ansible.builtin.apt: {update_cache: true, upgrade: dist}
          when: ansible_facts.pkg_mgr == 'apt'
        - name: Upgrade with dnf
          ansible.builtin.package: {name: '*', state: latest, exclude: 'incus*'}
          when: ansible_facts.pkg_mgr in ['dnf', 'dnf5', 'yum']
        - name: Look for Incus
          ansible.builtin.stat: {path: /var/lib/incus}
          register: incus_directory
        - name: Stop where Incus cannot be held back
          ansible.builtin.fail: {msg: "Upgrade this host yourself, without Incus, and set headroom_upgrade=false."}
          when: ansible_facts.pkg_mgr not in ['apt', 'dnf', 'dnf5', 'yum'] and incus_directory.stat.exists
        - name: Upgrade with another package manager
          ansible.builtin.package: {name: '*', state: latest}
          when: ansible_facts.pkg_mgr not in ['apt', 'dnf', 'dnf5', 'yum']
      always:
        - name: Let the packages of Incus be upgraded again
          ansible.builtin.dpkg_selections: {name: "{{ item }}", selection: install}
          loop: "{{ incus.stdout_lines | default([]) }}"

    - name: Check before the reboot that the host may go offline
      ansible.builtin.import_tasks: verdict.yml
      vars: {is_drained: true}
      when: headroom_reboot | bool

    - name: Reboot
      ansible.builtin.reboot:
      when: headroom_reboot | bool

    - name: Wait for the agent
      ansible.builtin.command: headroom status
      register: agent
      changed_when: false
      until: agent is succeeded
      retries: 60
      delay: 5

    - name: Wait until Ceph and DRBD have recovered
      ansible.builtin.import_tasks: verdict.yml
      vars: {is_drained: false, awaited_daemons: "{{ ceph_daemons }}", awaited_resources: "{{ drbd_resources }}"}
      when: (ceph_daemons + drbd_resources) | length > 0

    - name: Wait for a healthy site before the return
      ansible.builtin.import_tasks: gates.yml
      vars: {is_drained: true}

    - name: End HA's maintenance mode
      when: uses_ha | bool
      block:
        - name: End the drain first, or it would move away what HA brings back
          ansible.builtin.command: headroom undrain
        - name: Disable HA's maintenance mode
          ansible.builtin.command:
            argv: [ha-manager, crm-command, node-maintenance, disable, "{{ ha_node }}"]
          register: disabled
          until: disabled is succeeded   # the node may not have quorum yet
          retries: 24
          delay: 5

    - name: Ask the VMs back
      ansible.builtin.command: headroom undrain --return --json
      register: returning
      failed_when: returning.rc not in [0, 5] or returning.rc == 5 and not returning.stdout   # 5 with a list: some VMs stay away

    - name: Move those back whose hosts wait for an operator
      ansible.builtin.command:
        argv: "{{ ['headroom', 'migrate', '--wait', '--to', inventory_hostname] + headroom_drain_flags + ['--', item.vm] }}"
      delegate_to: "{{ item.host }}"
      loop: "{{ [] if returning is skipped else (returning.stdout | from_json).vms | selectattr('state', 'eq', 'advised') | selectattr('host', 'in', groups.hypervisors) | list }}"
      loop_control: {label: "{{ item.name }}"}
      register: moved
      failed_when: moved.rc not in [0, 5]   # 5: earlier VMs have used up the capacity

    - name: Name the guests that HA has not brought back
      when: leaves_to_ha | bool and not ansible_check_mode
      vars:
        left_to_ha: "{{ drain_plan.ha.guests | map(attribute='name') | list }}"
      block:
        - name: Wait for HA's failback
          ansible.builtin.command: headroom drain --dry-run --json --restart-containers
          register: present
          changed_when: false
          failed_when: false
          ignore_errors: true        # the next task names them
          until: present.stdout != '' and left_to_ha is subset((present.stdout | from_json).moves | map(attribute='name') | list)
          retries: "{{ headroom_ha_minutes | int }}"
          delay: 10
        - name: Name those that are still away
          ansible.builtin.debug:
            msg: "{{ item }} has not returned to {{ inventory_hostname }}. HA returns only guests with failback."
          loop: "{{ left_to_ha | difference((present.stdout | default('{}', true) | from_json).get('moves', []) | map(attribute='name') | list) if present.stdout is defined else [] }}"
