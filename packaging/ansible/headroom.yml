# Installs headroom on the hosts of the group "hypervisors" and makes one cluster of them:
#
#   ansible-playbook -i INVENTORY packaging/ansible/headroom.yml -e headroom_ca_dir=$HOME/headroom-ca
- name: Install headroom
  hosts: hypervisors
  become: true
  gather_facts: false
  roles:
    - headroom
