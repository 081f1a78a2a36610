/* The switches of `make mutants`. In the programs that run.py builds, each drawn term of a condition stands in MUTANT_TERM(). The file
 * $MUTANT_SWITCHES has one byte for each term. In that byte, run.py says whether the term is taken out, and the program notes what it
 * has seen of the term. This header comes before a source's own headers, so it includes nothing. */
#pragma once

/* `neutral` is the value with which the term never decides its condition: true beside &&, and false beside ||. */
#define MUTANT_TERM(number, neutral, ...)                                                                    \
    (mutant_is_taken_out(number) ? (neutral) : mutant_note(number, neutral, (__VA_ARGS__)))

bool mutant_is_taken_out(int number);
/* Notes that the term has run, and whether its value differs from the neutral one. Returns `value`. */
bool mutant_note(int number, bool neutral, bool value);
