"""Finds the terms of the conditions in a C file, and takes one term out.

A condition is what an `if` or a `while` tests, what a function returns, or the value of a `bool` variable. A term is an operand of && or ||.
Assertions don't count: no test that passes can notice a weaker assertion."""
import re
from typing import NamedTuple

NOT_CODE = re.compile(r"""/\*.*?\*/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|^#(?:\\\n|[^\n])*""", re.S | re.M)
CONDITION = re.compile(r"\b(?:if|while) \(|\breturn\b|\bbool \w+ =(?!=)")
TOKEN = re.compile(r"&&|\|\||[][(){}?;,]")
ASSIGNMENT = re.compile(r"(?<![=!<>])=(?!=)")
NEUTRAL = {"&&": "1", "||": "0"}


class Term(NamedTuple):
    start: int
    end: int
    neutral: str  # the constant with which the term never decides its condition

    def line(self, source):
        return source.count("\n", 0, self.start) + 1

    def text(self, source):
        return " ".join(source[self.start:self.end].split())

    def taken_out_of(self, source):
        """The source without this term. All lines keep their numbers."""
        return source[:self.start] + self.neutral + "\n" * source.count("\n", self.start, self.end) + source[self.end:]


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
            yield Term(first, last, NEUTRAL[operator])
        if group := re.match(r"!?\(", code[first:last]):
            yield from terms_of_expression(code, first + group.end())


def find_terms(source):
    """Returns all terms of a file. A group in parentheses is a term, and so is each of the group's own terms."""
    code = NOT_CODE.sub(lambda found: ("_" if found[0][0] in "\"'" else " ") * len(found[0]), source)
    return [term for head in CONDITION.finditer(code) for term in terms_of_expression(code, head.end())]
