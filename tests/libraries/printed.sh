#!/usr/bin/env bash
# Usage: printed.sh INSTALLED DIR GUIDE
# Copies the portals of install.sh to DIR, with a guide's snippets in place of their own guards.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
guide=${3:?usage: printed.sh INSTALLED DIR GUIDE}
mkdir -p "$2/python"
cp -R "$1"/{java,php,node,wiki} "$2"
ln -s "$1/venv" "$2"
cd "$2"

# Prints the first block of code that has these words.
snippet() {
    awk -v RS='```' -v words="$1" 'NR % 2 == 0 && index($0, words) { print; exit }' "$guide" |
        tail -n +2
}

snippet 'class Guard' >Guard.java
grep -v '^ *connect(event' "$here/java/Portal.java" >Portal.java
javac -J-XX:TieredStopAtLevel=1 -encoding UTF-8 -d java/WEB-INF/classes \
    -cp "java/WEB-INF/lib/*:/usr/share/tomcat10/lib/servlet-api.jar" Guard.java Portal.java

snippet session_start >php/index.php
cat >>php/index.php <<'END'
$_SESSION['user'] = $_GET['user'] ?? $user;
echo "page of $user";
END

snippet express-session >node/portal.mjs
cat >>node/portal.mjs <<'END'
app.get("/login", (req, res) => res.send((req.session.user = req.query.user)));
app.use((req, res) => res.send(`page of ${req.session.user}`));
app.listen(process.argv[2], "127.0.0.1");
END

snippet WSGIGuard >python/on_flask.py
cat >>python/on_flask.py <<'END'
@app.route("/<path>")
def page(path):
    session["user"] = request.args.get("user", session.get("user"))
    return f"page of {session['user']}"
END
snippet ASGIGuard >python/on_starlette.py
cat >>python/on_starlette.py <<'END'
async def page(request):
    request.session["user"] = request.query_params.get("user", request.session.get("user"))
    return PlainTextResponse(f"page of {request.session['user']}")
app.add_route("/{path}", page)
END
cat >python/portal.py <<'END'
def wsgi():
    return __import__("on_flask").app
def asgi():
    return __import__("on_starlette").app
END
