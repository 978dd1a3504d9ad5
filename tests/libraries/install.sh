#!/usr/bin/env bash
# Usage: install.sh DIR
# Builds the libraries' packages, and installs the example portals from them under DIR.
# Exits with 77 if a program or a Debian package is missing.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "${1:?usage: install.sh DIR}"
dir=$(cd "$1" && pwd)

missing=()
for one in javac=default-jdk-headless mvn=maven php=php-cli composer=composer node=nodejs npm=npm
do
    command -v "${one%=*}" >/dev/null || missing+=("${one#*=}")
done
# Debian's compiler plugin imports the POM of JUnit without depending on its package.
plugins=maven-repo/org/apache/maven/plugins
for one in tomcat10/bin/bootstrap.jar=tomcat10 java/gson.jar=libgoogle-gson-java \
    dokuwiki/doku.php=dokuwiki "$plugins/maven-compiler-plugin=libmaven-compiler-plugin-java" \
    "$plugins/maven-jar-plugin=libmaven-jar-plugin-java" \
    "$plugins/maven-resources-plugin=libmaven-resources-plugin-java" \
    maven-repo/org/junit/junit-bom=junit5; do
    [ -e "/usr/share/${one%=*}" ] || missing+=("${one#*=}")
done
for one in curl zip; do
    php --ri "$one" >/dev/null 2>&1 || missing+=("php-$one")
done
if [ ${#missing[@]} -gt 0 ]; then
    echo "not installed: ${missing[*]}" >&2
    exit 77
fi

install_java() {
    local inf=$dir/java/WEB-INF
    cp -RL /usr/share/maven-repo "$dir/build/maven-repo"
    MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC" mvn --offline --batch-mode --quiet \
        -Dmaven.repo.local="$dir/build/maven-repo" \
        --file "$dir/build/java/pom.xml" package
    cp "$dir"/build/java/target/preau-lease-*.jar "$dir/packages/java"
    mkdir -p "$inf/lib"
    cp "$dir"/packages/java/*.jar /usr/share/java/gson.jar "$inf/lib"
    cp "$here/java/web.xml" "$inf"
    javac -J-XX:TieredStopAtLevel=1 -encoding UTF-8 -d "$inf/classes" \
        -cp "$inf/lib/*:/usr/share/tomcat10/lib/servlet-api.jar" "$here/java/Portal.java"
}

install_php() {
    export COMPOSER_HOME=$dir/build/composer COMPOSER_ALLOW_SUPERUSER=1 COMPOSER_DISABLE_NETWORK=1
    composer --quiet --no-interaction --working-dir="$dir/build/php" \
        archive --format=zip --dir="$dir/packages/php"
    cp -R "$here/php" "$here/wiki" "$dir"
    composer --quiet --no-interaction --working-dir="$dir/php" update --no-audit
    cp -R "$dir/php/vendor" "$dir/wiki"
}

install_node() {
    local options=(--loglevel=error --no-audit --no-fund --no-update-notifier --prefer-offline)
    (cd "$dir/build/node" && npm install "${options[@]}" &&
        npm pack "${options[@]}" --pack-destination "$dir/packages/node")
    cp -R "$here/node" "$dir"
    (cd "$dir/node" && npm install "${options[@]}" "$dir"/packages/node/*.tgz)
}

install_python() {
    python3 -m venv "$dir/venv"
    "$dir/venv/bin/pip" install --quiet --disable-pip-version-check "$dir/build/python" \
        Flask==3.1.3 gevent==26.9.0 'gunicorn[gevent]==27.0.1' starlette==1.11.2 uvicorn==0.59.1
    cp -R "$here/python" "$dir"
}

rm -rf "${dir:?}"/{build,packages,java,php,node,wiki,python,venv}
mkdir -p "$dir"/packages/{java,php,node}
cp -R "$here/../../deploy/libraries" "$dir/build"
# A build in the checkout must not leak into the packages.
rm -rf "$dir"/build/{java/target,php/vendor,node/node_modules,node/*.d.ts}
install_java
install_php
install_node
install_python
rm -rf "$dir/build"
