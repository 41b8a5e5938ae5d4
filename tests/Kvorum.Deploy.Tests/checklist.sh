#!/usr/bin/env bash
# Runs inside the container of service.sh. Follows docs/guide/deploy.md and the production checklist with one node,
# without any change to the unit.
set -Eeuo pipefail
trap 'echo "Line $LINENO failed: $BASH_COMMAND"; journalctl --unit kvorum --no-pager --lines 30' ERR

# first_block LANGUAGE
first_block() { awk -v fence='```'"$1" '$0 == fence { inside = 1; next } inside && /^```/ { exit } inside' deploy.md; }

# eventually COMMAND...
eventually() {
  local end=$((SECONDS + 60))
  until "$@" &> /dev/null; do ((SECONDS < end)) || { "$@" && break; } && sleep 0.2; done
}

eventually systemctl is-active basic.target

# As installed, the service is a single node.
systemctl start kvorum
kvorum health --timeout 60s
systemctl stop kvorum
rm -r /var/lib/kvorum

# Certificates and secrets, a volume of its own, and an archive that a group shares.
eval "$(first_block sh)" &> /dev/null
[[ -z $(find ./*.key root-password -perm /077) ]]
install -m 640 -g kvorum {,peer-}n1.{crt,key} {,peer-}ca.crt root-password archive.key /etc/kvorum
groupadd --system kvorum-archive
usermod --append --groups kvorum-archive kvorum
useradd --system --groups kvorum-archive other
mkdir -p /srv/volume /mnt/archive
mount -t tmpfs -o mode=700,uid="$(id -u kvorum)" none /srv/volume
mount -t tmpfs -o mode=2770,gid="$(getent group kvorum-archive | cut -d : -f 3)" none /mnt/archive
first_block json | sed -E 's|,n2=[^"]*||; s|n1.example|localhost|; s|/var/lib/kvorum|/srv/volume|
  s|s3://[^"]*|/mnt/archive|' > /etc/kvorum/kvorum.json
install -m 600 /dev/stdin /etc/kvorum/kvorum.env <<< 'KVORUM_WAL_SEGMENT_BYTES=4MiB'
export KVORUM_ENDPOINTS=https://localhost:2379 KVORUM_CACERT=ca.crt KVORUM_CERT=client.crt KVORUM_KEY=client.key
export KVORUM_USER=root KVORUM_PASSWORD_FILE=root-password
systemctl enable --now kvorum
kvorum put colour yellow --timeout 60s
[[ -f /srv/volume/member.json && ! -e /var/lib/kvorum/member.json ]]
[[ -z $(find /srv/volume -maxdepth 1 -perm /077) ]]
grep -qz KVORUM_WAL_SEGMENT_BYTES "/proc/$(systemctl show kvorum --property MainPID --value)/environ"
curl --fail --silent localhost:2381/{livez,readyz,metrics} | grep -c kvorum_archive_lag_seconds
grep -q KvorumArchiveLagging /usr/share/kvorum/alerts.yml

# The supervisor restarts a node that dies.
systemctl kill --signal KILL kvorum
[[ $(kvorum get colour --timeout 60s) == yellow ]]
eventually kvorum backup list /mnt/archive
systemctl stop kvorum
[[ $(systemctl show kvorum --property Result --value) == success ]]

# Another user of the group can read and write all of the archive, and nobody else can.
install -m 600 -o other archive.key /tmp/archive.key
runuser -u other -- kvorum backup verify /mnt/archive --archive-key-file /tmp/archive.key
[[ -z $(find /mnt/archive ! -group kvorum-archive -o ! -perm -g=rw -o -perm /007) ]]

# The restore drill, by an operator who forgets to change the user.
find /srv/volume -mindepth 1 -delete
kvorum snapshot restore /mnt/archive --config-file /etc/kvorum/kvorum.json
systemctl start kvorum
[[ $(kvorum get colour --timeout 60s) == yellow ]]
eventually kvorum backup verify /mnt/archive --archive-key-file archive.key
kvorum doctor --output json > doctor.json || true
grep -q '"findings"' doctor.json
if grep -E '"(archive|auth|certificate|tls)[a-z-]*",' doctor.json; then false; fi
systemctl stop kvorum
echo "The checklist works."
