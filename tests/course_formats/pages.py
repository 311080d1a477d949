"""The generated pages of docs/reference/."""

import os
import re

import command_line
from lab import ROOT

API_PAGE = os.path.join(ROOT, "docs", "reference", "commands.md")
ERRORS_PAGE = os.path.join(ROOT, "docs", "reference", "errors.md")
COMMAND_LINE_PAGE = os.path.join(ROOT, "docs", "reference", "command-line.md")
ERROR = re.compile(r'KVORUM_ERROR\(k\w+, "(\w+)", (kDefinite|kUnknown),\s*"([^"]*)"'
                   r'(?!\)  // never sent)')
GROUPS = {"string": "Strings", "hash": "Hashes", "set": "Sets", "list": "Lists",
          "sorted-set": "Sorted sets", "geo": "Geospatial", "scripting": "Scripts",
          "generic": "Keys", "stream": "Stream commands", "pubsub": "Pub/sub",
          "kvorum": "kvorum extensions", "connection": "Connections", "server": "Servers"}


def read(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


def replaced(text, name, lines):
    """The text with these lines between its marks `<!-- name -->` and `<!-- end -->`."""
    begin = f"<!-- {name} -->\n"
    head, rest = text.split(begin)
    tail = rest[rest.index("<!-- end -->"):]
    return head + begin + "\n" + "\n".join(lines) + "\n\n" + tail


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2], strict=True))


def cell(text):
    return text.replace("|", "\\|")


def command_lines(ask):
    """From what the server says of itself."""
    groups = {}
    for name, flat in pairs(ask("COMMAND", "DOCS")).items():
        docs = pairs(flat)
        arguments = " ".join(pairs(one)["name"] for one in docs.get("arguments", []))
        syntax = cell(f"{name.upper()} {arguments}".strip())
        groups.setdefault(docs["group"], []).append(f"| `{syntax}` | {cell(docs['summary'])} |")
    if set(groups) != set(GROUPS):
        raise AssertionError(f"other groups of commands: {sorted(groups)}")
    lines = []
    for group, title in GROUPS.items():
        lines += ["", f"## {title}", "", "| command | what it does |", "|---|---|", *groups[group]]
    return lines[1:]


def error_lines():
    """From the table that the server is made with; codes that stand for several are one row."""
    texts = {}
    table = re.sub(r'"\s*\n\s*"', "", read(os.path.join(ROOT, "src/base/errors.def")))
    for word, outcome, text in ERROR.findall(table):
        texts.setdefault((word, outcome[1:].lower()), []).append(text)
    lines = ["| code | outcome | texts |", "|---|---|---|"]
    return lines + [f"| `{word}` | {outcome} | {cell(' · '.join(all_texts))} |"
                    for (word, outcome), all_texts in texts.items()]


def api_page(ask):
    return replaced(read(API_PAGE), "commands", command_lines(ask))


def errors_page():
    return replaced(read(ERRORS_PAGE), "errors", error_lines())


def command_line_page():
    return replaced(read(COMMAND_LINE_PAGE), "subcommands", command_line.lines())


def write(ask):
    for path, text in ((API_PAGE, api_page(ask)), (ERRORS_PAGE, errors_page()),
                       (COMMAND_LINE_PAGE, command_line_page())):
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
