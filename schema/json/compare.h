/* Proves that each value that is valid for the writer is valid for the reader.
 * Always: `true` is a proof. `false` only says that none was found: two different patterns, for example, are never compared. */
#pragma once
#include "schema/json/model.h"

bool js_can_read(struct schema_work *w, const struct js_schema *reader, const struct js_schema *writer);
