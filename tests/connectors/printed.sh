#!/usr/bin/env bash
# Usage: printed.sh INSTALLED DIR
# Copies the portals of install.sh to DIR, with the guide's snippets in place of their own guards.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "${2:?usage: printed.sh INSTALLED DIR}"
cp -R "$1"/{java,php,node,wiki} "$2"
cd "$2"

# Prints the first block of a language among the connectors.
snippet() {
    sed -n '/^## A connector/,$p' "$here/../../docs/src/how-to/connect.md" |
        awk -v start='```'"$1" '$0 == start && !seen++ { on = 1; next } /^```/ { on = 0 } on'
}

snippet java >Guard.java
grep -v '^ *connect(event' "$here/java/Portal.java" >Portal.java
javac -J-XX:TieredStopAtLevel=1 -encoding UTF-8 -d java/WEB-INF/classes \
    -cp "java/WEB-INF/lib/*:/usr/share/tomcat10/lib/servlet-api.jar" Guard.java Portal.java

snippet php >php/index.php
cat >>php/index.php <<'END'
$_SESSION['user'] = $_GET['user'] ?? $user;
echo "page of $user";
END

snippet js >node/portal.mjs
cat >>node/portal.mjs <<'END'
app.get("/login", (req, res) => res.send((req.session.user = req.query.user)));
app.use((req, res) => res.send(`page of ${req.session.user}`));
app.listen(process.argv[2], "127.0.0.1");
END
