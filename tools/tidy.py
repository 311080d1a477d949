#!/usr/bin/env python3
"""House rules that a machine can check; `./dev lint` runs this. Standard library only.

Prints `path:line: rule: message` for each violation and exits 1 if there is one. A line that has a
good reason to differ carries (or follows a line with) the comment `tidy: allow RULE, because ...`.

usage: tidy.py [--root DIR] [--rule NAME]... [--format]
"""

import argparse
import ast
import hashlib
import pathlib
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field

import links
from folders import MAY_INCLUDE, TESTS_MAY_INCLUDE, check_directories, check_inner_include, fits

CLANG_FORMAT = "clang-format-22"  # other versions break some lines differently
FORMATTED_RECORD = "build/formatted.txt"

# Third-party headers that stay behind one door.
CONFINED = [
    (r"rocksdb/", r"src/store/(rocks|forgetful)\w*\.(cc|h)$", "src/store/rocks*"),
    (r"(boost/(asio|beast)|asio)[/.]",
     r"(src/(front|net|client|load_generator|importer|psync|app)|tests|bench)/",
     "front, net, client, load_generator, importer, psync, app"),
    (r"sys/socket|netinet/|arpa/", r"(src/(net|client|app)|tests|bench)/", "net, client, app"),
]

PURE = ["base", "model", "quorum", "raft", "dynamo", "rdb", "kv", "commands", "health", "node"]
PURE_EXCEPT = ["src/base/check.cc", "src/base/mutant.cc"]
GLOBAL = r"(?<![\w:])(std)?::"  # `::open(` and `std::rand(`, but not a member of ours
BANNED = [
    (r"chrono::\w*_clock\b", "reads a clock; time is an input"),
    (GLOBAL + r"(time|clock|clock_gettime|gettimeofday)\(|\bclock_gettime\(|\bgettimeofday\("
     r"|(?<![\w.>:])time\((nullptr|NULL|0|&\w+)\)", "reads a clock; time is an input"),
    (GLOBAL + r"(random|drand48)\(|(?<![\w.>])(std::|::)?s?rand\(",
     "draws from a global generator; use Prng"),
    (r"\brandom_device\b|\bmt19937|\buniform_\w+_distribution\b", "draws from elsewhere than Prng"),
    (r"\bstd::(jthread|thread|async|future|promise)\b|\bpthread_", "starts or joins a thread"),
    (r"\bstd::(\w*mutex|condition_variable\w*|\w+_lock|lock_guard|atomic\w*)\b", "locks"),
    (r"\b(sleep_for|sleep_until|usleep|nanosleep)\b|(?<![\w.>])sleep\(", "sleeps"),
    (r"\b(secure_)?getenv\(", "reads the environment"),
    (GLOBAL + r"(socket|connect|accept|bind|recv|send|sendto)\(", "uses a socket"),
    (r"\b[io]?fstream\b|\bfopen\(|std::filesystem|(?<![\w:])::open\(", "uses a file"),
    (r"#\s*include <(sys/socket\.h|netinet/.*|fcntl\.h|unistd\.h|fstream|filesystem|thread|mutex|"
     r"shared_mutex|condition_variable|future|iostream|random|ctime|time\.h)>",
     "includes what a pure folder has no use for"),
    (r"\bthrow\b(?!\()", "throws; an expected outcome is a Result, a broken invariant a CHECK"),
    (r"\bstd::(cout|cerr|clog|printf|fprintf|puts)\b|(?<![\w.>:])f?printf\(", "prints"),
]
NAME = r"[A-Za-z_][\w:]*"
MUTABLE_STATICS = [
    r"^\s*(static\s+thread_local|thread_local|static)\s+(?!const\b|constexpr\b|inline\s+const)"
    r"[^()]*?\w+(\[\w*\])?\s*(=.*|\{.*\})?;",
    r"^(?!.*\boperator\b)(inline\s+)?"
    r"(?!(using|return|typedef|extern|const|constexpr|namespace|class|struct|enum|union|friend|"
    r"template|concept|goto|static|inline|public|private)\b)"
    rf"{NAME}(<.*>)?[\s*&]+{NAME}(\[\w*\])?\s*(=.*|\{{.*\}})?;$",
]

CPP = (".cc", ".h")
COLUMNS = 100
FILE_LINES, TEST_LINES, FUNCTION_LINES = 600, 800, 70
# The brackets keep these two patterns from finding themselves.
LEFTOVER = re.compile(r"\b(TOD[O]|FIXM[E]|X{3})\b")
MACHINE_PATH = re.compile(r"(?<![\w.}~-])/(wor[k]|roo[t]|hom[e])/")
CODE_IN_COMMENT = re.compile(
    r"^([\w:<>*&]+\s+){0,2}[\w.\[\]>-]+ (=|\+=|-=) .*;$|\w\(.*\)\s*(const\s*)?[;{]$"
    r"|^(if|for|while|switch) \(.*[;{]$|->\w+.*;$|\w::\w+.*;$"
    r"|^\s*(return|break|continue|delete|using|else|do|struct|class|enum|namespace)\b.{0,40}[;{]$"
)
JSON_MEMBER = re.compile(r'"\w+\\?":')  # in an ordinary or a raw string literal
SKIPPED_FOLDERS = {".git", "build", "node_modules", "__pycache__", "kvorum-data"}


@dataclass
class File:
    """One text file: its path from the root, its lines, and for C++ the lines without comments."""

    path: str
    text: str
    lines: list = field(init=False)
    code: list = field(init=False)

    def __post_init__(self):
        self.lines = self.text.split("\n")
        if self.lines[-1] == "":
            self.lines.pop()
        self.code = blank_comments(self.text).split("\n") if self.is_cpp else self.lines

    @property
    def is_cpp(self):
        return self.path.endswith(CPP)

    @property
    def folder(self):
        """`raft` for src/raft/elect.cc, else the empty string."""
        parts = self.path.split("/")
        return parts[1] if parts[0] == "src" and len(parts) > 2 else ""

    @property
    def is_test(self):
        return self.path.startswith("tests/") or bool(
            re.search(r"_test\.\w+$|/test_\w+\.\w+$", self.path)
        )


@dataclass
class Tree:
    root: pathlib.Path
    files: list

    def cpp(self):
        return [f for f in self.files if f.is_cpp]


# --- reading --------------------------------------------------------------------------------------


def list_paths(root):
    """Files that git tracks or would track; all files where there is no git."""
    git = subprocess.run(
        ["git", "-C", str(root), "ls-files", "-co", "--exclude-standard"],
        capture_output=True, text=True, check=False,
    )
    if git.returncode == 0:
        return sorted(set(git.stdout.splitlines()))
    found = (p.relative_to(root) for p in root.rglob("*") if p.is_file())
    return sorted(str(p) for p in found if not SKIPPED_FOLDERS & set(p.parts))


def read_tree(root):
    files = []
    for path in list_paths(root):
        if path.startswith("tests/corpus/") or not (root / path).is_file():
            continue
        try:
            files.append(File(path, (root / path).read_text(encoding="utf-8")))
        except UnicodeDecodeError:
            pass  # binary
    return Tree(root, files)


TOKEN = re.compile(
    r'//[^\n]*|/\*.*?\*/|R"(?P<d>[^ ()\\\n]*)\(.*?\)(?P=d)"|"(?:\\.|[^"\\\n])*"'
    r"|(?<![0-9a-fA-F])'(?:\\.|[^'\\\n])+'",
    re.DOTALL,
)


def blank_comments(text):
    """Comments and the insides of literals become blanks, so columns and lines stay the same."""

    def blank(match):
        token = match.group(0)
        if token.startswith("/"):
            return re.sub(r"[^\n]", " ", token)
        if text[text.rfind("\n", 0, match.start()) + 1:].startswith("#include"):
            return token
        return token[0] + re.sub(r"[^\n]", " ", token[1:-1]) + token[-1]

    return TOKEN.sub(blank, text)


# --- include table --------------------------------------------------------------------------------


def cmake_words(text):
    return re.sub(r"#[^\n]*", "", text).replace("(", " ( ").replace(")", " ) ").split()


def older_files(tree: Tree) -> set[str]:
    return {line for f in tree.files if f.path == "tools/older_files.txt" for line in f.lines}


def declared_folders(tree):
    """{folder: {"line", "DEPS", "TEST_DEPS"}} out of every kvorum_library(...) call."""
    declared = {}
    for file in tree.files:
        if not re.fullmatch(r"src/\w+/CMakeLists\.txt", file.path):
            continue
        words = cmake_words(file.text)
        for at in (i for i, word in enumerate(words) if word == "kvorum_library"):
            lists, key = {"DEPS": [], "TEST_DEPS": []}, None
            for word in words[at + 3: words.index(")", at)]:
                if re.fullmatch("[A-Z_]+", word):
                    key = word
                elif key in lists:
                    lists[key].append(word)
            line = line_of(file.text, file.text.index("kvorum_library"))
            declared[words[at + 2]] = {"path": file.path, "line": line, **lists}
    return declared


def reachable(declared, folders):
    seen, todo = set(), list(folders)
    while todo:
        folder = todo.pop()
        if folder not in seen:
            seen.add(folder)
            todo += declared.get(folder, {}).get("DEPS", [])
    return seen


def check_declared(declared):
    for folder, entry in declared.items():
        table = MAY_INCLUDE.get(folder)
        if table is None:
            continue
        names = {row.split("/")[0] for row in table}
        test_names = names | set(TESTS_MAY_INCLUDE.get(folder, []))
        for dep in entry["DEPS"]:
            if dep not in names:
                yield entry["path"], entry["line"], f"{folder} may not depend on {dep}"
        for dep in entry["TEST_DEPS"]:
            if dep not in test_names:
                yield entry["path"], entry["line"], f"the tests of {folder} may not depend on {dep}"


def check_one_include(file, include, declared):
    own, target = file.folder, include.split("/")[0]
    if "/" not in include:
        return f'"{include}" must be written with its folder'
    if target == own:
        return check_inner_include(file.path, include, file.is_test)
    if MAY_INCLUDE.get(own) is None:
        return None
    table, deps = list(MAY_INCLUDE[own] or []), list(declared.get(own, {}).get("DEPS", []))
    if file.is_test:
        table += TESTS_MAY_INCLUDE.get(own, [])
        deps += declared.get(own, {}).get("TEST_DEPS", [])
    if not fits(table, include):
        return f"{own}/ may not include {include}"
    if target not in reachable(declared, deps):
        return f"{target} is missing in the DEPS of src/{own}/CMakeLists.txt"
    return None


def rule_include(tree):
    """The table of folders, for DEPS and for each #include."""
    declared = declared_folders(tree)
    yield from check_declared(declared)
    for file in tree.cpp():
        if not file.folder:
            continue
        for number, line in enumerate(file.code, 1):
            match = re.match(r'\s*#\s*include\s+"([^"]+)"', line)
            message = match and check_one_include(file, match.group(1), declared)
            if message:
                yield file.path, number, message


def rule_confined(tree):
    """Third-party headers stay where they are wrapped."""
    for file in tree.cpp():
        for number, line in enumerate(file.code, 1):
            match = re.match(r'\s*#\s*include\s+["<]([^">]+)[">]', line)
            for header, allowed, where in CONFINED if match else []:
                if re.match(header, match.group(1)) and not re.match(allowed, file.path):
                    yield file.path, number, f"{match.group(1)} is only for {where}"


# --- sizes ----------------------------------------------------------------------------------------


def is_source(file):
    name = file.path.split("/")[-1]
    return file.path.endswith((*CPP, ".def", ".proto", ".py", ".sh", ".cmake", ".js", ".mjs")) or (
        name in ("CMakeLists.txt", "dev")
    )


def rule_directories(tree: Tree) -> Iterator[tuple[str, int, str]]:
    """Each directory of src/ has its row, and a directory is small enough to read its listing."""
    yield from check_directories([p for p in list_paths(tree.root) if (tree.root / p).exists()])


def rule_file_length(tree):
    """Files stay short enough to read."""
    for file in filter(is_source, tree.files):
        limit = TEST_LINES if file.is_test else FILE_LINES
        if len(file.lines) > limit:
            yield file.path, limit + 1, f"{len(file.lines)} lines; the limit is {limit}"


def rule_columns(tree):
    """100 columns."""
    for file in filter(is_source, tree.files):
        for number, line in enumerate(file.lines, 1):
            if len(line) > COLUMNS:
                yield file.path, number, f"{len(line)} columns; the limit is {COLUMNS}"


def blank_preprocessor(code):
    out, continued = [], False
    for line in code:
        directive = continued or line.lstrip().startswith("#")
        continued = directive and line.endswith("\\")
        out.append("" if directive else line)
    return "\n".join(out)


def line_of(text, offset):
    return 1 + text.count("\n", 0, offset)


def closing_brace(text, start):
    depth = 0
    for match in re.compile(r"[{}]").finditer(text, start):
        depth += 1 if match.group() == "{" else -1
        if depth == 0:
            return match.start()
    return len(text)


def brace_kind(statement):
    """What the brace after this text opens: a "scope" to look into, a "function", or "other"."""
    plain = statement
    while plain != (plain := re.sub(r"\([^()]*\)", "@", plain)):  # parameter lists become one sign
        pass
    plain = re.sub(r"operator\s*[^\w\s@]+", "operator", plain)
    plain = re.sub(r"\b(public|private|protected)\s*:(?!:)", "", plain)
    if re.search(r"\b(enum|union)\b", plain) and "@" not in plain:
        return "other"
    words = re.sub(r"template\s*<.*?>\s*(?=class|struct|requires|concept|\w)", "", plain)
    if re.match(r"\s*(inline\s+)?namespace\b|\s*extern\s*\"", words):
        return "scope"
    if re.match(r"\s*(class|struct|union)\b", words) and not re.search(r"\w@[^:]*$", words):
        return "scope"
    return "function" if "@" in plain and "=" not in plain.split("@")[0] else "other"


def functions(code):
    """(first line, last line, name) of each function defined at namespace or class level."""
    text = blank_preprocessor(code)
    start, at = 0, 0
    for_next = re.compile(r"[{};]")
    while match := for_next.search(text, at):
        sign, statement = match.group(), text[start:match.start()]
        at = match.end()
        if statement.count("(") > statement.count(")"):
            continue  # inside an argument list
        if sign != "{" or brace_kind(statement) == "scope":
            start = at
            continue
        end = closing_brace(text, match.start())
        at = end + 1
        if re.match(r"\s*[,{]", text[at:]):
            continue  # a member's initialiser, such as `: count_{0} {`
        if brace_kind(statement) == "function":
            first = start + len(statement) - len(statement.lstrip())
            name = re.search(r"([\w:~]+)\s*\(", statement)
            yield line_of(text, first), line_of(text, end), name.group(1) if name else "a function"
        start = at


def python_functions(file):
    for node in ast.walk(ast.parse(file.text)):
        if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
            yield node.lineno, node.end_lineno, node.name


def rule_function_length(tree):
    """A function fits a screen or two."""
    for file in tree.files:
        found = []
        if file.is_cpp:
            found = functions(file.code)
        elif file.path.endswith(".py"):
            found = python_functions(file)
        for first, last, name in found:
            if last - first + 1 > FUNCTION_LINES:
                length = last - first + 1
                yield file.path, first, f"{name}: {length} lines; the limit is {FUNCTION_LINES}"


# --- build ----------------------------------------------------------------------------------------


def rule_pragma_once(tree):
    """Headers guard themselves."""
    for file in tree.cpp():
        first = next((line.strip() for line in file.code if line.strip()), "")
        if file.path.endswith(".h") and first != "#pragma once":
            yield file.path, 1, "a header begins with #pragma once"


# --- calls ----------------------------------------------------------------------------------------


def is_pure(file):
    return file.folder in PURE and not file.is_test and file.path not in PURE_EXCEPT


def unordered_names(tree, file):
    """Names declared as hash containers in the file or in the header beside it."""
    stem = re.sub(r"\.\w+$", "", file.path)
    names = {stem + suffix for suffix in CPP}
    text = " ".join(" ".join(f.code) for f in tree.files if f.path in names)
    declared = r"\bunordered_\w+<[^;(){}]*>&?\s+(\w+)"
    return set(re.findall(declared, text))


def rule_pure(tree):
    """The deterministic folders take time, chance and I/O as inputs, and hold no hidden state."""
    for file in filter(is_pure, tree.cpp()):
        hashed = unordered_names(tree, file)
        for number, line in enumerate(file.code, 1):
            for pattern, message in BANNED:
                if re.search(pattern, line):
                    yield file.path, number, message
            if any(re.search(pattern, line) for pattern in MUTABLE_STATICS):
                yield file.path, number, "mutable static or global state"
            loop = re.search(r"\bfor \(.*[^:]: \*?(\w+)\)", line)
            if loop and loop.group(1) in hashed:
                yield file.path, number, f"iterates over {loop.group(1)}, a hash container"


def rule_test_sleep(tree):
    """Tests wait for a condition with a deadline."""
    for file in tree.cpp():
        for number, line in enumerate(file.code if file.is_test else [], 1):
            if re.search(r"\b(sleep_for|sleep_until|usleep|nanosleep)\b|(?<![\w.>])sleep\(", line):
                yield file.path, number, "a test waits for a condition, not for a time"


# --- text -----------------------------------------------------------------------------------------


def rule_leftover(tree):
    """Nothing is left for later in the text."""
    for file in tree.files:
        for number, line in enumerate(file.lines, 1):
            match = LEFTOVER.search(line)
            if match:
                yield file.path, number, f"{match.group(1)} left in the text"


def rule_commented_code(tree):
    """Comments are prose; history keeps old code."""
    for file in tree.cpp():
        for number, line in enumerate(file.lines, 1):
            match = re.match(r"\s*//+\s?(.*)", line)
            if match and CODE_IN_COMMENT.search(match.group(1).rstrip()):
                yield file.path, number, "looks like commented-out code"


def rule_handwritten_json(tree: Tree) -> Iterator[tuple[str, int, str]]:
    """New code writes JSON with JsonWriter, which cannot forget a comma or an escape."""
    older = older_files(tree)
    for file in tree.cpp():
        if file.is_test or file.path in older:
            continue
        for token in TOKEN.finditer(file.text):
            if not token[0].startswith("/") and JSON_MEMBER.search(token[0]):
                yield file.path, line_of(file.text, token.start()), "use text/json_writer.h"


def rule_machine_path(tree):
    """Paths are relative to the repository, or to a place the user names."""
    for file in tree.files:
        for number, line in enumerate(file.lines, 1):
            match = MACHINE_PATH.search(line)
            if match:
                yield file.path, number, f"{match.group(0)} is a path of one machine"


def rule_link(tree):
    """Links and names of pages lead somewhere."""
    yield from links.broken(tree.root, {f.path: f.lines for f in tree.files if not f.is_test})


# --- format ---------------------------------------------------------------------------------------


def format_digests(tree):
    """For each file that clang-format owns, a digest of its path, its text and the styles."""
    styles = "".join(f.text for f in tree.files if f.path.endswith(".clang-format"))
    older = older_files(tree)
    return {f.path: hashlib.sha256((CLANG_FORMAT + styles + f.path + f.text).encode()).hexdigest()
            for f in tree.cpp()
            if re.match(r"(src|tests|bench|examples)/", f.path) and f.path not in older}


def unchecked_files(tree):
    """Those that have changed since the format rule last accepted them."""
    record = tree.root / FORMATTED_RECORD
    accepted = set(record.read_text().split()) if record.is_file() else set()
    return [path for path, digest in format_digests(tree).items() if digest not in accepted]


def rule_format(tree):
    """clang-format has nothing to change."""
    paths = unchecked_files(tree)
    if not paths:
        return
    if not shutil.which(CLANG_FORMAT):
        yield ".clang-format", 1, f"{CLANG_FORMAT} is missing: ./dev setup lint installs it"
        return
    command = [CLANG_FORMAT, "--dry-run", "--style=file", *paths]
    run = subprocess.run(command, cwd=tree.root, capture_output=True, text=True, check=False)
    seen = set()
    for path, line in re.findall(r"^([^:\n]+):(\d+):\d+: (?:warning|error):", run.stderr, re.M):
        if path not in seen:
            seen.add(path)
            yield path, int(line), "./dev format changes this file"
    record = tree.root / FORMATTED_RECORD
    if run.returncode == 0 and record.parent.is_dir():
        record.write_text("\n".join(
            digest for path, digest in format_digests(tree).items() if path not in seen))


def apply_format(tree):
    if paths := unchecked_files(tree):
        subprocess.run([CLANG_FORMAT, "-i", "--style=file", *paths], cwd=tree.root, check=True)


# --- running --------------------------------------------------------------------------------------

RULES = {
    name[len("rule_"):].replace("_", "-"): rule
    for name, rule in list(globals().items())
    if name.startswith("rule_")
}


def allowed(lines, number, rule):
    around = lines[max(0, number - 2): number]
    return any(re.search(rf"tidy: allow {rule}\b", line) for line in around)


def violations(root, rules=None):
    """Sorted (path, line, rule, message)."""
    tree = read_tree(pathlib.Path(root))
    lines = {file.path: file.lines for file in tree.files}
    found = []
    for name in rules or RULES:
        for path, number, message in RULES[name](tree):
            if not allowed(lines.get(path, []), number, name):
                found.append((path, number, name, message))
    return sorted(set(found))


def main():
    parser = argparse.ArgumentParser(description="Checks the house rules.")
    parser.add_argument("--root", default=pathlib.Path(__file__).resolve().parent.parent)
    parser.add_argument("--rule", action="append", choices=sorted(RULES), help="only this rule")
    parser.add_argument("--format", action="store_true", help="apply clang-format and stop")
    args = parser.parse_args()
    if args.format:
        apply_format(read_tree(pathlib.Path(args.root)))
        return 0
    found = violations(args.root, args.rule)
    for path, number, rule, message in found:
        print(f"{path}:{number}: {rule}: {message}")
    if found:
        print(f"{len(found)} violations", file=sys.stderr)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
