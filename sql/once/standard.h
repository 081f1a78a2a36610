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

/* Returns the bit mask of ksqlDB's rules that may have affected the aggregates whose results the term
 * reads. */
unsigned once_rules_of_reads(const struct once_query *q, const struct once_term *term);
/* Call it after the term has been evaluated to `value`. Checks whether standard SQL would give another value.
 * `met` is the bit mask of ksqlDB's rules that may have affected the value. */
void once_check_term(struct once_query *q, const struct once_term *term, unsigned met,
                     const struct sql_value *value);
/* Call it after the step has evaluated its first `n_evaluated` conditions, with the result `holds`. Checks
 * whether standard SQL would decide otherwise. `first` is the first condition that one of ksqlDB's rules may
 * have affected. */
void once_check_conditions(struct once_step *s, int n_evaluated, const struct once_term *first, unsigned met,
                           bool holds);
/* Checks whether one of ksqlDB's rules has made this value differ from standard SQL. Call it for a value that
 * goes unchanged into the result, or into a file, where the value's `rule` field is lost. */
void once_check_value(struct once_query *q, const struct sql_value *value);
void once_report_rules(struct once_query *q);
