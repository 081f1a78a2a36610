"""Decides when a system is warm. A JVM compiles for minutes, and meanwhile costs several times as much as afterwards.

Two witnesses must agree, because each alone can be fooled. The cost stays level for a while when the compilers have a long queue. And the
compilers rest for a while when no further method has been called often enough."""
from collections import namedtuple
from statistics import median

# cost: of one unit of work. compiling: the compilers' share of the brokers' processor time.
Turn = namedtuple("Turn", "cost compiling")

LEAST_WINDOW = 3  # turns; the median of three ignores one that was disturbed
MOST_WINDOW = 5
MOST_FALL = 0.05
MOST_COMPILING = 0.05


def is_warm(turns):
    """True if the last turns are hardly cheaper than as many before them, and have hardly compiled. After a long warm-up it compares
    more turns, because the fall gets slower."""
    window = min(max(LEAST_WINDOW, len(turns) // 4), MOST_WINDOW)
    if len(turns) < 2 * window:
        return False
    before, last = turns[-2 * window:-window], turns[-window:]
    is_level = median(t.cost for t in last) >= (1 - MOST_FALL) * median(t.cost for t in before)
    return is_level and median(t.compiling for t in last) <= MOST_COMPILING
