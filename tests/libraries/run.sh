#!/usr/bin/env bash
# Usage: run.sh DIR java|php|node|wsgi|asgi|wiki PORT
# Becomes one of the portals that install.sh has put under DIR, on 127.0.0.1:PORT.
# The portals read the libraries' variables, and PREAU_WHEN_UNAVAILABLE. Tomcat reads CONTEXT.
set -euo pipefail

usage="usage: run.sh DIR java|php|node|wsgi|asgi|wiki PORT"
here=$(cd "$(dirname "$0")" && pwd)
dir=$(cd "${1:?$usage}" && pwd)
portal=${2:?$usage}
port=${3:?$usage}
if ! [[ $portal =~ ^(java|php|node|wsgi|asgi|wiki)$ && $port =~ ^[0-9]+$ ]]; then
    echo "$usage" >&2
    exit 2
fi
base=$dir/$portal-$port
mkdir -p "$base/tmp"

run_java() {
    local home=/usr/share/tomcat10
    mkdir -p "$base/conf"
    cp "$here/java/server.xml" "$base/conf"
    # Without Jasper and WebSocket, Tomcat has no initializers to run.
    local libraries=("$home"/lib/{annotations-api,catalina,jaspic-api,servlet-api}.jar
        "$home"/lib/tomcat-{api,coyote,jni,util,util-scan}.jar)
    (IFS=, && echo "common.loader=${libraries[*]}") >"$base/conf/catalina.properties"
    # On two cores, the JVM would not use its common pool.
    exec java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -Xmx256m \
        --add-opens=java.base/{java.lang,java.io,java.util,java.util.concurrent}=ALL-UNNAMED \
        --add-opens=java.rmi/sun.rmi.transport=ALL-UNNAMED \
        -Dcatalina.home="$home" -Dcatalina.base="$base" -Djava.io.tmpdir="$base/tmp" \
        -Dorg.apache.catalina.startup.EXIT_ON_INIT_FAILURE=true \
        -Dorg.apache.tomcat.util.modeler.disable=true \
        -Djava.util.concurrent.ForkJoinPool.common.parallelism=2 \
        -Dportal.port="$port" -Dportal.context="${CONTEXT:-}" -Dportal.webapp="$dir/java" \
        -cp "$home/bin/bootstrap.jar:$home/bin/tomcat-juli.jar" \
        org.apache.catalina.startup.Bootstrap start
}

serve_php() {
    # PHP has no start at which bad options could fail, so this builds a connector once.
    php -d display_errors=stderr -d log_errors=0 "$dir/wiki/connector.php"
    # A restarted portal has forgotten its gate and its pause, like the others.
    rm -rf "$base"/tmp/preau-*
    # Workers would outlive this process.
    unset PHP_CLI_SERVER_WORKERS
    exec php -d sys_temp_dir="$base/tmp" -d session.save_path="$base/tmp" \
        -S "127.0.0.1:$port" "$@"
}

run_php() {
    # Otherwise PHP consumes a multipart body, and /save has nothing to echo.
    serve_php -d enable_post_data_reading=0 -d session.name="php$port" \
        -d max_input_vars=10000 -t "$dir/php" "$dir/php/index.php"
}

run_node() {
    exec node --max-http-header-size=1048576 "$dir/node/portal.mjs" "$port"
}

run_python() {
    cd "$dir/python"
    export HOME=$base PORT=$port SECRET_KEY=secret PYTHONDONTWRITEBYTECODE=1
    exec "$dir/venv/bin/python" -m "$@"
}

run_wiki() {
    local wiki=/usr/share/dokuwiki hash user
    mkdir -p "$base"/{attic,cache,index,locks,log,media,media_attic,media_meta,meta,pages,plugins}
    ln -sfn -t "$base/plugins" "$wiki"/lib/plugins/*/
    ln -sfn "$dir/wiki" "$base/plugins/preau"
    cat >"$base/start.php" <<END
<?php
define('DOKU_CONF', __DIR__ . '/');
define('DOKU_PLUGIN', __DIR__ . '/plugins/');
define('DOKU_SESSION_NAME', 'wiki$port');
END
    cat >"$base/local.php" <<'END'
<?php $conf['savedir'] = __DIR__; $conf['useacl'] = 1; $conf['lang'] = 'fr';
END
    # The wiki must not call other hosts.
    cat >"$base/local.protected.php" <<'END'
<?php $conf['updatecheck'] = $conf['dnslookups'] = 0;
END
    printf '* @ALL 1\n* @user 8\n' >"$base/acl.auth.php"
    hash=$(php -r "echo password_hash('secret', null);")
    for user in eleve prof; do
        echo "$user:$hash:${user^}:$user@ent.example:user"
    done >"$base/users.auth.php"
    serve_php -d auto_prepend_file="$base/start.php" -d upload_max_filesize=8M -t "$wiki"
}

case $portal in
java) run_java ;;
php) run_php ;;
node) run_node ;;
wsgi)
    run_python gunicorn --bind "127.0.0.1:$port" --workers "${WORKERS:-2}" \
        --worker-class "${WORKER_CLASS:-sync}" 'portal:wsgi()'
    ;;
asgi)
    run_python uvicorn --port "$port" --h11-max-incomplete-event-size 1048576 --factory portal:asgi
    ;;
wiki) run_wiki ;;
esac
