# The agent's verdict on whether its host may go offline, as in `headroom maintain` (cmd/headroom/rolling/verdict.go).
- name: Wait until guests, tasks, quorum and storage can do without this host (see headroom_accept)
  vars:
    answer: "{{ verdict.stdout | default('{}', true) | from_json }}"
    ignored: >-
      {{ ([] if is_drained | bool and not ansible_check_mode else ['guests']) +
         (['quorum'] if headroom_ignore_quorum | bool else []) + (['storage'] if headroom_ignore_storage | bool else []) }}
    # The risk and ID of each obstacle that any host had before the upgrade.
    baseline: >-
      {%- set found = [] -%}
      {%- for host in ansible_play_hosts_all -%}
      {%-   set before = hostvars[host].verdict_before.stdout | default('{}', true) | from_json -%}
      {%-   for o in before.get('shutdown', {}).get('obstacles', []) -%}
      {%-     set _ = found.append([o.risk, o.get('id', o.get('text', ''))]) -%}
      {%-   endfor -%}
      {%- endfor -%}
      {{ found }}
    obstacles: >-
      {%- set found = [] -%}
      {%- for o in answer.get('shutdown', {}).get('obstacles', []) if o.get('id') not in headroom_accept -%}
      {%-   set is_old = [o.risk, o.get('id', o.get('text', ''))] in baseline -%}
      {%-   set is_overridden = o.cause in ignored and not o.get('id', '').startswith('unlisted-vm') -%}
      {%-   set is_harmless = o.risk == 'degraded' and (o.cause == 'quorum' or ('id' in o and awaited_daemons is undefined)) -%}
      {%-   set matters = awaited_daemons is undefined or (awaited_daemons and o.get('id') in [none, 'ceph-recovery', 'ceph-unanswered']) -%}
      {%-   if matters and not ((is_old or o.cause == 'guests') and (is_overridden or is_harmless)) -%}
      {%-     set _ = found.append(o) -%}
      {%-   endif -%}
      {%- endfor -%}
      {{ found }}
    absent_daemons: >-
      {{ awaited_daemons | default([]) | difference(answer.get('shutdown', {}).get('ceph_daemons', [])) |
         map('regex_replace', '^', 'ceph-down:') | difference(headroom_accept) }}
    unsynced_resources: >-
      {{ awaited_resources | default([]) | difference(answer.get('shutdown', {}).get('drbd_resources', [])) |
         map('regex_replace', '^', 'drbd-resync:') | difference(headroom_accept) }}
  ansible.builtin.command: headroom drain --dry-run --json
  register: verdict
  changed_when: false
  check_mode: false
  failed_when: "'shutdown' not in answer or obstacles | length > 0 or absent_daemons | length > 0 or unsynced_resources | length > 0"
  until: verdict is succeeded
  retries: "{{ [1, headroom_gate_minutes | int * 12] | max }}"
  delay: 5
