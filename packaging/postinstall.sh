#!/bin/sh
# Runs after the deb or the rpm is installed or upgraded. It moves no data, and neither starts nor stops a broker: the
# brokers of a cluster are restarted one at a time.
set -eu
root=${DPKG_ROOT:-}

# A broker that runs under DynamicUser has a passing user of this name, which must not be taken for the real one.
export SYSTEMD_NSS_DYNAMIC_BYPASS=1
if command -v systemd-sysusers >/dev/null; then
  systemd-sysusers ${root:+"--root=$root"} "$root/usr/lib/sysusers.d/ister.conf"
elif ! grep -qs '^ister:' "$root/etc/passwd"; then
  useradd ${root:+--prefix "$root"} --system --user-group --no-create-home --home-dir /var/lib/ister \
    --shell /usr/sbin/nologin --comment 'Ister message broker' ister
fi

# A service that ran under DynamicUser has its data in /var/lib/private/ister, behind a link. Without DynamicUser,
# systemd would remove the link and then rename the directory. Where a disk is mounted there the second step fails, and
# the next start finds an empty data directory. So such an installation keeps its layout.
dropin=$root/etc/systemd/system/ister.service.d/private-state.conf
if [ -L "$root/var/lib/ister" ] && [ -d "$root/var/lib/private/ister" ] && [ ! -e "$dropin" ]; then
  mkdir -p "${dropin%/*}"
  cat >"$dropin" <<'END'
# The data of this broker is in /var/lib/private/ister, and /var/lib/ister is a link to it.
# Remove this file only after that link has been replaced by the data itself.
[Unit]
RequiresMountsFor=/var/lib/private/ister

[Service]
DynamicUser=yes
END
fi

if [ -z "$root" ] && [ -d /run/systemd/system ]; then
  systemctl daemon-reload
fi
