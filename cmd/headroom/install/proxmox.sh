# Creates an API token for this node, and stores it in the file $1 for the group $2. Its secret never leaves the node.
# $3 can replace the file of the datacenter's options.
file=$1 group=$2
role=HeadroomRead privileges=Sys.Audit,VM.Audit,Datastore.Audit,Pool.Audit
comment="headroom load balancer. To see why a VM moved, run headroom migrations on its former node, or search the system log there for vmid=ID"

if is_listed roleid $role role list; then
  pveum role modify $role --append 1 --privs $privileges
else
  pveum role add $role --privs $privileges
fi
is_listed userid $user user list || pveum user add $user --comment "$comment"
pveum acl modify / --users $user --roles $role

# Since version 9.3, the datacenter's options can demand an expiry date and separate privileges.
policy=$(sed -n 's/^token-policy: *//p' "${3:-/etc/pve/datacenter.cfg}" 2>/dev/null | tr , '\n')
lifetime=$(echo "$policy" | sed -n 's/^max-lifetime=\([0-9]*\)$/\1/p')
demands() { echo "$policy" | grep -qixE "$1=(1|on|yes|true)"; }
if [ -z "$lifetime" ] && demands require-expiry; then lifetime=$((365 * 86400)); fi

options="--privsep 0"
if demands require-privilege-separation; then options="--privsep 1"; fi
if [ -n "$lifetime" ]; then options="$options --expire $(($(date +%s) + lifetime))"; fi

# A secret is shown only once. Without its file, the token of an earlier run is useless.
if is_listed tokenid "$token" user token list $user; then
  pveum user token remove $user "$token"
fi
reply=$(pveum user token add $user "$token" $options --comment "$comment" --output-format json)
# printf is built into the shell, so the secret is on no command line.
secret=$(printf '%s\n' "$reply" | sed -n 's/.*"value":"\([0-9A-Za-z-]*\)".*/\1/p')
if [ -z "$secret" ]; then
  echo "the reply of pveum has no token" >&2
  exit 1
fi

# Such a token has only what both it and its user are granted. So granting the user VM.Migrate stays the only step.
if demands require-privilege-separation; then
  is_listed roleid HeadroomToken role list || pveum role add HeadroomToken --privs $privileges,VM.Migrate
  pveum acl modify / --tokens "$user!$token" --roles HeadroomToken
fi

install -m 640 -g "$group" /dev/null "$file.new"
printf '%s!%s=%s\n' $user "$token" "$secret" >"$file.new"
mv "$file.new" "$file"
