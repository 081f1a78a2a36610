/* Writes the results of SHOW, DESCRIBE and EXPLAIN as the JSON objects ("entities") of ksqlDB's REST API.
 * This module does no I/O. */
#pragma once
#include "sql/common/report.h"
#include "sql/statements/request.h"

struct sql_entity {
    struct json *json;
    struct arena *arena;
    const struct sql_statement *statement;
    const struct sql_outcome *outcome;
    struct sql_reports reports; /* the status reports of the queries that `outcome` names */
};

/* The four sql_entity_write_…() functions write the statement's result x->outcome, as members of a JSON
 * object that the caller has opened in x->json. The first member is "@type". */
void sql_entity_write_list(const struct sql_entity *x);
void sql_entity_write_source(const struct sql_entity *x);
void sql_entity_write_assertion(const struct sql_entity *x);
void sql_entity_write_function(const struct sql_entity *x);
void sql_entity_write_explanation(const struct sql_entity *x);
