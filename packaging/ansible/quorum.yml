# The quorum gate of upgrade.yml. For an agent that is too old to count votes, each host has one, as in `headroom maintain`.
- name: Wait until the quorum can do without this host (headroom_ignore_quorum=true overrides that)
  vars:
    answer: "{{ votes.stdout | default('{}', true) | from_json }}"
    voters: "{{ members.stdout | from_json }}"
    online: "{{ voters | rejectattr('self') | rejectattr('draining') | selectattr('status', 'eq', 'alive') | list }}"
    has_votes: "{{ (status.stdout | from_json).get('hypervisor', {}).get('driver') in ['proxmox', 'incus'] and voters | length > 1 }}"
  ansible.builtin.command: headroom drain --dry-run --json
  register: votes
  changed_when: false
  check_mode: false
  failed_when: >-
    'fits' not in answer or
    ('risk' in answer.quorum if 'quorum' in answer else has_votes | bool and 2 * online | length <= voters | length)
  until: votes is succeeded
  retries: "{{ [1, headroom_gate_minutes | int * 12] | max }}"
  delay: 5
  when: not headroom_ignore_quorum | bool
