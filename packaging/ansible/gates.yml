# The gates of upgrade.yml. They follow those of `headroom maintain` (cmd/headroom/rolling/gates.go), and use only commands
# that the agents to be upgraded already have. A timeout or an unknown result stops the playbook.
- name: Run the site check
  ansible.builtin.shell: "{{ headroom_check }}"
  environment: {HEADROOM_HOST: "{{ inventory_hostname }}"}
  register: site_check
  changed_when: false
  check_mode: false
  when: headroom_check | string | length > 0
  until: site_check is succeeded
  retries: "{{ [1, headroom_gate_minutes | int * 12] | max }}"
  delay: 5

- name: Wait until the cluster has no critical problem and no new warning
  vars:
    # N+1 is reported lost for minutes after a drain, and the next dry run checks the capacity. verdict.yml asks Ceph anew.
    # An upgraded agent reports blind spots that the earlier one had too. The next task waits until it is ready.
    drain_effects: "{{ ['n_plus_1_lost', 'ceph_degraded', 'backup_lost', 'memory_low', 'planning_suspended', 'host_late', 'guests_unmeasured', 'storage_unmeasured', 'mode_lowered', 'migrations_blocked', 'serf_key_missing', 'pool_unread', 'token_expiring', 'ha_cannot_recover'] + (['contention', 'rule_broken', 'drain_stuck', 'approval_waiting', 'memory_overcommit_too_low', 'storage_space_low', 'thin_metadata_low', 'replication_broken'] if is_drained | bool else []) }}"
    answer: "{{ health.stdout | default('{}', true) | from_json }}"
    blocking: >-
      {%- set known = [] -%}
      {%- for p in (health_before.stdout | default('{}', true) | from_json).get('problems', []) -%}
        {%- set _ = known.append([p.code, p.code == 'replication_broken' or p.get('host_id'), p.get('subject')]) -%}
      {%- endfor -%}
      {%- for p in answer.get('problems', []) if p.severity != 'info' and 'silence' not in p and 'clear_since' not in p and p.get('host') not in headroom_skip -%}
        {%- if p.severity != 'warning' or not (p.code in drain_effects or [p.code, p.code == 'replication_broken' or p.get('host_id'), p.get('subject')] in known) -%}
          {{ p.code }},
        {%- endif -%}
      {%- endfor -%}
    is_healthy: "{{ 'checked_at' in answer and not (answer.get('unchecked') or []) | difference(headroom_skip) and not blocking }}"
  ansible.builtin.command: headroom health --json
  register: health
  changed_when: false
  check_mode: false
  failed_when: not is_healthy | bool
  until: health is succeeded
  retries: "{{ [1, headroom_gate_minutes | int * 12] | max }}"
  delay: 5

- name: Wait until this agent is ready, and no `headroom maintain` is running
  vars:
    answer: "{{ own_status.stdout | default('{}', true) | from_json }}"
  ansible.builtin.command: headroom status --json
  register: own_status
  changed_when: false
  check_mode: false
  failed_when: not answer.get('ready') or answer.get('rolling', {}).get('state') == 'running'
  until: own_status is succeeded
  retries: "{{ [1, headroom_gate_minutes | int * 12] | max }}"
  delay: 5

- name: Wait until no other host is drained or down, except those in headroom_skip
  vars:
    absent: >-
      {%- for m in members.stdout | default('[]', true) | from_json if not m['self'] and m.name not in headroom_skip -%}
        {%- set presence = m.state.presence -%}
        {%- if presence not in ['asleep', 'waking', 'departed', 'replaced'] and (m.draining or presence != 'alive') -%}
          {{ m.name }},
        {%- endif -%}
      {%- endfor -%}
  ansible.builtin.command: headroom members --json
  register: members
  changed_when: false
  check_mode: false
  failed_when: members.rc != 0 or absent | length > 0
  until: members is succeeded
  retries: "{{ [1, headroom_gate_minutes | int * 12] | max }}"
  delay: 5
