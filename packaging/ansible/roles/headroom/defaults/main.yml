# All paths are on the machine that runs Ansible.

# The directory with the secrets of the cluster. It has no default, so that no second cluster is made by
# accident. The first run creates it. Keep it, and keep it secret.
headroom_ca_dir: ""

# The name of a new cluster.
headroom_cluster: headroom

# The Debian package for the hosts, and the program for this machine: `make deb build` writes both.
headroom_package: "{{ role_path }}/../../../../dist/headroom.deb"
headroom_program: "{{ role_path }}/../../../../bin/headroom"

# A file with settings for the hosts that join, in the form of headroom.toml. Members keep theirs.
headroom_settings: ""

# IP:PORT at which the hosts reach this machine while they join. "": all its addresses, port 7948.
headroom_invite_address: ""

# IP:PORT of a host for the other hosts. Set it for each host if they have a network of their own.
# "": the address from which the host reaches this machine, port 7946.
headroom_bind: ""
