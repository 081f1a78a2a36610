/* A one-time query looks like standard SQL, but follows ksqlDB's rules. For example, a comparison with NULL
 * is FALSE. This module gives the user a notice when such a rule (enum sql_ksql_rule) has changed the query's
 * result.
 *
 * An expression (a *term*) has *met* a rule if the rule may have changed the term's value. Only such a term
 * is evaluated a second time, without the rule. The rule has made a difference if the value then changes, or
 * if a filter or a join then decides otherwise about the row.
 *
 * Always: this module changes no value and no row of the query, and gives at most one notice for each rule. A
 *         set of rules is a bit mask. */
#pragma once
#include "sql/once/step.h"

/* Returns a bit mask of ksqlDB's deviations from standard SQL (enum sql_ksql_rule): those that may have
 * affected the results of aggregates which the expression `term` reads from the current row. */
unsigned once_rules_of_reads(const struct once_query *q, const struct once_term *term);
/* Checks whether standard SQL would give the expression `term` another value than `value`, which it has just
 * been evaluated to. If so, notes that for a later notice to the user. `met` is the bit mask of ksqlDB's
 * deviations from standard SQL that may have affected the value. */
void once_check_term(struct once_query *q, const struct once_term *term, unsigned met,
                     const struct sql_value *value);
/* Checks whether standard SQL would decide otherwise about the current row of a filter or join. If so, notes
 * that for a later notice to the user. The step `s` has just evaluated its first `n_evaluated` conditions,
 * with the result `holds`. `met` is the bit mask of ksqlDB's deviations from standard SQL that may have
 * affected the conditions, and `first` is the first such condition. */
void once_check_conditions(struct once_step *s, int n_evaluated, const struct once_term *first, unsigned met,
                           bool holds);
/* Checks whether standard SQL would have given an aggregate another value than `value`. If so, notes that for
 * a later notice to the user. Call it for a value that goes unchanged into the result, or into a file,
 * because there the value's `rule` field, which names the deviation of ksqlDB, is lost. */
void once_check_value(struct once_query *q, const struct sql_value *value);
void once_report_rules(struct once_query *q);
