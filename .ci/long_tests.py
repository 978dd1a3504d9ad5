"""Prints the names of the tests that `cargo test` leaves out because they are long.

Usage: long_tests.py computing|isolated|cluster|waiting|busy. Tests of the first kind can run at any
priority. `cluster` and `waiting` leave most of the processor idle. `busy` is the rest.

They carry `#[ignore = "long: …"]`. Tests that are ignored for another reason are not listed: some are processes that
other tests start, and some need a special build or a quarter of an hour.
"""

import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
LONG = re.compile(r'#\[ignore = "long: [^"]*"\]\s*(?:#\[[^\n]*\]\s*)*(?:async )?fn (\w+)')
KINDS = {
    "computing": ["crates/sim", "tests/model", "tests/simulation"],
    "isolated": ["tests/chaos", "crates/preau/tests/book"],
    "cluster": ["tests/cluster"],
    "waiting": [
        f"tests/gate/{name}.rs"
        for name in "accidents crashes cut_off room several_gates slow_portal upgrade".split()
    ],
}


def kind(file):
    has = (name for name, dirs in KINDS.items() if any(file.is_relative_to(ROOT / d) for d in dirs))
    return next(has, "busy")


def main():
    files = [*ROOT.glob("crates/**/*.rs"), *ROOT.glob("tests/**/*.rs")]
    files = [file for file in files if kind(file) == sys.argv[1]]
    sources = [file.read_text("utf-8") for file in files]
    found = sorted(name for source in sources for name in LONG.findall(source))
    marked = sum(source.count('#[ignore = "long: ') for source in sources)
    if not found or len(found) != marked:
        sys.exit(f"{marked} tests are marked as long, and {len(found)} were found")
    print(" ".join(found))


if __name__ == "__main__":
    main()
