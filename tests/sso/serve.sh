#!/usr/bin/env bash
# Runs one server of the ENT that tests/gate/sso.rs tests, on loopback. None calls another machine.
#
#   serve.sh idp|portal|moodle|cas|mail|marks PORT
#
# The server keeps its files in $SSO_DIR, which has the certificate. Browsers reach the identity
# provider at $OUTSIDE_PORT, and the other servers at $ENT_PORT.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
export SSO_SERVER=$1 SIMPLESAMLPHP_CONFIG_DIR=$here/saml
mkdir -p "$SSO_DIR/$1/www"
cd "$SSO_DIR/$1"

case $1 in
cas) exec plackup --env deployment --host 127.0.0.1 --port "$2" "$here/cas.psgi" ;;
mail | marks)
    cp "$here/application.html" www/index.html
    no_proxy='*' exec /usr/sbin/apache2 -D FOREGROUND -d "$PWD" -f "$here/apache.conf" \
        -C "Listen 127.0.0.1:$2"
    ;;
idp) router=() ;;
*) router=("$here/$1.php") ;;
esac
ln -s /usr/share/simplesamlphp/www www/simplesaml
exec php -d "session.save_path=$PWD" -d display_errors=0 -t www -S "127.0.0.1:$2" "${router[@]}"
