- name: Check the variables
  ansible.builtin.assert:
    that: headroom_ca_dir is abs
    fail_msg: Set headroom_ca_dir to the absolute path of the directory for the cluster's secrets.
    quiet: true
  run_once: true

- name: Copy the package
  ansible.builtin.copy:
    src: "{{ headroom_package }}"
    dest: /var/cache/headroom.deb
    mode: "0644"

# apt fetches what the package depends on, and says whether there was anything to do.
- name: Install the package
  ansible.builtin.command: apt-get install --yes /var/cache/headroom.deb
  environment:
    DEBIAN_FRONTEND: noninteractive
    LC_ALL: C
  register: headroom_installed
  changed_when: "'Setting up headroom' in headroom_installed.stdout"

- name: Look for the host's certificate
  ansible.builtin.stat:
    path: /etc/headroom/host.pem
  register: headroom_certificate

- name: Bring the new hosts into the cluster
  ansible.builtin.include_tasks: join.yml
  vars:
    headroom_new_hosts: >-
      {{ ansible_play_batch | map('extract', hostvars, ['headroom_certificate', 'stat', 'exists']) | reject | list | length }}
  when: headroom_new_hosts | int > 0

- name: Wait until the agent sees the hosts of this run
  ansible.builtin.command: headroom status --json
  register: headroom_status
  changed_when: false
  until: headroom_status.rc == 0 and (headroom_status.stdout | from_json).mesh.alive >= ansible_play_batch | length
  retries: 30
  delay: 2
  when: not ansible_check_mode
