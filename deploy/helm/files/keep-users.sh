# Creates the named users, and updates their passwords whenever the mounted Secret changes.
# /tmp/users-are-current exists as long as every password in the Secret has been applied to Kafka.
set -u
declare -A applied

# Wait for the brokers first. With fewer than three, the registry would create its topic with too few replicas.
for broker in ${OTTLA_BROKERS//,/ }; do
  until ottla health "$broker" --command-config /etc/kafka/production/admin.properties; do sleep 3; done
done

while true; do
  is_current=true
  for user; do
    file=/etc/kafka/secrets/$user.password
    password=$([ ! -e "$file" ] || cat "$file") # CN=backup has no password
    [[ -v applied[$user] && ${applied[$user]} == "$password" ]] && continue
    if /etc/kafka/production/create-users "$user"; then applied[$user]=$password; else is_current=false; fi
  done
  if $is_current; then touch /tmp/users-are-current; else rm -f /tmp/users-are-current; fi
  sleep 3
done
