"""Times both middlewares and the holder, and weighs the library in a worker of Flask."""

import asyncio
import importlib
import itertools
import time
from pathlib import Path

importlib.import_module("flask")
HEADERS = {"host": "ent.example", "accept": "text/html", "user-agent": "Mozilla/5.0 " + "x" * 100}
SESSION = "session=" + "x" * 120
work = itertools.repeat(None)


def resident_mb():
    return int(Path("/proc/self/statm").read_text().split()[1]) * 4096 / 1e6


async def report(name, request):
    global work
    figures = []
    for count, work in ((100_000, itertools.repeat(None)), (5_000, itertools.cycle([True, False]))):
        began = time.perf_counter()
        for _ in range(count):
            await request()
        figures.append((time.perf_counter() - began) / count * 1e6)
    print(f"{name}: {figures[0]:.1f} us cached, {figures[1]:.0f} us with a call")


async def main():
    before = resident_mb()
    library = importlib.import_module("preau_lease")
    options = {"user": lambda _: "marie", "at_work": lambda _: next(work)}
    environ = {f"HTTP_{name.upper().replace('-', '_')}": it for name, it in HEADERS.items()}
    environ |= {"REQUEST_METHOD": "GET", "PATH_INFO": "/", "wsgi.url_scheme": "https"}
    headers = [(name.encode(), it.encode()) for name, it in HEADERS.items()]
    scope = {"type": "http", "path": "/", "query_string": b"", "headers": headers}

    def start(status, added):
        assert status == "200 OK", status
        for _, cookie in added:
            environ["HTTP_COOKIE"] = f"{SESSION}; {cookie.partition(';')[0]}"

    async def send(message):
        assert message["status"] == 200, message
        for _, cookie in message.get("headers", ()):
            scope["headers"] = [*headers, (b"cookie", cookie.partition(b";")[0])]

    async def app(scope, receive, send):
        await send({"type": "http.response.start", "status": 200})

    async def call_wsgi():
        wsgi(environ, start)

    wsgi = library.WSGIGuard(lambda _, start: start("200 OK", []), **options)
    asgi = library.ASGIGuard(app, **options)
    await report("WSGI", call_wsgi)
    print(f"a worker of Flask grows by {resident_mb() - before:.1f} MB")
    await report("ASGI", lambda: asgi(scope, None, send))

    with library.Holder() as holder:
        began = time.perf_counter()
        assert all(holder.enter("marie") for _ in range(100_000))
        print(f"Python's holder: {(time.perf_counter() - began) * 10:.1f} us cached")


asyncio.run(main())
