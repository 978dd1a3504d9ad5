#!/usr/bin/env bash
# Installs the Debian package on a new machine, uses it, upgrades it, removes it and purges it.
# The machine is a clean Debian with its own systemd, in a container without a network.
#
#   deploy/debian/build.sh
#   sudo deploy/debian/test.sh target/debian/preau_*.deb
#
# Needs mmdebstrap and systemd-container.
set -euo pipefail

package=$(realpath "$1")
work=$(mktemp -d)
machine=$work/machine
container=

finish() {
    local code=$?
    if [ -n "$container" ]; then
        if [ "$code" -ne 0 ]; then
            on_machine journalctl --no-pager --lines=50 >&2 || true
        fi
        kill "$container" || true
        wait "$container" || true
    fi
    rm -rf "$work"
    exit "$code"
}
trap finish EXIT

# The machine's first process.
leader() {
    pgrep --parent "$container"
}

# Runs a command on the machine.
on_machine() {
    nsenter --target "$(leader)" --all "$@"
}

step() {
    echo "-- $*"
}

# Checks that two texts are equal.
expect() {
    local what=$1 expected=$2 found=$3
    if [ "$found" != "$expected" ]; then
        echo "$what: expected \"$expected\", found \"$found\"" >&2
        exit 1
    fi
}

state() {
    on_machine systemctl is-active "$1" || true
}

install_package() {
    cp "$1" "$machine/root/preau.deb"
    on_machine env DEBIAN_FRONTEND=noninteractive apt-get install --quiet --quiet --yes -o Dpkg::Use-Pty=0 -o Dpkg::Progress-Fancy=0 /root/preau.deb
}

step "a clean Debian"
if ! mmdebstrap --quiet --variant=minbase --include=systemd-sysv,dbus bookworm "$machine"; then
    echo "can't make a clean Debian here: this test needs root and mmdebstrap" >&2
    exit 1
fi
systemd-nspawn --quiet --directory="$machine" --boot --private-network --register=no --keep-unit \
    </dev/null >"$work/console" 2>&1 &
container=$!
for _ in {1..300}; do
    if leader >/dev/null && on_machine systemctl is-system-running --wait >/dev/null 2>&1; then
        break
    fi
    sleep 0.1
done
if [ "$(on_machine systemctl is-system-running)" != running ]; then
    echo "Debian doesn't boot in a container here: $(tail "$work/console")" >&2
    exit 1
fi

step "install: nothing starts"
install_package "$package"
on_machine preau --version
for unit in preau-node preau-gate preau-run; do
    expect "$unit after the installation" inactive "$(state $unit)"
    expect "$unit at boot" disabled "$(on_machine systemctl is-enabled $unit || true)"
    on_machine systemd-analyze verify "$unit.service"
    # From 0.0, with no access to anything, to 10.0.
    on_machine systemd-analyze security --no-pager --threshold=20 "$unit.service" | tail -n 1
done

step "an admin's own unit with a name like the package's stays as it is"
printf '[Service]\nType=oneshot\nExecStart=/bin/true\n' >"$machine/etc/systemd/system/preau-backup.service"
expect "its drop-ins" "" "$(on_machine systemctl show --property=DropInPaths --value preau-backup)"
on_machine systemctl start preau-backup

step "man pages, completion, licences, and the files that the guides copy"
on_machine zgrep --quiet until /usr/share/man/man1/preau-pool-pause.1.gz
expect "the completion" pause "$(on_machine bash -c '. /usr/share/bash-completion/completions/preau
    COMP_WORDS=(preau pool pau) COMP_CWORD=2; _preau preau pau pool; echo "${COMPREPLY[*]}"')"
on_machine ls /usr/share/{zsh/vendor-completions/_preau,fish/vendor_completions.d/preau.fish} \
    /usr/share/doc/preau/LICENSE-{MIT,APACHE}
copied=$(grep -ohE 'deploy/[a-z][a-zA-Z./*-]*' \
    "$(dirname "$0")"/../../docs/src/how-to/{proxies,monitoring,sso}.md | sort -u | xargs)
on_machine sh -c "cd /usr/share/preau && ls -dL $copied" >/dev/null

step "on a machine in UTC, a time without a zone is in Paris"
# Prints the hour in UTC that 9:00 means in winter. Arguments are variables.
nine_o_clock() {
    printf '[[pool]]\nname = "ent"\ncapacity = 1\n' |
        on_machine env -u TZ "$@" preau plan -f - --at "2027-01-12 9:00" --output json |
        python3 -c 'import json, sys; print(json.load(sys.stdin)["at_unix_s"] % 86400 // 3600)'
}
expect "9:00" 8 "$(nine_o_clock)"
expect "9:00 with TZ" 9 "$(nine_o_clock TZ=UTC)"
on_machine ln -sf /usr/share/zoneinfo/Indian/Reunion /etc/localtime
expect "9:00 on a machine in La Réunion" 5 "$(nine_o_clock)"
on_machine ln -sf /usr/share/zoneinfo/Etc/UTC /etc/localtime

step "a school follows its guide, and keeps its user through kill -9"
# Otherwise doctor would find a disk that is still busy with the installation.
sync --file-system "$machine"
nsenter --target "$(leader)" --net python3 "$(dirname "$0")/one_school.py" \
    nsenter --target "$(leader)" --all
on_machine systemctl disable --quiet --now preau-run

step "a node without its settings says what is missing, and stays stopped"
if on_machine systemctl start preau-node; then
    echo "a node without an id has started" >&2
    exit 1
fi
expect "preau-node" failed "$(state preau-node)"
on_machine journalctl --unit=preau-node --no-pager | grep --quiet "node_id: nothing given"

step "a node and a gate start, as their own user"
on_machine sed --in-place "s/^# node_id/node_id/" /etc/preau/node.toml
on_machine preau config check --config /etc/preau/node.toml
on_machine systemctl enable --quiet --now preau-node
export PREAU_NODES=127.0.0.1:4501
on_machine preau init
# The school's cluster had a pool of the same name, and this one doesn't replace it.
on_machine sh -c 'rm -rf ~/.local/state/preau-operator'
on_machine preau pool set ent --capacity 100
on_machine preau region set ent normandie --nominal 100
on_machine sh -c 'cat >>/etc/preau/gate.toml' <<'SETTINGS'
pool = "ent"
region = "normandie"
nodes = ["127.0.0.1:4501"]
listen = "0.0.0.0:80"
keys = "/etc/preau/keys"
SETTINGS
on_machine sh -c 'preau key new >/etc/preau/keys && chmod 600 /etc/preau/keys'
checked=$(on_machine preau gate --config /etc/preau/gate.toml --check 2>&1 || true)
expect "the check of root's own key" "error: preau-gate runs as the user preau" "${checked%%,*}"
on_machine chmod 640 /etc/preau/keys
on_machine preau gate --config /etc/preau/gate.toml --check
# From here on, the gate has only the settings that it can't do without.
sed --in-place '/^keys = /d' "$machine/etc/preau/gate.toml"
on_machine systemctl start preau-gate
pid() {
    on_machine systemctl show --property=MainPID --value "$1"
}
# A container can't have more open files than the machine around it.
files=$(ulimit -Hn)
[ "$files" != unlimited ] && [ "$files" -lt 262144 ] || files=262144
for unit in preau-node preau-gate; do
    expect "$unit" active "$(state $unit)"
    expect "the user of $unit" preau "$(on_machine stat --format=%U "/proc/$(pid $unit)")"
    expect "the open files of $unit" "$files" "$(on_machine awk '/Max open files/ { print $4 }' "/proc/$(pid $unit)/limits")"
done
# The machine has no HTTP client, so this one asks from outside, in the machine's network.
nsenter --target "$(leader)" --net python3 -c \
    'import urllib.request; urllib.request.urlopen("http://127.0.0.1/preau/v1/status", timeout=5)'

step "another account can't lift the limits, or read the data"
if on_machine runuser -u nobody -- preau pool open ent --everyone 2>"$work/refusal"; then
    echo "the account nobody has opened the pool" >&2
    exit 1
fi
grep "may only look" "$work/refusal"
expect "the modes" "700 700 600" \
    "$(on_machine stat --format=%a /var/lib/preau /var/lib/preau-gate{,/keys} | xargs)"

step "a reload keeps the processes"
for unit in preau-node preau-gate; do
    before=$(pid $unit)
    on_machine systemctl reload $unit
    sleep 1
    expect "the process of $unit" "$before" "$(pid $unit)"
done

step "an upgrade restarts nothing while the new program refuses a setting"
before=$(pid preau-node)
gate=$(pid preau-gate)
echo 'wrong = 1' >>"$machine/etc/preau/gate.toml"
dpkg-deb --raw-extract "$package" "$work/next"
sed --in-place "s/^Version: .*/Version: 999.0/" "$work/next/DEBIAN/control"
dpkg-deb -Znone --build "$work/next" "$work/next.deb" >/dev/null
if install_package "$work/next.deb" 2>"$work/refusal"; then
    echo "the upgrade has accepted a wrong setting" >&2
    exit 1
fi
grep wrong "$work/refusal"
expect "the processes" "$before $gate" "$(pid preau-node) $(pid preau-gate)"

step "nor does it restart a gate whose key is in memory alone"
sed --in-place '$d' "$machine/etc/preau/gate.toml"
if on_machine dpkg --compare-versions "$(dpkg-deb --field "$package" Version)" lt 0.7; then
    rm "$machine/var/lib/preau-gate/keys"
    if on_machine dpkg --configure preau 2>"$work/refusal"; then
        echo "the upgrade has sent the gate's users back to the queue" >&2
        exit 1
    fi
    grep "It has no keys" "$work/refusal"
    expect "the processes" "$before $gate" "$(pid preau-node) $(pid preau-gate)"
fi

step "an upgrade restarts what runs, and keeps data and settings"
on_machine systemctl stop preau-gate
on_machine dpkg --configure preau
expect "the version" 999.0 "$(on_machine dpkg-query --show --showformat='${Version}' preau)"
expect "preau-node after the upgrade" active "$(state preau-node)"
expect "preau-gate after the upgrade" inactive "$(state preau-gate)"
if [ "$(pid preau-node)" = "$before" ]; then
    echo "the old version of the node still runs" >&2
    exit 1
fi
on_machine preau pool show ent | grep --quiet normandie

step "removal stops the node and keeps its data; purge deletes them"
on_machine apt-get remove --quiet --quiet --yes preau
expect "preau-node after the removal" inactive "$(state preau-node)"
test -n "$(ls "$machine/var/lib/preau")"
test -s "$machine/etc/preau/node.toml"
on_machine rm /etc/preau/keys /etc/preau/school.toml
on_machine apt-get purge --quiet --quiet --yes preau
test ! -e "$machine/var/lib/preau"
test ! -e "$machine/var/lib/preau-gate"
test ! -e "$machine/var/lib/preau-run"
test ! -e "$machine/etc/preau"
