"""Generates the command-line reference from the program's --help texts."""

import re

from harness import run

DESCRIPTION_COLUMN = 30
# CLI11 2.1 prints a default as TEXT=value, and later versions as TEXT [value].
DEFAULT = re.compile(r"(?<=\S)=(\S+)| \[([^\] ]+)\]")


def entries(text, heading):
    """The (syntax, description) pairs of one section of a help text."""
    section = text.partition(f"\n{heading}:\n")[2].partition("\n\n")[0]
    for entry in re.split(r"\n(?=  \S)", section) if section else []:
        first, wrapped, rest = entry.rstrip().partition("\n")
        if wrapped:
            yield first.strip(), " ".join(rest.split())
        else:
            yield first[:DESCRIPTION_COLUMN].strip(), first[DESCRIPTION_COLUMN:]


def markdown(description):
    linked = re.sub(r"docs/((?:[\w-]+/)*([\w.-]*\w))", r"[\2](../\1)", description)
    return linked.replace("*", "\\*")


def argument(syntax, description):
    """An argument's name with the type of its value, and its description with its default."""
    name = re.sub(r"\{.*?\}", "", syntax.split()[0])
    if value := re.match(r"-\S+ (?:TEXT:\{(.*?)\}|([A-Z]+)\b)", syntax):
        name += " " + (value[1].replace(",", "|") if value[1] else value[2])
    if default := DEFAULT.search(syntax):
        description += f" (default `{default[1] or default[2]}`)"
    if "REQUIRED" in syntax:
        description += " (required)"
    return name, markdown(description)


def command_lines(words, seen):
    """The section of a subcommand and of those below it. `seen` maps each argument that has been
    described to its subcommand, so that it is described only once."""
    text = run(*words, "--help").stdout
    title = " ".join(words)
    yield from ("", f"{'#' * (len(words) + 1)} {title}", "", markdown(text.splitlines()[0]) + ".")
    own, shared = [], {}
    for entry in (*entries(text, "Positionals"), *entries(text, "Options")):
        name, description = argument(*entry)
        if name.endswith("--help"):
            continue
        first = seen.setdefault((name, description), title)
        if first == title:
            own.append(f"- `{name}`: {description}")
        else:
            shared.setdefault(first, []).append(f"`{name.split()[0]}`")
    own += [f"- {', '.join(names)}: as for `{first}`" for first, names in shared.items()]
    if own:
        yield from ("", *own)
    for name, _ in entries(text, "Subcommands"):
        yield from command_lines([*words, name], seen)


def lines():
    seen = {}
    names = [name for name, _ in entries(run("--help").stdout, "Subcommands") if name != "help"]
    return [line for name in names for line in command_lines([name], seen)][1:]
