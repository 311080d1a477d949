"""The pages: each takes a visit and gives a Reply. What a node fails to do is a NodeError."""

import collections
import json
import re
import urllib.parse
from dataclasses import dataclass, field, replace

from edits import Form, Row, checked_form, merge, with_final_ids
from node import Node, states
from records import ID, MAX_OPTIONS, BadInput, Option, Question, Quiz, User, lock_of, new_id
from views import Html, fill, join, when

FACTS = {"node": ["node", "version", "role", "leader"],
         "leaderless": ["rows", "tombstones", "conflicts", "hints", "read-repairs"]}
NEW_ROWS = {"new": 4, "edit": 2}  # blank options offered by each form
LEVELS = {"quorum": "a majority: every later read sees the answer",
          "one": "one: works during a network partition, but the two sides may differ"}
EDIT = re.compile(rf"/question/(?:new|({ID})/edit)")
TOKEN = re.compile(r"[0-9a-f-]{54}")  # as new_id() returns it
BACK = re.compile(rf"/|/users|/scores|/next|/question/{ID}(/edit)?")


@dataclass
class Reply:
    title: str = ""
    body: Html = Html("")
    status: int = 200
    location: str = ""
    cookies: dict = field(default_factory=dict)
    error: str = ""  # shown above the body


@dataclass
class Visit:
    """One request: where the site keeps things, who asks, and what was sent."""

    nodes: list
    user: User | None
    form: dict
    query: dict
    node: Node = field(init=False)
    quiz: Quiz = field(init=False)

    def sent(self, name):
        return self.form.get(name, "")

    def token(self) -> str:
        """Identifies the form, however often it is sent."""
        return self.sent("token") if TOKEN.fullmatch(self.sent("token")) else new_id()


def go(location, note="", **cookies):
    if note:
        cookies["note"] = note
    return Reply(status=303, location=location, cookies=cookies)


def back_to(path, otherwise):
    """Only to pages of ours: a link must not lead elsewhere by way of this site."""
    return path if BACK.fullmatch(path) else otherwise


def back_after_sign_in(path: str, visit: Visit) -> str:
    """The page from which the visitor has come to sign in."""
    return back_to(visit.query.get("back", visit.sent("back")) if path == "/users" else path, "/")


def lacking(what):
    return Reply("Not there", fill("lacking", what=what), 404)


def plural(count, word):
    return f"{count} {word}" if count == 1 else f"{count} {word}s"


# --- questions ---


def questions(visit):
    found, given = visit.quiz.questions(), visit.quiz.answers()
    asked, right = collections.Counter(), collections.Counter()
    for (_, question), option in given.items():
        asked[question] += 1
        right[question, option] += 1
    rows = []
    for question in found:
        own = given.get((visit.user.id, question.id)) if visit.user else None
        mark = "open" if own is None else "right" if own == question.right else "wrong"
        good = right[question.id, question.right]
        count = asked[question.id]
        rows.append(fill("questions.row", id=question.id, text=question.text,
                         mark=fill(f"questions.{mark}"),
                         count=fill("questions.count", answers=plural(count, "answer"), right=good,
                                    all=count) if count else fill("questions.none")))
    left = len(visit.quiz.open_questions(visit.user.id)) if visit.user else 0
    body = fill("questions", rows=join(rows), empty=when(not found, fill("questions.empty")),
                start=when(left, fill("questions.start", count=left)))
    return Reply("Questions", body)


def next_question(visit):
    if not visit.user:
        return go("/users?back=/next")
    if left := visit.quiz.open_questions(visit.user.id):
        return go(f"/question/{left[0].id}")
    return go("/scores", "You have answered every question.")


def question_page(visit, id):
    question = visit.quiz.question(id)
    if not question:
        return lacking("question")
    options = visit.quiz.options(id)
    own = visit.quiz.answer(visit.user.id, id) if visit.user else None
    rows = []
    for option in options:
        judged = "right" if option.id == question.right else "wrong"
        kind = "other"
        if own is not None and (option.id == own or judged == "right"):
            kind = f"{judged} own" if option.id == own else judged
        rows.append(fill("question.option", id=option.id, text=option.text, kind=kind,
                         mark=fill("question." + kind.replace(" ", "_")),
                         checked=when(option.id == own, Html("checked"))))
    button = fill("question.answer") if own is None else fill("question.change", own=own)
    body = fill("question", id=id, text=question.text, token=new_id(),
                rows=join(rows) or fill("question.no_options"),
                button=button if visit.user else fill("question.sign_in", id=id),
                verdict=when(own is not None, verdict(question, options, own)))
    return Reply(question.text, body)


def verdict(question, options, own):
    ids = {option.id for option in options}
    if own not in ids:
        kind = "gone"
    elif question.right not in ids:
        kind = "unmarked"
    else:
        kind = "good" if own == question.right else "bad"
    return fill(f"question.{kind}")


def answer(visit, id):
    if not visit.user:
        return go(f"/users?back=/question/{id}")
    chosen, moves_on = visit.sent("option"), "next" in visit.form
    if moves_on and chosen in ("", visit.sent("was")):
        return go("/next")
    question = visit.quiz.question(id)
    if not question:
        return lacking("question")
    if chosen not in {option.id for option in visit.quiz.options(id)}:
        reply = question_page(visit, id)
        reply.status, reply.error = 400, "Choose one of the options."
        return reply
    try:
        user = visit.quiz.user_named(visit.user.name)  # the cookie may be older than the store
    except BadInput:
        return go(f"/users?back=/question/{id}", user="")
    visit.quiz.put_answer(user.id, question, chosen, visit.token())
    cookie = f"{user.id}:{user.name}"
    if moves_on:
        return go("/next", "Your new answer was saved.", user=cookie)
    return go(f"/question/{id}", user=cookie)


# --- editing ---


def form_page(form, error="", status=400, choices=Html("")):
    shown = []
    for number, row in enumerate(form.rows, 1):
        there = row.was is not None
        shown.append(fill(
            "edit.row", id=row.id, number=number, text=row.text,
            was=when(there, fill("edit.was", name=f"was-{row.id}", text=row.was)),
            checked=when(row.id == form.right, Html("checked")),
            remove=when(there, fill("edit.remove", id=row.id, number=number,
                                    checked=when(row.remove, Html("checked"))))))
    known, path = form.known, f"/question/{form.id}"
    title = "Edit the question" if known else "A new question"
    body = fill("edit", title=title, action=f"{path}/edit" if known else path, text=form.text,
                was=when(known, fill("edit.was", name="was", text=form.was_text)),
                was_right=when(known, fill("edit.was", name="was-right", text=form.was_right)),
                token=form.token, rows=join(shown), choices=choices,
                back=path if known else "/",
                delete=when(known, fill("edit.delete", id=form.id)))
    return Reply(title, body, status if error else 200, error=error)


def blank_rows(kind, taken=0):
    return [Row(f"new-{i}") for i in range(min(NEW_ROWS[kind], MAX_OPTIONS - taken))]


def new_form(visit):
    return form_page(Form(rows=blank_rows("new")))


def edit_form(visit, id):
    question = visit.quiz.question(id)
    if not question:
        return lacking("question")
    rows = [Row(option.id, option.text, option.text) for option in visit.quiz.options(id)]
    return form_page(Form(id, question.text, question.right, question.text, question.right,
                          rows + blank_rows("edit", len(rows))))


def sent_rows(visit):
    """The form's options as they were sent, in its order."""
    rows = []
    for name in visit.form:
        match = re.fullmatch(rf"text-({ID})", name)
        if match and len(rows) < 4 * MAX_OPTIONS:
            id = match.group(1)
            rows.append(Row(id, visit.sent(name), visit.form.get(f"was-{id}"),
                            f"remove-{id}" in visit.form))
    return rows


def sent_form(visit: Visit, id: str) -> Form:
    return Form(id, visit.sent("text"), visit.sent("right"), visit.sent("was"),
                visit.sent("was-right"), sent_rows(visit), visit.token())


def save(visit, id):
    """Keeps what others have changed since the form was made. If that does not fit the form's own
    changes, it saves nothing, and shows the form again with both."""
    form = sent_form(visit, id)
    try:
        checked_form(form)
    except BadInput as error:
        return form_page(form, str(error))
    form = with_final_ids(form)
    if not form.known:
        return write_form(visit.quiz, replace(form, id=form.token))
    with lock_of("question", id):
        question = visit.quiz.question(id)
        if not question:
            rows = [Row(row.id, row.text) for row in form.rows if not row.remove]
            return form_page(Form("new", form.text, form.right, rows=rows),
                             "Somebody has deleted this question. Save to add it again.", 409)
        form, clashes = merge(form, question, visit.quiz.options(id))
        if clashes:
            return form_page(form, f"Somebody else has changed this question. {' '.join(clashes)} "
                                   "Nothing was saved: check the form, and save again.", 409)
        return write_form(visit.quiz, form)


def write_form(quiz: Quiz, form: Form) -> Reply:
    """Writes only what differs from the store."""
    wanted = checked_form(form)
    for row in wanted.rows:
        if row.was != row.text:
            quiz.put_option(form.id, Option(row.id, row.text))
    # After the options: nobody gets to see a question that has none.
    if (wanted.text, wanted.right) != (form.was_text, form.was_right):
        quiz.put_question(Question(form.id, wanted.text, wanted.right))
    for row in form.rows:
        if row.remove:
            quiz.delete_option(form.id, row.id)
    return go(f"/question/{form.id}", "Saved.")


def save_new(visit):
    return save(visit, "new")


def confirm_deletion(visit: Visit, id: str) -> Reply:
    question = visit.quiz.question(id)
    if not question:
        return lacking("question")
    return Reply("Delete this question?", fill("delete", id=id, text=question.text))


def delete(visit, id):
    visit.quiz.delete_question(id)
    return go("/", "The question was deleted.")


# --- users, scores ---


def users_page(visit, error="", typed=""):
    back = back_after_sign_in("/users", visit)
    rows = [fill("users.row", id=user.id, name=user.name) for user in visit.quiz.users()]
    body = fill("users", back=back, typed=typed,
                known=when(rows, fill("users.known", rows=join(rows), back=back)),
                you=fill("users.you", name=visit.user.name) if visit.user else Html(""))
    return Reply("Who are you?", body, 400 if error else 200, error=error)


def sign_in(visit):
    back = back_to(visit.sent("back"), "/")
    if "user" in visit.form:
        found = [user for user in visit.quiz.users() if user.id == visit.sent("user")]
        if not found:
            return users_page(visit, "There is no such user here.")
        user = found[0]
    else:
        try:
            user = visit.quiz.user_named(visit.sent("name"))
        except BadInput as error:
            return users_page(visit, str(error), visit.sent("name"))
    return go(back, f"Hello, {user.name}.", user=f"{user.id}:{user.name}")


def sign_out(visit):
    return go("/users", "You are signed out.", user="")


def scores(visit):
    names = {user.id: user.name for user in visit.quiz.users()}
    tally = visit.quiz.scores(names)
    rank = {id: (-right, attempts) for id, (right, _, attempts) in tally.items()}
    order = sorted(tally, key=lambda id: (rank[id], names[id].casefold()))
    rows, place = [], 0
    for at, id in enumerate(order, 1):
        if at == 1 or rank[id] != rank[order[at - 2]]:
            place = at
        good, count, attempts = tally[id]
        you = visit.user and visit.user.id == id
        rows.append(fill("scores.row", place=place, name=names[id], right=good, answers=count,
                         attempts=attempts, you=when(you, fill("scores.you")),
                         kind="you" if you else "other"))
    body = fill("scores", rows=join(rows), empty=when(not rows, fill("scores.empty")))
    return Reply("Scores", body)


# --- settings ---


def node_choices(visit: Visit, found: list[tuple[str, str]]) -> Html:
    """The fields that choose a node and a level. `found` has the nodes' states."""
    rows = [fill("settings.node", address=node.address, name=node.name, state=state, why=why,
                 kind=state.replace(" ", "-"),
                 checked=when(node.number == visit.node.number, Html("checked")))
            for node, (state, why) in zip(visit.nodes, found)]
    levels = [fill("settings.level", level=level, text=text,
                   checked=when(level == visit.node.level, Html("checked")))
              for level, text in LEVELS.items()]
    return fill("settings.choices", rows=join(rows), levels=join(levels))


def settings(visit):
    back = visit.query.get("back", "")
    back = back if BACK.fullmatch(back) else ""
    found = states(visit.nodes)
    status = visit.node.status() if found[visit.node.number - 1][0] != "down" else None
    told = status_rows(status) if isinstance(status, dict) else fill("settings.silent")
    body = fill("settings", choices=node_choices(visit, found), back=back, name=visit.node.name,
                address=visit.node.address, status=told)
    return Reply("Settings", body)


def status_rows(status):
    """What matters here of what it says; and all of it as JSON."""
    facts = {}
    for part, names in FACTS.items():
        known = status.get(part) if isinstance(status.get(part), dict) else {}
        facts.update((name, known[name]) for name in names if name in known)
    for peer in status.get("peers") or []:
        if isinstance(peer, dict):
            facts[f"link to node {peer.get('peer')}"] = peer.get("link")
    rows = [fill("settings.fact", name=name, value=value) for name, value in facts.items()]
    return fill("settings.status", rows=join(rows),
                json=json.dumps(status, indent=2, ensure_ascii=False))


def choose_node(visit):
    if visit.node.address == visit.sent("node"):
        return go(back_to(visit.sent("back"), "/settings"),
                  f"This browser talks to {visit.node.name} now.")
    reply = settings(visit)
    reply.status, reply.error = 400, "Choose one of the nodes."
    return reply


ROUTES = [
    ("GET", r"/", questions),
    ("GET", r"/next", next_question),
    ("GET", r"/question/new", new_form),
    ("POST", r"/question/new", save_new),
    ("GET", rf"/question/({ID})", question_page),
    ("POST", rf"/question/({ID})", answer),
    ("GET", rf"/question/({ID})/edit", edit_form),
    ("POST", rf"/question/({ID})/edit", save),
    ("GET", rf"/question/({ID})/delete", confirm_deletion),
    ("POST", rf"/question/({ID})/delete", delete),
    ("GET", r"/users", users_page),
    ("POST", r"/users", sign_in),
    ("POST", r"/signout", sign_out),
    ("GET", r"/scores", scores),
    ("GET", r"/settings", settings),
    ("POST", r"/settings", choose_node),
]


def trouble(path, error, visit, posted):
    """A node failed: the browser is told, and may choose another node or level. A form is kept, and
    can be sent again with that choice."""
    said = str(error)
    if posted and (visit.quiz.written or not error.definite):
        part = "A part of it was saved." if visit.quiz.written else "It may have been saved or not."
        said += " " + part
    elif posted:
        said += " Nothing was saved."
    said += " " + error.remedy
    if posted:
        choices = node_choices(visit, states(visit.nodes))
        if edited := EDIT.fullmatch(path):
            return form_page(sent_form(visit, edited[1] or "new"), said, 503, choices)
        kept = join(fill("edit.was", name=name, text=text) for name, text in visit.form.items()
                    if name not in ("node", "level"))
        return Reply("Send it again", fill("again", action=path, kept=kept, choices=choices), 503,
                     error=said)
    back = path if BACK.fullmatch(path) else ""
    query = "?" + urllib.parse.urlencode({"back": back}) if back else ""
    return Reply(status=303, location="/settings" + query, cookies={"error": said})
