"""Finds the terms of the conditions in a C file, and puts switches around them.

A condition is what an `if` or a `while` tests, what a function returns, or the value of a `bool` variable. A term is an operand of && or ||.
Assertions don't count: no test that passes can notice a weaker assertion."""
import re
from typing import NamedTuple

NOT_CODE = re.compile(r"""/\*.*?\*/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|^#(?:\\\n|[^\n])*""", re.S | re.M)
CONDITION = re.compile(r"\b(?:if|while) \(|\breturn\b|\bbool \w+ =(?!=)")
TOKEN = re.compile(r"&&|\|\||[][(){}?;,]")
ASSIGNMENT = re.compile(r"(?<![=!<>])=(?!=)")
EFFECT = re.compile(r"[\w)\]]\(|\+\+|--")
NEUTRAL = {"&&": "1", "||": "0"}


class Term(NamedTuple):
    start: int
    end: int
    neutral: str  # the constant with which the term never decides its condition
    line: int
    text: str

    def may_have_effect(self):
        """If so, a test may notice that the term is gone although the term never decides."""
        return bool(EFFECT.search(self.text))


def split_expression(code, start):
    """Returns the spans of the operands of the expression that begins at `start`, and their operator: &&, || or None.
    The compiler's warnings make sure that an expression doesn't mix the two operators without parentheses."""
    spans, operator, depth = [], None, 0
    for token in TOKEN.finditer(code, start):
        if token[0] in "([{":
            depth += 1
        elif depth > 0:
            depth -= token[0] in ")]}"
        else:
            spans.append((start, token.start()))
            if token[0] not in NEUTRAL:
                break
            start, operator = token.end(), token[0]
    return spans, operator


def terms_of_expression(code, start):
    spans, operator = split_expression(code, start)
    for first, last in spans:
        operand = code[first:last]
        first, last = last - len(operand.lstrip()), first + len(operand.rstrip())
        if operator and not ASSIGNMENT.search(operand):  # without its assignment, the code would read a variable that has no value
            yield first, last, NEUTRAL[operator]
        if group := re.match(r"!?\(", code[first:last]):
            yield from terms_of_expression(code, first + group.end())


def find_terms(source):
    """Returns all terms of a file. A group in parentheses is a term, and so is each of the group's own terms."""
    code = NOT_CODE.sub(lambda found: ("_" if found[0][0] in "\"'" else " ") * len(found[0]), source)
    return [Term(start, end, neutral, line=source.count("\n", 0, start) + 1, text=" ".join(source[start:end].split()))
            for head in CONDITION.finditer(code) for start, end, neutral in terms_of_expression(code, head.end())]


def with_switches(source, terms):
    """Returns the source with a switch around each of the terms, which is a map from their numbers. All lines keep their numbers."""
    insertions = [(term.start, f"MUTANT_TERM({number}, {term.neutral}, ") for number, term in terms.items()]
    insertions += [(term.end, ")") for term in terms.values()]
    for at, text in sorted(insertions, reverse=True):
        source = source[:at] + text + source[at:]
    return source
