"""Prints nextest's filter for the tests of a tier: `long`, `upgrade`, `release` or `manual`.

A test names its tier in its reason for being ignored, as in `#[ignore = "long: a crowd"]`.
nextest can't read reasons, so the filter lists the names of the functions.
"""

import re
import subprocess
import sys
from pathlib import Path

TIERS = ("long", "upgrade", "release", "manual")
IGNORED = re.compile(r"^\s*#\[ignore(.*?)\]\s.*?\bfn (\w+)", re.DOTALL | re.MULTILINE)


def tiers_by_name() -> dict[str, str]:
    listing = ["git", "ls-files", "--cached", "--others", "--exclude-standard", "*.rs"]
    files = subprocess.run(listing, check=True, capture_output=True, text=True).stdout
    tiers: dict[str, str] = {}
    for path in filter(Path.exists, map(Path, files.splitlines())):
        for reason, name in IGNORED.findall(path.read_text(encoding="utf-8")):
            tier = reason.removeprefix(' = "').partition(":")[0]
            if tier not in TIERS:
                sys.exit(f"{path}: {name}: its reason must begin with one of {TIERS} and a colon")
            if tiers.setdefault(name, tier) != tier:
                sys.exit(f"{path}: {name}: a test of another tier has this name; rename one")
    return tiers


def main() -> None:
    names = [name for name, tier in tiers_by_name().items() if tier == sys.argv[1]]
    print(f"test(/(^|::)({'|'.join(names)})$/)")


if __name__ == "__main__":
    main()
