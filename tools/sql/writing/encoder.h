/* Turns a row into a record, for INSERT and for persistent queries. A column with the name of a part of the record, such as `key`,
 * becomes that part. The other columns are the fields of its value. */
#pragma once
#include "tools/sql/common/cluster.h"
#include "tools/sql/common/output.h"
#include "tools/sql/tables/schema.h"

enum sql_role {
    SQL_ROLE_PARTITION,
    SQL_ROLE_OFFSET,
    SQL_ROLE_TIMESTAMP,
    SQL_ROLE_KEY,
    SQL_ROLE_VALUE,
    SQL_ROLE_HEADERS,
    SQL_ROLE_FIELD,
};
enum sql_role sql_role_of(const char *column);

struct sql_encoder {
    VECTOR(struct sql_encoder_column {
        const char *name;
        enum sql_role role;
        int index;                 /* in the row; -1: always NULL */
        enum sql_column_type type; /* if it was declared */
    })
    columns;
    char delimiter; /* between the fields; 0: they form a JSON object */
};

bool sql_encoder_has_role(const struct sql_encoder *encoder, enum sql_role role);
/* Fails if a record can't hold all columns. */
bool sql_encoder_check(const struct sql_encoder *encoder, struct slice place, struct sql_error *e);
/* Sets the parts of the record for which there is a column. Their bytes are in the arena. */
bool sql_encode(const struct sql_encoder *encoder, struct arena *a, const struct sql_value *row,
                struct sql_record *record, struct sql_error *e);
/* The bytes of a value as a key or value of a record. A number becomes text. */
struct slice sql_encode_bytes(struct arena *a, const struct sql_value *value);
