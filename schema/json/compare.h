/* Checks the compatibility of two JSON Schemas, by trying to prove that every value that is valid for the
 * writer's schema is valid for the reader's schema.
 *
 * Always: a result of true is a proof. A result of false only says that no proof was found. For example, two
 *         different regular expressions are never compared. */
#pragma once
#include "schema/json/model.h"

bool js_can_read(struct schema_work *w, const struct js_schema *reader, const struct js_schema *writer);
