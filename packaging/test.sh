#!/usr/bin/env bash
# Tries a Debian package as an operator would, in a clean Debian of this machine's release that is
# booted with systemd:
#
#     packaging/test.sh build/kvorum_*.deb [BASE]
#
# BASE is a root that debootstrap made so, to be copied; without it one is made. Needs root rights,
# debootstrap and systemd-container, and some 600 MB below TMPDIR (/var/tmp).
set -euo pipefail

package=$(realpath "$1")
root=$(mktemp -d "${TMPDIR:-/var/tmp}/kvorum-root-XXXXXX")
trap 'rm -rf --one-file-system "$root" "$root.log"' EXIT
chmod 755 "$root" # it becomes /, which every user goes through

step() { # quiet unless it fails
  echo "==> $1"
  "${@:2}" >"$root.log" 2>&1 || { tail -30 "$root.log" >&2 && exit 1; }
}

if [ $# -gt 1 ]; then
  step "a copy of $2" cp -a "$2/." "$root"
else
  release=$(. /etc/os-release && echo "$VERSION_CODENAME")
  step "a clean $release in $root" debootstrap --variant=minbase \
    --include=systemd-sysv,redis-tools,iproute2 "$release" "$root"
fi
cp "$package" "$root/kvorum.deb"
step "installing $package" chroot "$root" apt-get install -y --no-install-recommends /kvorum.deb

# Runs once the system is up, and ends it.
cat >"$root/trial" <<'EOF'
#!/bin/bash
trap 'systemctl poweroff' EXIT
exec >/findings 2>&1
set -eux
ip link set lo up

ask() { redis-cli -p "$@" 2>&1; }
until_says() { # what, port, command
  for _ in {1..300}; do
    [ "$(ask "${@:2}")" != "$1" ] || return 0
    sleep 0.2
  done
  ask "${@:2}"
  return 1
}

: one node, as the package comes
systemctl enable --now kvorum
until_says OK 7001 set greeting hello

: other users cannot read the data
test "$(stat -c %a /var/lib/kvorum)" = 750
test -z "$(find /etc/kvorum/cluster.toml /etc/default/kvorum /var/lib/kvorum -perm /o=rwx)"

: a demonstration needs nothing but the package
kvorum demo sequential

: the documentation is there
cd /usr/share/doc/kvorum
ls README.md docs/operating/installation.md scenarios/linearizable.json copyright changelog.gz \
  /usr/share/man/man1/kvorum.1.gz /usr/share/kvorum/prometheus-alerts.yml \
  /usr/share/kvorum/grafana-dashboard.json /usr/share/bash-completion/completions/kvorum \
  /usr/share/zsh/vendor-completions/_kvorum
test -x examples/shop/shop.py
cd /

: neither a reload nor an upgrade under policy-rc.d restarts the node, but a plain upgrade does
pid() { systemctl show --value -p MainPID kvorum; }
before=$(pid)
systemctl reload kvorum
printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod +x /usr/sbin/policy-rc.d
dpkg --install /kvorum.deb
rm /usr/sbin/policy-rc.d
test "$(pid)" = "$before"
dpkg --install /kvorum.deb
test "$(pid)" != "$before"

: the node can create a Unix socket below /run
echo 'KVORUM_OPTIONS="--unix-socket /run/kvorum/kvorum.sock"' >>/etc/default/kvorum
systemctl restart kvorum
until_says hello 7001 get greeting
test -S /run/kvorum/kvorum.sock

: the node waits for an address that comes late
echo 'KVORUM_OPTIONS="--bind-http 10.9.9.9"' >>/etc/default/kvorum
echo KVORUM_PROTECTED_MODE=false >>/etc/default/kvorum
systemctl restart kvorum
until [ "$(systemctl show --value -p NRestarts kvorum)" -gt 6 ]; do
  if systemctl is-failed kvorum; then exit 1; fi
  sleep 1
done
ip address add 10.9.9.9/32 dev lo
until_says hello 7001 get greeting

: the backup timer is off, and its service makes a backup
test "$(systemctl is-enabled kvorum-backup.timer)" = disabled
systemctl start kvorum-backup.service
kvorum backup --verify /var/lib/kvorum-backup/kvorum-*.backup

: the history service is off, and records a history that can be replayed
test "$(systemctl is-enabled kvorum-history.service)" = disabled
systemctl enable --now kvorum-history.service
for _ in $(seq 60); do
  if kvorum backup --from /var/lib/kvorum-history --at latest --out /tmp/past.backup; then break; fi
  sleep 1
done
kvorum backup --verify /tmp/past.backup

: a node with damaged data fails instead of restarting forever
systemctl stop kvorum
cp -p /var/lib/kvorum/CURRENT /tmp/CURRENT
printf damaged >/var/lib/kvorum/CURRENT
systemctl start kvorum
for _ in $(seq 60); do
  if systemctl is-failed kvorum; then break; fi
  sleep 1
done
test "$(systemctl show --value -p ExecMainStatus kvorum)" = 65
systemctl is-failed kvorum
cp -p /tmp/CURRENT /var/lib/kvorum/CURRENT
systemctl start kvorum
until_says hello 7001 get greeting

: removed, it leaves its data, and has them when it is installed again
dpkg --remove kvorum
test ! -e /usr/bin/kvorum
test -e /var/lib/kvorum/CURRENT
dpkg --install /kvorum.deb
systemctl enable --now kvorum
until_says hello 7001 get greeting

: purged, and all three nodes of a new cluster on this machine
dpkg --purge kvorum
test -e /var/lib/kvorum/CURRENT
rm -r /var/lib/kvorum
dpkg --install /kvorum.deb
for id in 2 3; do
  printf '\n[[node]]\nid = %s\nresp_port = 700%s\npeer_port = 800%s\n' $id $id $id
done >>/etc/kvorum/cluster.toml
systemctl enable --now kvorum
for id in 2 3; do
  systemd-run -p User=kvorum -p StateDirectory=kvorum$id kvorum server --node $id --init \
    --config /etc/kvorum/cluster.toml --data /var/lib/kvorum$id
done
until_says OK 7002 set greeting hello
until_says hello 7003 get greeting
: all is well
EOF
chmod +x "$root/trial"
cat >"$root/etc/systemd/system/trial.service" <<'EOF'
[Service]
Type=oneshot
ExecStart=/trial
TimeoutStartSec=300
EOF
ln -s ../trial.service "$root/etc/systemd/system/multi-user.target.wants/trial.service"

step "booting it" systemd-nspawn -D "$root" --register=no --keep-unit --private-network -b
if ! grep -qx "+ : all is well" "$root/findings"; then
  cat "$root/findings" >&2
  chroot "$root" journalctl -u kvorum -o cat -n 30 >&2
  exit 1
fi
echo "==> installed, served, removed with its data kept, and three nodes served"
