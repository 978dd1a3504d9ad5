#!/usr/bin/env bash
# Usage: run.sh PREAU
# Prints what a seated user's request costs each library: with a fresh verdict, and with a call to
# the local gate. A request that begins or ends work always makes that call.
set -euo pipefail

PREAU_PROGRAM=$(realpath "${1:?usage: run.sh PREAU}")
cd "$(dirname "$0")"
work=$(mktemp -d)
# The gate would call the next cluster at the same ports.
trap 'sed -n "s/.*pid=//p" "$work"/*/gate.log | xargs -r kill -9; kill "$cluster"; wait
    rm -rf "$work"' EXIT
"$PREAU_PROGRAM" dev --no-load >"$work/dev.log" 2>&1 &
cluster=$!
export PREAU_PROGRAM XDG_STATE_HOME=$work TMPDIR=$work PYTHONDONTWRITEBYTECODE=1
export PREAU_NODES=127.0.0.1:4501 PREAU_POOL=cost PREAU_REGION=corse
"$PREAU_PROGRAM" pool set cost --capacity 100 --timeout-ms 30000 >/dev/null
"$PREAU_PROGRAM" region set cost corse >/dev/null

../install.sh "$work"
"$work/venv/bin/python" cost.py
php cost.php "$work/php"
cp cost.mjs "$work/node"
node "$work/node/cost.mjs"
java -cp "$work/java/WEB-INF/lib/*:/usr/share/tomcat10/lib/servlet-api.jar" Cost.java
