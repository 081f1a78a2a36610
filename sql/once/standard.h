/* A one-time query looks like standard SQL, but has ksqlDB's meaning. This module gives a notice where that makes a difference.
 *
 * A term has "met" a rule of enum sql_ksql_rule if the rule may have changed its value. Only such a term is evaluated a second time, without
 * the rule. The rule has made a difference if a value then changes, or if a filter or a join decides otherwise about its row.
 *
 * Always: no value and no row of the query changes, and each rule gives at most one notice. Sets of rules have a bit for each. */
#pragma once
#include "sql/once/step.h"

/* The rules behind the results of aggregates that the term reads. */
unsigned once_rules_of_reads(const struct once_query *q, const struct once_term *term);
/* The term has just given this value. */
void once_check_term(struct once_query *q, const struct once_term *term, unsigned met,
                     const struct sql_value *value);
/* The step has just evaluated its first `n_evaluated` terms as conditions. `first` is the first one that has met a rule. */
void once_check_conditions(struct once_step *s, int n_evaluated, const struct once_term *first, unsigned met,
                           bool holds);
/* The value goes into the result as it is, or into a file, which forgets its rule. */
void once_check_value(struct once_query *q, const struct sql_value *value);
void once_report_rules(struct once_query *q);
