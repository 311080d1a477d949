"""A question in a form, and how it is merged with what others have saved since."""

from dataclasses import dataclass, field, replace

from records import (MAX_OPTION, MAX_OPTIONS, MAX_QUESTION, MIN_OPTIONS, BadInput, Option,
                     Question, checked, new_id, tidy)


@dataclass
class Row:
    """An option in a form. `was`: its text when the form was made; None for a blank row."""

    id: str
    text: str = ""
    was: str | None = None
    remove: bool = False


@dataclass
class Form:
    """A question in a form: what it is to be, and what it was when the form was made."""

    id: str = "new"
    text: str = ""
    right: str = ""
    was_text: str = ""
    was_right: str = ""
    rows: list[Row] = field(default_factory=list)
    token: str = field(default_factory=new_id)

    @property
    def known(self) -> bool:
        return self.id != "new"


def checked_form(form: Form) -> Form:
    """With tidy texts, and only the options that stay. BadInput if it makes no question."""
    text = checked(form.text, MAX_QUESTION, "The question")
    kept = [Row(row.id, checked(row.text, MAX_OPTION, f"Option {number}"), row.was)
            for number, row in enumerate(form.rows, 1)
            if not row.remove and (row.was is not None or tidy(row.text))]
    if not MIN_OPTIONS <= len(kept) <= MAX_OPTIONS:
        raise BadInput(f"A question needs {MIN_OPTIONS} to {MAX_OPTIONS} options; "
                       f"this has {len(kept)}.")
    if form.right not in {row.id for row in kept}:
        raise BadInput("Mark the option that is right.")
    return replace(form, text=text, rows=kept)


def with_final_ids(form: Form) -> Form:
    """New ids come from the form, so that a form that is sent twice writes the same keys twice."""
    ids = {row.id: f"{form.token}-{number}" if row.id.startswith("new-") else row.id
           for number, row in enumerate(form.rows)}
    return replace(form, right=ids[form.right],
                   rows=[replace(row, id=ids[row.id]) for row in form.rows])


def merge(form: Form, question: Question, options: list[Option]) -> tuple[Form, list[str]]:
    """The form's changes, applied to the stored question, and a sentence for each that clashes."""
    clashes = []
    stored = {option.id: option.text for option in options}

    def choose(was: str, mine: str, theirs: str, clash: str) -> str:
        if tidy(mine) == tidy(was):
            return theirs
        if theirs not in (was, tidy(mine)):
            clashes.append(clash)
        return mine

    text = choose(form.was_text, form.text, question.text, f'It now reads "{question.text}".')
    right = choose(form.was_right, form.right, question.right,
                   f'The right option is now "{stored.get(question.right, "")}".')
    rows = []
    for row in form.rows:
        theirs = stored.pop(row.id, None)
        if row.was is None:
            rows.append(row)
        elif theirs is not None:
            mine = "" if row.remove else row.text
            chosen = choose(row.was, mine, theirs, f'"{row.was}" now reads "{theirs}".')
            rows.append(Row(row.id, theirs if row.remove else chosen, theirs, row.remove))
        elif not row.remove and (tidy(row.text) != row.was or row.id == right):
            clashes.append(f'"{row.was}" was removed.')
            rows.append(Row(row.id, row.text))
    rows += [Row(id, theirs, theirs) for id, theirs in stored.items()]
    merged = Form(form.id, text, right, question.text, question.right, rows, form.token)
    try:
        checked_form(merged)
    except BadInput as error:
        clashes.append(f"With your changes it would be incomplete. {error}")
    return merged, clashes
