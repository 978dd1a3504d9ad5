"""Example portals on Flask and Starlette. Their logins trust any name."""

import os

from flask import Flask, request, session
from preau_lease import ASGIGuard, WSGIGuard
from starlette.applications import Starlette
from starlette.middleware.sessions import SessionMiddleware
from starlette.responses import Response

EXEMPT = ["/health", "/login", "/logout"]
WORK = {"/quiz": True, "/marks": False}
POLICY = os.environ["PREAU_WHEN_UNAVAILABLE"]
COOKIE = f"python{os.environ['PORT']}"


def class_of(user):
    return "teachers" if user.startswith("prof-") else None


def wsgi():
    app = Flask(__name__)
    app.secret_key, app.config["SESSION_COOKIE_NAME"] = "secret", COOKIE

    def user(environ):
        if environ["PATH_INFO"] not in EXEMPT:
            return app.session_interface.open_session(app, app.request_class(environ)).get("user")

    @app.route("/<path:path>", methods=["GET", "POST"])
    def page(path):
        if path == "login":
            session["user"] = request.args["user"]
        elif path == "logout":
            request.environ["preau.logout"](session.pop("user", None))
        return request.get_data() if path == "save" else f"page of {session.get('user', 'nobody')}"

    app.wsgi_app = WSGIGuard(
        app.wsgi_app,
        user=user,
        user_class=lambda environ: class_of(user(environ)),
        at_work=lambda environ: WORK.get(environ["PATH_INFO"]),
        starts_work=lambda environ: environ["QUERY_STRING"] == "start",
        when_unavailable=POLICY,
    )
    return app


def asgi():
    async def user(scope):
        return None if scope["path"] in EXEMPT else scope["session"].get("user")

    async def page(request):
        path, session = request.url.path, request.session
        if path == "/login":
            session["user"] = request.query_params["user"]
        elif path == "/logout":
            await request.scope["preau.logout"](session.pop("user", None))
        name = session.get("user", "nobody")
        return Response(await request.body() if path == "/save" else f"page of {name}")

    app = Starlette()
    app.add_route("/{path:path}", page, methods=["GET", "POST"])
    app.add_middleware(
        ASGIGuard,
        user=user,
        user_class=lambda scope: class_of(scope["session"]["user"]),
        at_work=lambda scope: WORK.get(scope["path"]),
        starts_work=lambda scope: scope["query_string"] == b"start",
        when_unavailable=POLICY,
    )
    app.add_middleware(SessionMiddleware, secret_key="secret", session_cookie=COOKIE)
    return app
