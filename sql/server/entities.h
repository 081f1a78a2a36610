/* Writes what SHOW, DESCRIBE and EXPLAIN have found as the entities of ksqlDB's REST API. Pure. */
#pragma once
#include "sql/common/report.h"
#include "sql/statements/request.h"

struct sql_entity {
    struct json *json;
    struct arena *arena;
    const struct sql_statement *statement;
    const struct sql_outcome *outcome;
    struct sql_reports reports; /* of the queries that the outcome names */
};

/* These write members of an open object, beginning with "@type". */
void sql_entity_write_list(const struct sql_entity *x);
void sql_entity_write_source(const struct sql_entity *x);
void sql_entity_write_function(const struct sql_entity *x);
void sql_entity_write_explanation(const struct sql_entity *x);
