# One invitation on this machine serves all new hosts. Its token is a secret while it runs.
- name: Join
  when: not ansible_check_mode
  block:
    - name: Make a private directory for the invitation
      ansible.builtin.tempfile:
        state: directory
        prefix: headroom-
      register: headroom_invitation
      delegate_to: localhost
      become: false
      run_once: true

    - name: Invite the new hosts
      ansible.builtin.shell: |
        cd {{ headroom_invitation.path | quote }}
        nohup {{ headroom_program | quote }} invite --dir {{ headroom_ca_dir | quote }} --for 15m \
          --cluster {{ headroom_cluster | quote }} --hosts {{ headroom_new_hosts }} \
          --settings {{ headroom_settings | quote }} --address {{ headroom_invite_address | quote }} \
          >output 2>errors </dev/null &
        echo $! >pid
        for try in $(seq 60); do
          grep -qs headroom1- output && exit 0
          kill -0 $! 2>/dev/null || break
          sleep 0.5
        done
        cat errors >&2
        exit 1
      changed_when: true
      delegate_to: localhost
      become: false
      run_once: true

    - name: Join the cluster
      ansible.builtin.command:
        argv: [headroom, join, "-", --bind, "{{ headroom_bind }}"]
        stdin: "{{ lookup('file', headroom_invitation.path + '/output') | regex_search('headroom1-\\S+') }}"
      register: headroom_joined
      changed_when: true
      failed_when: false
      no_log: true
      when: not headroom_certificate.stat.exists

    - name: Show why a host has not joined
      ansible.builtin.fail:
        msg: "{{ headroom_joined.stderr }}"
      when: headroom_joined.rc | default(0) != 0

  always:
    # The invitation ends by itself when all hosts have joined.
    - name: End the invitation
      ansible.builtin.shell: |
        cd {{ headroom_invitation.path | quote }} || exit 1
        if [ -s pid ] && grep -qs invite "/proc/$(cat pid)/cmdline"; then kill "$(cat pid)"; fi
        rm -r "$PWD"
      changed_when: true
      delegate_to: localhost
      become: false
      run_once: true
      when: headroom_invitation.path is defined
