# The agent's verdict on whether its host may go offline, as in `headroom maintain` (internal/rolling/verdict.go).
# An older agent only checks the quorum. For one that is too old to count votes, each host has one.
- name: Wait until guests, quorum and storage can do without this host (see headroom_check, headroom_ignore_quorum, headroom_ignore_storage)
  vars:
    answer: "{{ verdict.stdout | default('{}', true) | from_json }}"
    ignored: >-
      {{ ([] if is_drained | bool and not ansible_check_mode else ['guests']) +
         (['quorum'] if headroom_ignore_quorum | bool else []) + (['storage'] if headroom_ignore_storage | bool else []) }}
    obstacles: >-
      {{ answer.get('shutdown', {}).get('obstacles', []) | rejectattr('cause', 'in', ignored) |
         rejectattr('risk', 'in', ['unknown'] if headroom_check else []) | list }}
    absent_daemons: "{{ [] if 'storage' in ignored else awaited_daemons | default([]) | difference(answer.get('shutdown', {}).get('ceph_daemons', [])) }}"
    voters: "{{ members.stdout | from_json }}"
    online: "{{ voters | rejectattr('self') | rejectattr('draining') | selectattr('status', 'eq', 'alive') | list }}"
    has_votes: "{{ (status.stdout | from_json).get('hypervisor', {}).get('driver') in ['proxmox', 'incus'] and voters | length > 1 }}"
    lacks_votes: "{{ 'risk' in answer.quorum if 'quorum' in answer else has_votes | bool and 2 * online | length <= voters | length }}"
  ansible.builtin.command: headroom drain --dry-run --json
  register: verdict
  changed_when: false
  check_mode: false
  failed_when: >-
    'fits' not in answer or obstacles | length > 0 or absent_daemons | length > 0 or
    ('shutdown' not in answer and 'quorum' not in ignored and lacks_votes | bool)
  until: verdict is succeeded
  retries: "{{ [1, headroom_gate_minutes | int * 12] | max }}"
  delay: 5
