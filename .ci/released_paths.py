"""Prints Rust code that uses every public path of a release, as a compile test.

Usage: released_paths.py RELEASED TODAY, two folders with rustdoc's JSON of each library.

cargo-semver-checks reads one crate at a time, and follows no re-export from another. It would miss
a lost re-export, and report an item that has moved to another crate as removed. So this also hides
moved items in RELEASED. The compile test stands in: it names their fields, variants and methods.
"""

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Json = dict[str, Any]


class Libraries:
    """The documentation of the libraries of one version, by crate."""

    def __init__(self, folder: Path) -> None:
        files = sorted(folder.glob("*.json"))
        self.docs: dict[str, Json] = {it.stem: json.loads(it.read_bytes()) for it in files}
        self.definitions: dict[str, tuple[str, int]] = {
            str([summary["kind"], summary["path"]]): (crate, int(key))
            for crate, doc in self.docs.items()
            for key, summary in doc["paths"].items()
            if summary["crate_id"] == 0
        }

    def item(self, crate: str, key: int) -> Json:
        item: Json = self.docs[crate]["index"][str(key)]
        return item

    def definition(self, crate: str, key: int | None) -> tuple[str, Json]:
        """Returns an item with the crate that defines it. Both are empty for a third party's."""
        summary = self.docs[crate]["paths"].get(str(key), {})
        found = self.definitions.get(str([summary.get("kind"), summary.get("path")]))
        return (found[0], self.item(*found)) if found else ("", {})

    def public_paths(self) -> Iterator[tuple[str, str, Json]]:
        """Yields each public path, the crate that defines its item, and the item."""
        for crate, doc in self.docs.items():
            yield from self.below(crate, crate, self.item(crate, doc["root"]))

    def below(self, prefix: str, crate: str, module: Json) -> Iterator[tuple[str, str, Json]]:
        for key in module["inner"]["module"]["items"]:
            owner, item = crate, self.item(crate, key)
            if not is_public(item):
                continue
            name, use = item["name"], item["inner"].get("use")
            if use:
                name, (owner, item) = use["name"], self.definition(crate, use["id"])
                if use["is_glob"]:
                    yield from self.below(prefix, owner, item)
                    continue
            yield f"{prefix}::{name}", owner, item
            if "module" in item.get("inner", {}):
                yield from self.below(f"{prefix}::{name}", owner, item)

    def uses(self, path: str, crate: str, item: Json) -> Iterator[str]:
        """Yields statements that need the item as it is."""
        yield f"use {path} as _;"
        inner = item.get("inner", {})
        shape = inner.get("struct") or inner.get("enum")
        if not shape or has_type_parameters(shape):
            return
        if "enum" in inner:
            variants = [self.item(crate, key) for key in shape["variants"]]
            arms = [self.pattern(f"{path}::{it['name']}", crate, it) for it in variants]
            arms += ["_"] if "non_exhaustive" in item["attrs"] else []
        else:
            arms = [self.pattern(path, crate, item)]
        yield f"|it: {path}| match it {{ {' '.join(f'{arm} => (),' for arm in arms)} }};"
        for key in shape["impls"]:
            block = self.item(crate, key)["inner"]["impl"]
            for member in [] if block["trait"] else block["items"]:
                member = self.item(crate, member)
                if is_public(member) and not has_type_parameters(*member["inner"].values()):
                    yield f"{path}::{member['name']};"

    def pattern(self, path: str, crate: str, item: Json) -> str:
        """Returns a pattern with all fields of a struct or variant."""
        kind = next(iter(item["inner"].values()))["kind"]
        keys = next(iter(kind.values())) if isinstance(kind, dict) else []
        keys = keys["fields"] if isinstance(keys, dict) else keys
        fields = [self.item(crate, key) for key in keys]
        named = [it for it in fields if is_public(it) or "variant" in item["inner"]]
        parts = [f"{'' if it['name'].isdigit() else 'r#'}{it['name']}: _" for it in named]
        is_open = len(named) < len(fields) or "non_exhaustive" in item["attrs"]
        return f"{path} {{ {', '.join(parts + ['..'] * is_open)} }}"


def is_public(item: Json) -> bool:
    return item["visibility"] == "public" and "doc(hidden)" not in str(item["attrs"])


def has_type_parameters(inner: Json) -> bool:
    parameters = inner.get("generics", {}).get("params", [])
    return any("lifetime" not in parameter["kind"] for parameter in parameters)


def main() -> None:
    folder = Path(sys.argv[1])
    released, today = Libraries(folder), Libraries(Path(sys.argv[2]))
    owners = {path: owner for path, owner, _ in today.public_paths()}
    paths = list(released.public_paths())
    print("#![allow(warnings)]\nfn main() {")
    for path, owner, item in paths:
        print("{", *released.uses(path, owner, item), "}", sep="\n")
    print("}")
    for path, owner, item in paths:
        if path.startswith(f"{owner}::") and owners.get(path, owner) != owner:
            item["visibility"] = "crate"
    for crate, doc in released.docs.items():
        (folder / f"{crate}.json").write_text(json.dumps(doc), "utf-8")


if __name__ == "__main__":
    main()
