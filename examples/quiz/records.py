"""The quiz as keys and values, under the keys that the older site had:

    question:<id>              {"text": ..., "right": <id of an option>}
    option:<question>:<id>     the option's text
    user:<id>                  {"name": ...}
    answer:<user>:<question>   <id of an option>
    quiz:filled                a store is filled with sample questions once, ever

No transactions over several keys are needed: which option is right is part of
the question's own value, so that two at once can't both be right; one who answers again overwrites
one key. Scores are computed from the answers. Each new or changed answer also counts as an attempt
(scores.py).
"""

import collections
import itertools
import json
import pathlib
import re
import threading
import time
import unicodedata
import uuid
import weakref
from dataclasses import dataclass

from scores import Attempts

ID = r"[0-9A-Za-z-]{1,64}"
MAX_QUESTION, MAX_OPTION, MAX_NAME = 300, 120, 40  # characters
MIN_OPTIONS, MAX_OPTIONS = 2, 8
SAMPLES = pathlib.Path(__file__).with_name("questions.json")


class BadInput(Exception):
    """What a user sent can't be taken; the text says why."""


@dataclass(frozen=True)
class Question:
    id: str
    text: str
    right: str


@dataclass(frozen=True)
class Option:
    id: str
    text: str


@dataclass(frozen=True)
class User:
    id: str
    name: str


_count = itertools.count()
_locks = weakref.WeakValueDictionary()
_locks_guard = threading.Lock()


def lock_of(*subject):
    """Serializes this site's requests that read a key and then write it. A double click sends a
    form twice, and the second request must see what the first has written."""
    with _locks_guard:
        return _locks.setdefault(subject, threading.Lock())


def new_id():
    """Sorts by time, and within a millisecond in the order of the calls, so that lists have what
    is new at their end; unique whichever node it is made at."""
    return f"{time.time_ns() // 1_000_000:012x}-{next(_count):08x}-{uuid.uuid4().hex}"


def by_age(ids):
    """The sample questions have short ids and come first."""
    return sorted(ids, key=lambda id: (len(id), id))


def tidy(text: str) -> str:
    """On one line, without control characters."""
    words = " ".join(text.split())
    return "".join(c for c in words if unicodedata.category(c) not in ("Cc", "Cs"))


def checked(text: str, limit: int, what: str) -> str:
    text = tidy(text)
    if not text:
        raise BadInput(f"{what} is empty.")
    if len(text) > limit:
        raise BadInput(f"{what} is too long: {len(text)} characters, and at most {limit} fit.")
    return text


def fields(text):
    """Of a value that should be a JSON object. Others may write into the store, too."""
    try:
        found = json.loads(text)
    except ValueError:
        found = None
    return found if isinstance(found, dict) else {"text": text, "name": text}


def last_part(key):
    return key.rsplit(":", 1)[-1]


class Quiz:
    """The quiz as one node tells it. `written` counts what was written before something failed."""

    def __init__(self, node):
        self.node = node
        self.attempts = Attempts(node)
        self.written = 0

    def put(self, key, value):
        self.node.put(key, value if isinstance(value, str) else json.dumps(value))
        self.written += 1

    def delete(self, key):
        self.node.delete(key)
        self.written += 1

    def under(self, prefix, parts):
        """{id or ids: value} of the keys with that many ids behind the prefix, oldest first."""
        found = {}
        for key, value in self.node.prefix(prefix).items():
            match = re.fullmatch(re.escape(prefix) + rf":({ID})" * parts, key)
            if match:
                found[match.groups() if parts > 1 else match.group(1)] = value
        return found

    # --- questions ---

    @staticmethod
    def question_of(id, value):
        found = fields(value)
        return Question(id, str(found.get("text", "")), str(found.get("right", "")))

    def questions(self):
        found = self.under("question", 1)
        return [self.question_of(id, found[id]) for id in by_age(found)]

    def question(self, id):
        value = self.node.get(f"question:{id}")
        return None if value is None else self.question_of(id, value)

    def options(self, question):
        found = self.under(f"option:{question}", 1)
        return [Option(id, found[id]) for id in by_age(found)]

    def put_question(self, question):
        self.put(f"question:{question.id}", {"text": question.text, "right": question.right})

    def put_option(self, question, option):
        self.put(f"option:{question}:{option.id}", option.text)

    def delete_option(self, question, option):
        self.delete(f"option:{question}:{option}")

    def delete_question(self, id):
        """Its options and answers stay. A later edit on the other side of a network partition
        brings the question back, and it must then be whole."""
        self.delete(f"question:{id}")

    def open_questions(self, user: str) -> list[Question]:
        """Those that the user can still answer. Concurrent edits can remove every option."""
        given = self.answers()
        with_options = {question for question, _ in self.under("option", 2)}
        return [question for question in self.questions()
                if question.id in with_options and (user, question.id) not in given]

    # --- users and their answers ---

    def users(self):
        found = self.under("user", 1)
        users = [User(id, str(fields(value).get("name", ""))) for id, value in found.items()]
        return sorted(users, key=lambda user: (user.name.casefold(), user.id))

    def user_named(self, name):
        """That user, made if there is none."""
        name = checked(name, MAX_NAME, "The name")
        for user in self.users():
            if user.name.casefold() == name.casefold():
                return user
        # The same id for the same name, so that two requests at once create one user.
        user = User(uuid.uuid5(uuid.NAMESPACE_OID, name.casefold()).hex, name)
        self.put(f"user:{user.id}", {"name": user.name})
        return user

    def answers(self):
        """{(user, question): option}"""
        return self.under("answer", 2)

    def answer(self, user, question):
        return self.node.get(f"answer:{user}:{question}")

    def put_answer(self, user, question, option, token):
        """`token` identifies the form. The attempt is recorded first: once the answer is stored, a
        form that is sent again no longer looks like a change."""
        with lock_of(user, question.id):
            if self.answer(user, question.id) != option:
                self.attempts.record(user, f"{token}:{option}")
                self.written += 1
            self.put(f"answer:{user}:{question.id}", option)

    def scores(self, users):
        """{user: (right, answered, attempts)}. The first two follow from the current answers and
        questions, as the marks on the other pages do."""
        right_options = {question.id: question.right for question in self.questions()}
        right, answered = collections.Counter(), collections.Counter()
        for (user, question), option in self.answers().items():
            if question in right_options:
                answered[user] += 1
                right[user] += option == right_options[question]
        attempts = self.attempts.read()
        # No attempts are recorded until their keyspace exists.
        return {user: (right[user], answered[user], max(attempts.get(user, 0), answered[user]))
                for user in users}

    # --- samples ---

    def fill(self):
        """Puts the sample questions into a store that is new. The ids are fixed: two sites that do
        it at once write the same."""
        if self.node.get("quiz:filled") is not None:
            return
        if not self.node.prefix("question"):
            for number, sample in enumerate(json.loads(SAMPLES.read_text("utf-8")), 1):
                for at, text in enumerate(sample["options"]):
                    self.put_option(number, Option(str(at), text))
                self.put_question(Question(str(number), sample["text"], str(sample["right"])))
        self.put("quiz:filled", "yes")
