"""Generates the command-line reference from the program's --help texts."""

import re

from harness import run

WITHOUT_ARGUMENTS = ("Subcommands", "Examples", "Exit codes")


def section(text, heading):
    return text.partition(f"\n{heading}:\n")[2].partition("\n\n")[0]


def entries(text, heading):
    """The (syntax, description) pairs of one section of a help text."""
    for entry in re.split(r"\n(?=  \S)", section(text, heading)):
        if entry:
            syntax, description = re.split(r"\s\s+", entry.strip(), maxsplit=1)
            yield syntax, " ".join(description.split())


def help_texts(words=()):
    """The (words, help text) pairs of a command and of all commands below it."""
    text = run(*words, "--help").stdout
    yield words, text
    for name, _ in entries(text, "Subcommands"):
        yield from help_texts((*words, name))


def markdown(description):
    linked = re.sub(r"docs/((?:[\w-]+/)*([\w.-]*\w))", r"[\2](../\1)", description)
    return linked.replace("*", "\\*")


def command_lines(words, text, seen):
    """The section of a subcommand. `seen` maps each argument that has been described to its
    subcommand, so that it is described only once."""
    title = " ".join(words)
    yield from ("", f"{'#' * (len(words) + 1)} {title}", "", markdown(text.splitlines()[0]) + ".")
    own, shared = [], {}
    for heading in re.findall(r"^([\w ]+):$", text, re.M):
        for syntax, description in () if heading in WITHOUT_ARGUMENTS else entries(text, heading):
            if syntax.endswith("--help"):
                continue
            first = seen.setdefault((syntax, description), title)
            if first == title:
                own.append(f"- `{syntax}`: {markdown(description)}")
            elif first != " ".join(words[:-1]):  # the parent's options need no repetition
                shared.setdefault(first, []).append(f"`{syntax.split()[0].rstrip(',')}`")
    own += [f"- {', '.join(names)}: as for `{first}`" for first, names in shared.items()]
    if own:
        yield from ("", *own)


def lines():
    seen = {}
    return [line for words, text in help_texts() if words not in ((), ("help",))
            for line in command_lines(words, text, seen)][1:]
