"""`make mutants` takes out whole terms, and nothing else."""
import pytest

from mutants.terms import find_terms, with_switches

pytestmark = pytest.mark.basic


@pytest.mark.parametrize(("source", "mutants"), [
    ("if (a && f(b, c))", ["if (1 && f(b, c))", "if (a && 1)"]),
    ("const bool is_due = a ||\n    b[0];", ["const bool is_due = 0 ||\n    b[0];", "const bool is_due = a ||\n    0;"]),
    ("return a && !(b || c);", ["return 1 && !(b || c);", "return a && 1;", "return a && !(0 || c);", "return a && !(b || 0);"]),
    ("return a && b ? c : d;", ["return 1 && b ? c : d;", "return a && 1 ? c : d;"]),
    ('while (is(a, ")") || b /* || c */)', ["while (0 || b /* || c */)", 'while (is(a, ")") || 0 /* || c */)']),
    ("if (f(a,\nb) || c)", ["if (0 || c)", "if (f(a,\nb) || 0)"]),
    ("if (!(p = next()) || p->n <= 0)", ["if (!(p = next()) || 0)"]),
    ("if (a) ASSERT(b && c);", []),
    ('/* if (a && b) */ puts("if (a && b)");\n#define BOTH(a, b) \\\n if (a && b)', []),
])
def test_each_term_makes_one_mutant(source, mutants):
    """A mutant differs from the source in one term. Comments, texts, macros, assertions and assignments stay as they are."""
    assert [source[:term.start] + term.neutral + source[term.end:] for term in find_terms(source)] == mutants


def test_a_group_and_its_terms_each_get_a_switch():
    """One build has all drawn terms, even if one of them lies inside another."""
    source = "if (a &&\n(b || c))"
    assert with_switches(source, dict(enumerate(find_terms(source)))) == (
        "if (MUTANT_TERM(0, 1, a) &&\nMUTANT_TERM(1, 1, (MUTANT_TERM(2, 0, b) || MUTANT_TERM(3, 0, c))))")
