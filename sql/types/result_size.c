/* The sizes here are estimates of the text that a client gets. */
#include "sql/types/result_size.h"

enum { HEADER_BYTES_MAX = 16 << 20, TYPE_BYTES = 32, ROW_BYTES_MAX = 128 << 20 };

bool sql_header_size_add(size_t *total, const struct sql_type *type, struct sql_error *e)
{
    if (!type)
        return true;
    *total += TYPE_BYTES;
    if (*total > HEADER_BYTES_MAX)
        return sql_fail(e, "the types of the result are too large; select fewer columns or fields");
    each (field, type->fields) {
        *total += strlen(field->name);
        if (!sql_header_size_add(total, field->type, e))
            return false;
    }
    return sql_header_size_add(total, type->key, e) && sql_header_size_add(total, type->element, e);
}

bool sql_row_size_add(size_t *total, const struct sql_value *value, const struct sql_type *type,
                      struct sql_error *e)
{
    if (value->kind < SQL_STRING)
        return true;
    const size_t size = sql_value_text_size(value, type);
    /* sql_value_text_size() stops counting a huge collection, whose real size may be far larger. */
    const bool is_measured = value->kind < SQL_ARRAY || size <= SQL_VALUE_BYTES_MAX;

    *total += size;
    return (is_measured && *total <= ROW_BYTES_MAX) ||
           sql_fail(e, "a row of the result is too large; select fewer or smaller values");
}
