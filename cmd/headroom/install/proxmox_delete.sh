# Deletes this node's API token and its file $1. The user goes with its last token, and a role with its last use.
if is_listed userid $user user list; then
  if is_listed tokenid "$token" user token list $user; then
    pveum user token remove $user "$token" >/dev/null
  fi
  others=$(pveum user token list $user --output-format json)
  case $others in
  *'"tokenid"'*) echo "The user $user has other tokens. If nothing uses them, run \`pveum user delete $user\` on a node, and repeat this command." ;;
  *) pveum user delete $user ;;
  esac
fi
for role in HeadroomRead HeadroomMove HeadroomToken; do
  if is_listed roleid $role role list && ! is_listed roleid $role acl list; then pveum role delete $role; fi
done
rm -f "$1"
