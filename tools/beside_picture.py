#!/usr/bin/env python3
"""Draws what client 0 of a run beside Redis was told, step by step, on both systems.

docs/images/lost-writes.svg is made so, after the run that docs/getting-started/scenarios.md
describes:

  tools/beside_picture.py scenarios/failover-keeps-acknowledged-writes.json \\
      kvorum-run/failover-keeps-acknowledged-writes docs/images/lost-writes.svg
"""

import json
import pathlib
import sys
from html import escape
from typing import Any, NamedTuple

WIDTH, LEFT, COLUMN, ROW, TOP = 820, 190, 310, 42, 44
STYLE = """<style>
text { font: 14px system-ui, sans-serif; fill: #333 }
.head { font-weight: 600 }
.small { font-size: 11px; fill: #666 }
.good { fill: #2fa36b33; stroke: #2fa36b }
.none { fill: #8883; stroke: #888 }
.lost { fill: #d9443f44; stroke: #d9443f }
@media (prefers-color-scheme: dark) { text { fill: #ddd } .small { fill: #aaa } }
</style>"""


class Told(NamedTuple):
    """One answer: its words, how it is coloured, and when it came."""

    words: str
    kind: str
    when: str


def text(x: float, y: float, words: str, kind: str = "", anchor: str = "start") -> str:
    return f'<text x="{x}" y="{y}" class="{kind}" text-anchor="{anchor}">{escape(words)}</text>'


def step_name(request: dict[str, Any]) -> str:
    kind, key = request["type"], request.get("key", "")
    if kind == "fault":
        what = request["do"].split()  # "kill", or "cut 1 *"
        return f"node {request['node']} dies" if len(what) == 1 else f"node {what[1]} is cut off"
    words = {"put": f"SET {key} {request.get('value')}", "incr": f"INCR {key}"}
    return words.get(kind, f"GET {key}")


def answers(folder: pathlib.Path) -> list[Told]:
    """What client 0 was told. A value is lost if it is not what acknowledged writes left behind."""
    lines = [json.loads(line) for line in (folder / "history.jsonl").read_text().splitlines()]
    holds: dict[str, str] = dict(lines[0]["initial"])
    out = []
    for one in (line for line in lines[1:] if line["client"] == 0):
        when = f"{one['end_ns'] / 1e6:.0f} ms" if one["end_ns"] else ""
        if one["ok"] is None:
            out.append(Told("no OK: it may or may not happen", "none", when))
        elif not one["ok"]:
            out.append(Told("refused: " + one["err"].split()[0], "none", when))
        elif one["op"] == "get":
            right = one["value"] == holds[one["key"]]
            words = one["value"] + ("" if right else ": the write is gone")
            out.append(Told(words, "good" if right else "lost", when))
        else:
            holds[one["key"]] = one["value"]
            out.append(Told("OK" if one["op"] == "put" else one["value"], "good", when))
    return out


def draw(scenario: dict[str, Any], folder: pathlib.Path) -> str:
    steps = scenario["clients"][0]["requests"]
    sides = [("Redis, two replicas", iter(answers(folder))),
             ("kvorum, three nodes", iter(answers(folder / "kvorum")))]
    height = TOP + ROW * (len(steps) + 1)
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}">', STYLE]
    for side, (name, _) in enumerate(sides):
        out.append(text(LEFT + side * COLUMN + 8, 28, name, "head"))
    for row, request in enumerate(steps):
        y = TOP + row * ROW
        fault = request["type"] == "fault"
        out.append(text(LEFT - 14, y + 22, step_name(request), "head" if fault else "", "end"))
        if fault:
            out.append(f'<path d="M{LEFT} {y + 17}H{WIDTH - 14}" stroke="#888" '
                       'stroke-dasharray="4 4"/>')
            continue
        for side, (_, told) in enumerate(sides):
            x, one = LEFT + side * COLUMN, next(told)
            out.append(f'<rect x="{x}" y="{y}" width="{COLUMN - 14}" height="{ROW - 8}" rx="4" '
                       f'class="{one.kind}"/>')
            out.append(text(x + 8, y + 22, one.words))
            out.append(text(x + COLUMN - 20, y + 22, one.when, "small", "end"))
    y = height - ROW + 22
    lost = next(line.split()[-2:] for line in (folder / "beside.txt").read_text().splitlines()
                if line.startswith("acknowledged writes lost"))
    out.append(text(LEFT - 14, y, "acknowledged, lost", "head", "end"))
    out += [text(LEFT + side * COLUMN + 8, y, count, "head") for side, count in enumerate(lost)]
    return "\n".join([*out, "</svg>", ""])


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    file, run, picture = map(pathlib.Path, sys.argv[1:])
    picture.write_text(draw(json.loads(file.read_text()), run), encoding="utf-8")
