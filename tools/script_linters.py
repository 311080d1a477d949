"""Linters for scripts: ESLint and the TypeScript checker for JavaScript, shellcheck for shell.

Each function takes paths relative to the root, and returns the findings.
"""

import pathlib
import re
import subprocess

ROOT = pathlib.Path(__file__).resolve().parent.parent
TOOLS = ROOT / "tools"
NODE_BIN = TOOLS / "node_modules" / ".bin"
TSC_FLAGS = ["--allowJs", "--checkJs", "--noEmit", "--noImplicitAny", "--skipLibCheck",
             "--strict", "false", "--pretty", "false", "--target", "es2025", "--lib", "es2025,dom"]


def findings(*command: str | pathlib.Path) -> str:
    done = subprocess.run(command, cwd=ROOT, text=True, capture_output=True, check=False)
    return done.stdout + done.stderr or f"{command[0]} failed\n" if done.returncode else ""


def is_shell(path: str) -> bool:
    with open(ROOT / path, "rb") as file:
        return path.endswith((".sh", ".bash")) or bool(re.match(rb"#!.*sh\n", file.readline(80)))


def shell(paths: list[str]) -> list[str]:
    scripts = [path for path in paths if is_shell(path)]
    return [findings("shellcheck", "--severity=warning", *scripts)] if scripts else []


def programs(sources: list[str]) -> list[list[str]]:
    """The scripts that each page includes, and last the modules, which no page includes."""
    pages = [["src/" + name for name in re.findall(r"@include (\S+\.js)@", page.read_text())]
             for page in sorted((ROOT / "src").rglob("*.html"))]
    modules = [path for path in sources if not any(path in page for page in pages)]
    return [files for files in [*pages, modules] if set(files) & set(sources)]


def type_errors(files: list[str], sources: list[str]) -> str:
    """Exempt files take part, since they define names. Their own errors are left out."""
    declarations = {str(path) for file in files for path in (ROOT / file).parent.glob("*.d.ts")}
    output = findings(NODE_BIN / "tsc", *TSC_FLAGS, *files, *sorted(declarations))
    exempt = tuple(f"{path}(" for path in files if path not in sources)
    errors = re.split(r"(?<=\n)(?=\S)", output)
    return "".join(error for error in errors if not error.startswith(exempt))


def javascript(paths: list[str]) -> list[str]:
    scripts = [path for path in paths if path.endswith(".js")]
    if not scripts:
        return []
    if not NODE_BIN.exists():
        return ["JavaScript is not checked: run ./dev setup lint to install its linters\n"]
    sources = [path for path in scripts if path.startswith("src/")]
    return [findings(NODE_BIN / "eslint", "--config", TOOLS / "eslint.config.js", *scripts),
            *(type_errors(files, sources) for files in programs(sources))]
