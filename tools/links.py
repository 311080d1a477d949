"""Where the project's pages point to: links of Markdown files, and pages that other files name."""

import os.path
import pathlib
import re
from collections.abc import Iterable, Iterator

LINK = re.compile(r"\]\(([^)\s]+)\)")
PAGE = re.compile(r"(?<![\w/.-])docs/(?:[\w-]+/)*[\w-]+(?:\.\w+)+")
CODE = re.compile(r"`[^`]*`")


def prose(lines: Iterable[str]) -> Iterator[tuple[int, str]]:
    """Numbered lines outside of fenced code."""
    fenced = False
    for number, line in enumerate(lines, 1):
        if line.lstrip().startswith("```"):
            fenced = not fenced
        elif not fenced:
            yield number, line


def anchors(lines: Iterable[str]) -> set[str]:
    """The anchors that a Markdown page's headings get on the usual web front ends."""
    found: set[str] = set()
    for _, line in prose(lines):
        if heading := re.match(r"#+ +(.*)", line):
            name = re.sub(r"[^\w\- ]", "", heading[1].strip().lower()).replace(" ", "-")
            same = sum(1 for one in found if re.fullmatch(re.escape(name) + r"(-\d+)?", one))
            found.add(f"{name}-{same}" if same else name)
    return found


def broken(root: pathlib.Path, files: dict[str, list[str]]) -> Iterator[tuple[str, int, str]]:
    """(path, line, message) of each relative link, anchor or named page that leads nowhere."""
    for path, lines in files.items():
        if path.endswith(".md"):
            for number, line in prose(lines):
                for target in LINK.findall(CODE.sub("", line)):
                    if not re.match(r"\w+:", target) and not leads(root, files, path, target):
                        yield path, number, f"the link {target} leads nowhere"
        for number, line in enumerate(lines, 1):
            for page in PAGE.findall(line):
                if not (root / page).exists():
                    yield path, number, f"there is no {page}"


def leads(root: pathlib.Path, files: dict[str, list[str]], path: str, target: str) -> bool:
    file, _, anchor = target.partition("#")
    page = os.path.normpath(os.path.join(os.path.dirname(path), file) if file else path)
    return (root / page).exists() and (not anchor or anchor in anchors(files.get(page, [])))
